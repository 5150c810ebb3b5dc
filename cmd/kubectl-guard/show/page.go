// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package show writes the state of a cluster for people: as text for terminals, and as a page for browsers.
package show

import (
	"fmt"
	"io"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/mitchellh/go-wordwrap"
)

// Page is text for a terminal. Everything that is written to it is escaped, since much of it comes from the cluster.
type Page struct {
	text strings.Builder
	// Colour makes titles and warnings stand out.
	Colour bool
	// Wide asks for all details, in lines of any length.
	Wide bool
}

const (
	bold  = "\x1b[1m"
	red   = "\x1b[1;31m"
	plain = "\x1b[0m"
)

// Escape replaces characters that would control a terminal or change the order of what it shows. A line stays one line.
func Escape(s string) string {
	var out strings.Builder
	for _, r := range s {
		switch {
		case r == '\n' || r == '\t':
			out.WriteByte(' ')
		case r == utf8.RuneError || unicode.IsControl(r) || unicode.Is(unicode.Cf, r) || r == '\u2028' || r == '\u2029':
			fmt.Fprintf(&out, "\\u%04x", r)
		default:
			out.WriteRune(r)
		}
	}
	return out.String()
}

func (p *Page) paint(colour, s string) {
	if p.Colour {
		s = colour + s + plain
	}
	p.text.WriteString(s + "\n")
}

// Title begins a part of the page.
func (p *Page) Title(s string) {
	if p.text.Len() > 0 {
		p.text.WriteByte('\n')
	}
	p.paint(bold, Escape(s))
}

// Warn writes a line that must not be overlooked.
func (p *Page) Warn(s string) { p.paint(red, p.wrap("", s)) }

// Text writes words after a lead, in as many lines as they need.
func (p *Page) Text(lead, words string) { p.text.WriteString(p.wrap(lead, words) + "\n") }

const (
	// lineLength is the length of a line on a page that is not wide.
	lineLength = 150
	// commandFollows precedes the command with which a message may end.
	commandFollows = "run: "
)

// wrap indents further lines as far as the lead goes. A command gets a line of its own, so that it can be copied.
func (p *Page) wrap(lead, words string) string {
	lead, words = Escape(lead), Escape(words)
	indent := min(utf8.RuneCountInString(lead), lineLength/2)
	if p.Wide || indent+len(words) <= lineLength {
		return lead + words
	}
	prose, command, hasCommand := strings.Cut(words, commandFollows)
	if hasCommand {
		prose += strings.TrimSpace(commandFollows)
		command = "\n  " + command
	}
	lines := wordwrap.WrapString(prose, uint(lineLength-indent)) + command //nolint:gosec // it is at least half of lineLength
	return lead + strings.ReplaceAll(lines, "\n", "\n"+strings.Repeat(" ", indent))
}

// Line writes a line.
func (p *Page) Line(format string, args ...any) {
	indent := len(format) - len(strings.TrimLeft(format, " "))
	p.text.WriteString(format[:indent] + Escape(fmt.Sprintf(format[indent:], args...)) + "\n")
}

// Table writes rows in columns, each as wide as its widest cell. Columns and tables without content are left out.
func (p *Page) Table(heads []string, rows [][]string) {
	width := make([]int, len(heads))
	for _, row := range rows {
		for i, cell := range row {
			width[i] = max(width[i], utf8.RuneCountInString(Escape(cell)))
		}
	}
	if len(rows) == 0 {
		return
	}
	for _, row := range append([][]string{heads}, rows...) {
		line := "  "
		for i, cell := range row {
			if width[i] > 0 {
				cell = Escape(cell)
				line += cell + strings.Repeat(" ", max(width[i], len(heads[i]))-utf8.RuneCountInString(cell)+2)
			}
		}
		p.text.WriteString(strings.TrimRight(line, " ") + "\n")
	}
}

// WriteTo writes the page.
func (p *Page) WriteTo(w io.Writer) (int64, error) {
	n, err := io.WriteString(w, p.text.String())
	return int64(n), err
}

// pairs writes lines that each begin with a name. Those without content are left out.
func (p *Page) pairs(rows [][2]string) {
	width := 0
	for _, row := range rows {
		width = max(width, len(row[0]))
	}
	for _, row := range rows {
		if row[1] != "" {
			p.Text(fmt.Sprintf("  %-*s  ", width, row[0]), row[1])
		}
	}
}
