// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package figures

import (
	"strconv"
	"time"

	"github.com/holdfast-dev/holdfast/test/measure/results"
)

// Program is a program whose memory and processor use is measured.
type Program string

// Programs of Holdfast that run permanently.
const (
	Agent   Program = "agent"
	Leader  Program = "leader"
	Standby Program = "standby"
)

// Usage is what one process used, in the part of a run that has agents.
type Usage struct {
	Commit string
	Seed   uint64
	Program
	Host string
	// Idle is how long the process was observed before the first fault, and IdleCPU its processor time in that period.
	// They are zero if it was not observed.
	Idle, IdleCPU time.Duration
	// Span and CPU are the same for the period of all faults. The process is the one that ran at the end. Span starts
	// with the process if that is later.
	Span, CPU time.Duration
	// RSS is the resident memory at the end, in KiB. Anon is the part that only the process uses. File is pages of
	// files, including the program. The kernel can reclaim them, and processes of the same program share them.
	RSS, Anon, File int
}

// IdleShare returns the share of one core before the first fault. ok is false if it was not measured.
func (u Usage) IdleShare() (share float64, ok bool) { return part(u.IdleCPU, u.Idle) }

// TotalShare returns the share of one core over all faults.
func (u Usage) TotalShare() (share float64, ok bool) { return part(u.CPU, u.Span) }

func part(of, whole time.Duration) (float64, bool) {
	if whole <= 0 {
		return 0, false
	}
	return float64(of) / float64(whole), true
}

func usageHeader() []string {
	return []string{"commit", "seed", "program", "host", "rest_ms", "rest_cpu_ms", "span_ms", "cpu_ms", "rss_kib", "anon_kib", "file_kib"}
}

// AppendUsage adds a row to the file. It creates the file with its header if needed.
func AppendUsage(path string, u Usage) error {
	return results.Append(path, usageHeader(), []string{u.Commit, strconv.FormatUint(u.Seed, 10), string(u.Program), u.Host,
		millis(u.Idle), millis(u.IdleCPU), millis(u.Span), millis(u.CPU), strconv.Itoa(u.RSS), strconv.Itoa(u.Anon), strconv.Itoa(u.File)})
}

// LoadUsages reads the rows of a seed. A missing file has no rows.
func LoadUsages(path string, seed uint64) ([]Usage, error) {
	var out []Usage
	err := load(path, usageHeader(), func(f *fieldReader) {
		u := Usage{Commit: f.text(), Seed: f.unsigned(), Program: Program(f.text()), Host: f.text()}
		for _, d := range []*time.Duration{&u.Idle, &u.IdleCPU, &u.Span, &u.CPU} {
			*d, _ = f.span()
		}
		u.RSS, u.Anon, u.File = f.number(), f.number(), f.number()
		if u.Seed == seed {
			out = append(out, u)
		}
	})
	return out, err
}
