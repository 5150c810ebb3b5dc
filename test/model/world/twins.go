// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package world

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
)

// Twin is a Node with the host's system UUID: the host itself under another name, or a clone.
type Twin struct {
	Name, Boot string
	HasAddress bool
	CreatedAt  time.Duration
}

var twinPhrases = []Phrase{
	{"host reboots under the name <name>", func(w *World, a []string) error {
		w.Reboot()
		w.Host.renamedIn = w.Host.Boot
		twin := Twin{Name: a[0], Boot: w.Host.Boot, HasAddress: true}
		w.Schedule(w.Host.BootTime, func() { w.register(twin) })
		return nil
	}},
	{"clone <name> registers", func(w *World, a []string) error {
		w.register(Twin{Name: a[0], Boot: "b1-of-clone"})
		return nil
	}},
	{"clone <name> registers with the host's address", func(w *World, a []string) error {
		w.register(Twin{Name: a[0], Boot: "b1-of-clone", HasAddress: true})
		return nil
	}},
	{"human attests that boot <boot> has returned as <name>", func(w *World, a []string) error {
		w.attest(evidence.Attestation{BootID: a[0], ReturnedAs: a[1], Overrides: w.Journal.Name, OverrideChecked: true}, time.Hour)
		return nil
	}},
}

func (w *World) register(t Twin) {
	w.Logf("node %s registers", t.Name)
	t.CreatedAt = w.Now
	c := &w.Cluster
	c.Twin = t
	c.Others = append(c.Others, Other{Name: t.Name, Boot: t.Boot, Renewed: w.Now})
	c.Version++
}

// isRenamed reports whether the host's kubelet and agent speak for another Node in this boot.
func (h *Host) isRenamed() bool { return h.renamedIn != "" && h.renamedIn == h.Boot }
