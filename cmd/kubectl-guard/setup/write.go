// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"io"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
)

// applyCommand applies a plan. The manager has created the GuardConfig, so its fields have to be taken over.
const applyCommand = "kubectl apply --server-side --force-conflicts -f THIS-FILE"

const commentWidth = 116

// Write writes the plan as YAML. All that is no object is a comment.
func (p Plan) Write(to io.Writer) error {
	var d document
	d.comment("", "This file was written by kubectl guard setup, which has changed nothing. The steps and the time to expect are at its end.")
	for _, sentence := range p.Found {
		d.comment("- ", sentence)
	}
	missing := 0
	for _, o := range p.Objects {
		d.WriteString("---\n")
		if o.InPlace {
			o.Why += " This is in place."
		} else {
			missing++
		}
		d.comment("", o.Why)
		if err := d.object(o.Unstructured); err != nil {
			return err
		}
	}
	steps := p.Before
	if missing > 0 {
		steps = append(steps, Step{fmt.Sprintf("Apply this file, or commit it where your cluster syncs from. Of its %d objects, %d are missing or differ.", len(p.Objects), missing),
			[]string{applyCommand}})
	}
	if steps = append(steps, p.After...); len(steps) > 0 {
		d.WriteString("\n# What is left to do\n")
	}
	for i, s := range steps {
		d.comment(fmt.Sprintf("%d. ", i+1), s.Text)
		for _, command := range s.Commands {
			d.WriteString("#      $ " + show.Escape(command) + "\n")
		}
	}
	d.list("What to expect then", p.Expect)
	d.list("What would shorten it", p.Shorten)
	_, err := io.WriteString(to, d.String())
	return err
}

// WriteObjects writes objects without comments.
func WriteObjects(to io.Writer, objects []*unstructured.Unstructured) error {
	var d document
	for _, o := range objects {
		d.WriteString("---\n")
		if err := d.object(o); err != nil {
			return err
		}
	}
	_, err := io.WriteString(to, d.String())
	return err
}

type document struct{ strings.Builder }

func (d *document) object(o *unstructured.Unstructured) error {
	text, err := yaml.Marshal(o.Object)
	d.Write(text)
	return err
}

func (d *document) list(title string, sentences []string) {
	d.WriteString("\n# " + title + "\n")
	for _, sentence := range sentences {
		d.comment("- ", sentence)
	}
}

// comment writes wrapped text after a marker. Text from the cluster cannot end the comment.
func (d *document) comment(marker, text string) {
	line := "# " + marker
	for i, word := range strings.Fields(show.Escape(text)) {
		if i > 0 && len(line)+len(word) > commentWidth {
			d.WriteString(strings.TrimRight(line, " ") + "\n")
			line = "# " + strings.Repeat(" ", len(marker))
		}
		line += word + " "
	}
	d.WriteString(strings.TrimRight(line, " ") + "\n")
}
