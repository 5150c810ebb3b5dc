// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package part divides a long list of tests among several runs.
package part

import (
	"errors"
	"fmt"
)

// Part is a flag such as 2/5: the second of five parts. The zero value is the whole.
type Part struct{ number, of int }

// Set reads the flag.
func (p *Part) Set(text string) error {
	if _, err := fmt.Sscanf(text+"\n", "%d/%d\n", &p.number, &p.of); err != nil || p.number < 1 || p.number > p.of {
		return errors.New("write the second of five parts as 2/5")
	}
	return nil
}

func (p *Part) String() string { return fmt.Sprintf("%d/%d", max(1, p.number), max(1, p.of)) }

// Has reports whether the part has the item with this index. The items are dealt in turn, because neighbours take similar times.
func (p *Part) Has(index int) bool { return p.of == 0 || index%p.of == p.number-1 }
