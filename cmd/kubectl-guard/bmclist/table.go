// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package bmclist

import (
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"
)

// column is one of the columns that are read.
type column string

const (
	nodeColumn     column = "node"
	addressColumn  column = "address"
	userColumn     column = "username"
	passwordColumn column = "password"
	driverColumn   column = "driver"
	portColumn     column = "port"
	secretColumn   column = "secretName"
)

const (
	bmcNames = `bmc|ipmi|redfish|idrac|drac|ilo|xcc|imm|cimc|irmc`
	bmcWord  = `(` + bmcNames + `|oob|mgmt|management)`
)

// anyPort matches the headings that speak of a port.
var anyPort = regexp.MustCompile(`(?i:(^|[^a-z]|power|switch|` + bmcWord + `)port)|Port`)

// headings match the heading of each column, in lower case and without punctuation. An earlier pattern wins, because a list
// may have the address of the node beside that of its BMC.
var headings = []struct {
	column   column
	patterns []*regexp.Regexp
}{
	{nodeColumn, whole(`(k8s|kubernetes)?node(name)?`, `host(name)?|fqdn`, `(server|machine|device)(name)?|name`)},
	{addressColumn, whole(bmcWord+`(ip(v4|v6)?|url)?(address)?`, bmcWord+`(host(name)?|fqdn)|poweraddress`, `address|ip(v4|v6)?(address)?|url`)},
	{userColumn, whole(bmcWord+`(user(name)?|login|account)|poweruser(name)?`, `user(name)?|login|account`)},
	{passwordColumn, whole(bmcWord+`(pass(word|wd)?|pwd?)|powerpass(word)?`, `pass(word|wd)?|pwd?`)},
	{driverColumn, whole(bmcWord+`?(driver|protocol)`, `powertype`)},
	// Any other port may be that of a switch, or an outlet.
	{portColumn, whole(`(` + bmcNames + `)(tcp|udp)?port`)},
	// Not "secret" alone: such a column may have passwords, and the names of Secrets go into git.
	{secretColumn, whole(bmcWord + `?(credentials)?secret(name|ref)`)},
}

func whole(patterns ...string) (all []*regexp.Regexp) {
	for _, p := range patterns {
		all = append(all, regexp.MustCompile("^("+p+")$"))
	}
	return all
}

var punctuation = regexp.MustCompile(`[^a-z0-9]`)

// table is a list after its line of headings.
type table struct {
	reader *csv.Reader
	// left is what reader may take for one row, because it allocates a hundred bytes for each cell.
	left    *io.LimitedReader
	columns map[column]int
	// taken has the headings of those columns.
	taken []Heading
	// otherPorts has the headings of the ports that are not read.
	otherPorts []string
	width      int
	// padded is true if spaces follow the separators, as in a list that was typed.
	padded bool
}

// headingsWithin is the number of lines among which the headings are looked for, since a title may come first.
const headingsWithin = 10

// openTable finds the separator and the line of headings.
func openTable(text string) (*table, error) {
	missing := errors.New("no line names a column for the node and one for its BMC: begin with a line such as node,address,username,password")
	for _, separator := range ",;\t|" {
		t := &table{left: &io.LimitedReader{R: strings.NewReader(text)}}
		t.reader = csv.NewReader(t.left)
		t.reader.Comma, t.reader.FieldsPerRecord = separator, -1
		for range headingsWithin {
			cells, err := t.read()
			if errors.Is(err, errLongRow) {
				missing = err
			}
			if errors.Is(err, io.EOF) || errors.Is(err, errLongRow) {
				break
			}
			if len(cells) > maxColumns {
				missing = fmt.Errorf("a line has %d columns, and the limit is %d: remove those that are not about BMCs", len(cells), maxColumns)
			} else if found, err := t.readHeadings(cells); found {
				return t, err
			}
		}
	}
	return nil, missing
}

func (t *table) readHeadings(cells []string) (found bool, ambiguous error) {
	t.columns, t.taken, t.width, t.padded = map[column]int{}, nil, len(cells), false
	words := make([]string, len(cells))
	for i, cell := range cells {
		if len(cell) <= maxCell {
			words[i] = punctuation.ReplaceAllString(strings.ToLower(cell), "")
		}
	}
	for _, h := range headings {
		for _, pattern := range h.patterns {
			for i, cell := range cells {
				if !pattern.MatchString(words[i]) {
					continue
				}
				if first, twice := t.columns[h.column]; twice {
					ambiguous = fmt.Errorf("both %q and %q may be the column %s: remove one of them", cells[first], cell, h.column)
				}
				t.columns[h.column], t.padded = i, t.padded || cell != trim(cell)
			}
			if t.has(h.column) {
				t.taken = append(t.taken, Heading{string(h.column), trim(cells[t.columns[h.column]])})
				break
			}
		}
	}
	t.otherPorts = nil
	for i, cell := range cells {
		if words[i] != "" && anyPort.MatchString(cell) && (!t.has(portColumn) || t.columns[portColumn] != i) {
			t.otherPorts = append(t.otherPorts, trim(cell))
		}
	}
	found = t.has(nodeColumn) && t.has(addressColumn)
	t.reader.TrimLeadingSpace = found && t.padded && t.reader.Comma != '\t'
	return found, ambiguous
}

func (t *table) has(c column) bool { _, has := t.columns[c]; return has }

// row is one line of the table.
type row struct {
	*table
	line  int
	cells []string
}

const maxRow = 256 << 10

var errLongRow = fmt.Errorf("a row has more than %d KiB: remove the columns that are not about BMCs, and close each quotation mark", maxRow>>10)

func (t *table) read() ([]string, error) {
	t.left.N = maxRow
	cells, err := t.reader.Read()
	if t.left.N == 0 {
		return nil, errLongRow
	}
	return cells, err
}

// next returns io.EOF after the last row.
func (t *table) next() (row, error) {
	cells, err := t.read()
	if bad, is := errors.AsType[*csv.ParseError](err); is {
		return row{}, fmt.Errorf("line %d has a quotation mark in a wrong place: enclose the cell in quotation marks, and double those inside it", bad.StartLine)
	} else if err != nil {
		return row{}, err
	}
	line, _ := t.reader.FieldPos(0)
	return row{t, line, cells}, nil
}

// asText is how programs that write for Excel keep it from changing a cell.
var asText = regexp.MustCompile(`^="(.*)"$`)

// raw returns a cell with its spaces, or "" if the row or the table lacks it.
func (r row) raw(c column) string {
	if i, has := r.columns[c]; has && i < len(r.cells) {
		return asText.ReplaceAllString(r.cells[i], "$1")
	}
	return ""
}

func (r row) cell(c column) string { return trim(r.raw(c)) }
