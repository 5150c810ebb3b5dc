// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package alone

import (
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"
)

const terminating = ",terminating"

var (
	trafficWords    = map[bool]string{true: "traffic", false: "no-traffic"}
	attachmentWords = map[bool]string{true: "attached", false: "not-attached"}
)

const heading = `## What Kubernetes does without Holdfast. README.md explains this file, and "make record-kubernetes" renews it.
##
## workload             first pod              endpoint    old node      replacement
`

// Read returns the faults of a recording.
func Read(path string) ([]Fault, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	faults, err := Parse(string(text))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return faults, nil
}

// Parse is the reverse of Format.
func Parse(text string) ([]Fault, error) {
	var p parser
	for i, line := range strings.Split(text, "\n") {
		if err := p.line(line); err != nil {
			return nil, fmt.Errorf("line %d: %w", i+1, err)
		}
	}
	if len(p.due) > 0 {
		return nil, fmt.Errorf("the last moment lacks the outcome of %s", p.due[0])
	}
	return p.faults, nil
}

type parser struct {
	faults []Fault
	about  []string
	// due are the workloads whose outcomes have to follow.
	due []Workload
}

func (p *parser) line(line string) error {
	words := strings.Fields(line)
	switch {
	case len(words) == 0 || words[0] == "##":
	case len(p.due) > 0:
		return p.outcome(words)
	case words[0] == "#":
		p.about = append(p.about, strings.Join(words[1:], " "))
	case words[0] == "fault" && len(words) == 2:
		if slices.ContainsFunc(p.faults, func(f Fault) bool { return f.Name == words[1] }) {
			return fmt.Errorf("another fault has the name %s", words[1])
		}
		p.faults, p.about = append(p.faults, Fault{Name: words[1], About: p.about}), nil
	case words[0] == "at" && len(words) > 2 && len(p.faults) > 0:
		return p.step(words[1], words[2:])
	default:
		return errors.New(`write "fault NAME", and below it "at TIME SENTENCE; ..." or "at TIME look MOMENT"`)
	}
	return nil
}

func (p *parser) step(at string, words []string) (err error) {
	var s Step
	if s.At, err = time.ParseDuration(at); err != nil {
		return err
	}
	f := &p.faults[len(p.faults)-1]
	if n := len(f.Steps); n > 0 && s.At < f.Steps[n-1].At {
		return fmt.Errorf("%s is earlier than the step before it", at)
	}
	switch {
	case words[0] != "look":
		s.Sentences = strings.Split(strings.Join(words, " "), "; ")
	case len(words) == 2:
		s.Moment = words[1]
	case len(words) == 4 && words[2] == "node":
		s.Moment, p.due = strings.TrimSuffix(words[1], ":"), Workloads[:]
		s.Seen.Node, err = oneOf(words[3], NodeReady, NodeNotReady, NodeUnknown, NodeGone)
	default:
		err = errors.New(`write "look MOMENT", with one word as the moment's name`)
	}
	f.Steps = append(f.Steps, s)
	return err
}

func (p *parser) outcome(words []string) error {
	if len(words) != 5 || words[0] != p.due[0].String() {
		return fmt.Errorf("the outcome of %s has to follow, in five columns", p.due[0])
	}
	steps := p.faults[len(p.faults)-1].Steps
	o := &steps[len(steps)-1].Seen.Outcomes[len(Workloads)-len(p.due)]
	p.due = p.due[1:]
	var phase string
	var wrong [4]error
	phase, o.Terminating = strings.CutSuffix(words[1], terminating)
	o.Phase, wrong[0] = oneOf(phase, Pending, Running, Succeeded, Failed, Gone)
	o.Traffic, wrong[1] = either(words[2], trafficWords)
	o.Attached, wrong[2] = either(words[3], attachmentWords)
	o.Replacement, wrong[3] = oneOf(words[4], None, Waiting, OnSameNode, OnOtherNode)
	return errors.Join(wrong[:]...)
}

func oneOf[T ~string](word string, values ...T) (T, error) {
	if !slices.Contains(values, T(word)) {
		return "", fmt.Errorf("%q is none of %v", word, values)
	}
	return T(word), nil
}

func either(word string, words map[bool]string) (bool, error) {
	_, err := oneOf(word, words[true], words[false])
	return word == words[true], err
}

// Format returns the text of a recording.
func Format(faults []Fault) string {
	var text strings.Builder
	text.WriteString(heading)
	for _, f := range faults {
		text.WriteString("\n")
		for _, line := range f.About {
			fmt.Fprintf(&text, "# %s\n", line)
		}
		fmt.Fprintf(&text, "fault %s\n", f.Name)
		for _, s := range f.Steps {
			fmt.Fprintf(&text, "at %s %s", clock(s.At), s.text())
		}
	}
	return text.String()
}

func (s Step) text() string {
	switch {
	case s.Moment == "":
		return strings.Join(s.Sentences, "; ") + "\n"
	case s.Seen.Node == "":
		return "look " + s.Moment + "\n"
	}
	text := fmt.Sprintf("look %s: node %s\n", s.Moment, s.Seen.Node)
	for i, w := range Workloads {
		text += fmt.Sprintf("  %-21s %s\n", w, s.Seen.Outcomes[i])
	}
	return text
}

// clock writes three minutes as 3m, and not as 3m0s.
func clock(d time.Duration) string { return strings.Replace(d.String(), "m0s", "m", 1) }
