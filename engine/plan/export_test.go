// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

// WithoutRefusal runs f with the check of that refusal removed.
func WithoutRefusal(refusal Refusal, f func()) {
	for _, g := range checkGroups {
		if g.what == refusal.What {
			restore := g.checks.(interface{ remove(CheckName) func() }).remove(refusal.By)
			defer restore()
		}
	}
	f()
}

func (list *checks[S]) remove(name CheckName) (restore func()) {
	all := *list
	*list = all.except(name)
	return func() { *list = all }
}
