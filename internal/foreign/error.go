// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package foreign

// Error returns an error whose message is cut to MaxMessage, or nil for nil. errors.Is and errors.As still find each cause
// whose own message is within that limit. Longer ones are dropped, so that their memory is freed.
func Error(err error, secrets ...string) error {
	if err == nil {
		return nil
	}
	whole := err.Error()
	if message := Cut(whole, MaxMessage, secrets...); message != whole {
		return &cutError{message, shortCauses(err)}
	}
	return err
}

type cutError struct {
	message string
	causes  []error
}

func (e *cutError) Error() string   { return e.message }
func (e *cutError) Unwrap() []error { return e.causes }

func shortCauses(err error) (causes []error) {
	if err == nil {
		return nil
	}
	if len(err.Error()) <= MaxMessage {
		return []error{err}
	}
	switch err := err.(type) { //nolint:errorlint // this is the walk that errors.As makes
	case interface{ Unwrap() error }:
		return shortCauses(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, cause := range err.Unwrap() {
			causes = append(causes, shortCauses(cause)...)
		}
	}
	return causes
}
