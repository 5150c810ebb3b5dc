// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package neighbours

import (
	"errors"
	"slices"
	"strconv"
	"testing"
	"time"
)

// attempt is one connection of a writer.
type attempt struct {
	row          int
	began, ended time.Time
	err          error
}

func (a attempt) acknowledged() bool { return a.err == nil }
func (a attempt) readOnly() bool     { return isReadOnly(a.err) }

// attempts are in the order in which they ended.
type attempts []attempt

func (all attempts) since(t time.Time) attempts {
	return slices.DeleteFunc(slices.Clone(all), func(a attempt) bool { return a.began.Before(t) })
}

func (all attempts) count(is func(attempt) bool) int {
	n := 0
	for _, a := range all {
		if is(a) {
			n++
		}
	}
	return n
}

// longestGap returns the longest time without an acknowledged commit in a period, its ends included.
func (all attempts) longestGap(from, until time.Time) time.Duration {
	last, gap := from, time.Duration(0)
	for _, a := range all {
		if a.acknowledged() && a.ended.After(from) && a.ended.Before(until) {
			last, gap = a.ended, max(gap, a.ended.Sub(last))
		}
	}
	return max(gap, until.Sub(last))
}

// missingFrom returns the acknowledged rows that are not among those of a table.
func (all attempts) missingFrom(rows []string) []int {
	var missing []int
	for _, a := range all {
		if a.acknowledged() && !slices.Contains(rows, strconv.Itoa(a.row)) {
			missing = append(missing, a.row)
		}
	}
	return missing
}

func TestAttemptsShowGapsAndLostRows(t *testing.T) {
	at := func(second int64) time.Time { return time.Unix(second, 0) }
	all := attempts{{row: 1, ended: at(10)}, {row: 2, ended: at(12), err: serverError{code: readOnly}},
		{row: 3, ended: at(14), err: errors.New("refused")}, {row: 4, ended: at(17)}, {row: 5, ended: at(18)}}
	for _, c := range []struct{ from, until, want int64 }{{9, 19, 7}, {1, 19, 9}, {9, 30, 12}, {11, 16, 5}} {
		if got := all.longestGap(at(c.from), at(c.until)); got != time.Duration(c.want)*time.Second {
			t.Errorf("the gap from %d s to %d s is %s, want %d s", c.from, c.until, got, c.want)
		}
	}
	if got := all.missingFrom([]string{"1", "3", "5"}); !slices.Equal(got, []int{4}) {
		t.Errorf("lost rows are %v, want 4", got)
	}
	if got := all.count(attempt.readOnly); got != 1 {
		t.Errorf("%d attempts reached a read-only server, want 1", got)
	}
}
