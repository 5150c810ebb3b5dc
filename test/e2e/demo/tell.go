// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode/utf8"
)

// width is the maximum length of a line.
const width = 100

// printer writes the demo's output as plain text. It uses colours on a terminal only, and only if NO_COLOR is not set.
type printer struct {
	out    io.Writer
	colour bool
	begin  time.Time
}

const (
	bold  = "1"
	dim   = "2"
	red   = "31"
	green = "32"
	cyan  = "36"
)

func newPrinter(out io.Writer) *printer {
	t := &printer{out: out, begin: time.Now()}
	if file, ok := out.(*os.File); ok && os.Getenv("NO_COLOR") == "" && os.Getenv("TERM") != "dumb" {
		stat, err := file.Stat()
		t.colour = err == nil && stat.Mode()&os.ModeCharDevice != 0
	}
	return t
}

func (t *printer) line(colour, text string) {
	if t.colour && colour != "" && text != "" {
		text = "\x1b[" + colour + "m" + text + "\x1b[0m"
	}
	fmt.Fprintln(t.out, text)
}

func (t *printer) lines(colour string, lines []string) {
	for _, l := range lines {
		t.line(colour, l)
	}
}

func (t *printer) title(name, what string) {
	t.line("", "")
	t.line(bold, strings.Repeat("=", width))
	t.line(bold, name+": "+what)
	t.line(bold, strings.Repeat("=", width))
}

func (t *printer) heading(text string) {
	t.line("", "")
	t.line(bold, text)
}

func (t *printer) say(text string)  { t.lines("", wrap(text, "", "")) }
func (t *printer) good(text string) { t.lines(green, wrap(text, "", "")) }
func (t *printer) bad(text string) {
	for _, l := range strings.Split(text, "\n") {
		t.lines(red, wrap(l, "", ""))
	}
}

// progress prints a line about the setup, with minutes and seconds since the start.
func (t *printer) progress(text string) {
	for _, l := range strings.Split(strings.TrimRight(text, "\n"), "\n") {
		since := time.Since(t.begin).Truncate(time.Second)
		t.lines(dim, wrap(l, fmt.Sprintf("  %2d:%02d  ", int(since.Minutes()), int(since.Seconds())%60), "         "))
	}
}

// command prints a command line, and output its result.
func (t *printer) command(text string) {
	t.line("", "")
	t.lines(cyan, wrap(text, "  $ ", "      "))
}

func (t *printer) output(text string) {
	for _, l := range narrow(strings.Split(strings.TrimRight(text, "\n"), "\n")) {
		t.lines("", wrap(l, "  ", "    "))
	}
}

// dispensable are the columns that a table loses while it is too wide, in this order.
var dispensable = []string{"OBSERVE-ONLY", "AGE", "APPS", "WORKLOAD", "SINCE", "HOST-BACK", "PROTECTED"}

var heading = regexp.MustCompile(`[A-Z][A-Z-]* *`)

// narrow makes a table of kubectl fit the width.
func narrow(table []string) []string {
	if len(table) < 2 || !strings.HasPrefix(table[0], "NAME ") {
		return table
	}
	for _, name := range dispensable {
		if !slices.ContainsFunc(table, func(row string) bool { return len(strings.TrimRight(row, " "))+2 > width }) {
			break
		}
		for _, span := range heading.FindAllStringIndex(table[0], -1) {
			if from, to := span[0], span[1]; strings.TrimSpace(table[0][from:to]) == name {
				for i, row := range table {
					table[i] = row[:min(from, len(row))] + row[min(to, len(row)):]
				}
				break
			}
		}
	}
	return table
}

// at prints a line of a timeline.
func (t *printer) at(since time.Duration, text string) {
	t.lines("", wrap(text, fmt.Sprintf("  %+7.1f s  ", since.Seconds()), "             "))
}

// passed prints a promise that was kept.
func (t *printer) passed(text string) { t.lines(green, wrap(text, "  ok  ", "      ")) }

// wrap breaks text into lines, with one indent for the first and another for the others. A text that fits into one line
// stays unchanged, and a word that is too long is not split.
func wrap(text, first, others string) []string {
	if line := strings.TrimRight(first+text, " "); utf8.RuneCountInString(line) <= width {
		return []string{line}
	}
	var lines []string
	now := first
	for i, word := range strings.Fields(text) {
		gap := " "
		if i == 0 || now == others {
			gap = ""
		}
		if gap != "" && utf8.RuneCountInString(now+gap+word) > width {
			lines = append(lines, now)
			now, gap = others, ""
		}
		now += gap + word
	}
	return append(lines, now)
}
