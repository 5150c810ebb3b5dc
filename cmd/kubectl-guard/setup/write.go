// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"fmt"
	"io"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
)

// applyCommand applies a plan. The manager has created the GuardConfig, so its fields have to be taken over.
const applyCommand = "kubectl apply --server-side --force-conflicts -f THIS-FILE"

const commentWidth = 116

// changesInSummary limits the changes that the summary names. Each object has all its own.
const changesInSummary = 10

// WriteSummary writes all but the objects, the gravest first. Every line is a comment, so that it does no harm beside YAML.
func (p Plan) WriteSummary(to io.Writer) error {
	var d document
	if len(p.Unread) > 0 {
		d.comment("", "You may not read the kinds "+strings.Join(p.Unread, ", ")+", so all that follows may be wrong. Do not apply or commit the objects, "+
			"because they may lack what the cluster has. Run the command as an administrator.")
	}
	d.list("What prevents a failover", p.Obstacles)
	steps := p.steps()
	if len(steps) > 0 {
		d.title("What is left to do")
	}
	for i, s := range steps {
		d.comment(fmt.Sprintf("%d. ", i+1), s.Text)
		for _, command := range s.Commands {
			d.WriteString("#      $ " + show.Escape(command) + "\n")
		}
	}
	d.list("What to expect", p.Expect)
	d.list("What the file removes or replaces", p.changes())
	d.list("What would shorten a failover", p.Shorten)
	d.list("What was found", p.Found)
	_, err := io.WriteString(to, d.String())
	return err
}

func (p Plan) steps() []Step {
	missing := 0
	for _, o := range p.Objects {
		if !o.InPlace {
			missing++
		}
	}
	if missing == 0 || len(p.Unread) > 0 {
		return slices.Concat(p.Before, p.After)
	}
	apply := fmt.Sprintf("Apply this file, which is the output of this command, or commit it where your cluster syncs from. It creates or changes %s.",
		show.Plural(missing, "object"))
	if len(p.changes()) > 0 {
		apply += " First read below what it removes or replaces."
	}
	return slices.Concat(p.Before, []Step{{apply, []string{applyCommand}}}, p.After)
}

func (p Plan) changes() (all []string) {
	for _, o := range p.Objects {
		for _, change := range o.Changes {
			all = append(all, "In the "+nameOf(o.Unstructured)+", it "+change+".")
		}
	}
	if more := len(all) - changesInSummary; more > 0 {
		return append(all[:changesInSummary], fmt.Sprintf("The comments above the objects name %d more.", more))
	}
	return all
}

// Write writes the plan as YAML. All that is no object is a comment.
func (p Plan) Write(to io.Writer) error {
	var d document
	d.comment("", "This file was written by kubectl guard setup, which has changed nothing.")
	d.WriteString("#\n")
	if err := p.WriteSummary(&d); err != nil {
		return err
	}
	for _, o := range p.Objects {
		d.WriteString("---\n")
		if o.InPlace {
			o.Why += " This is in place."
		}
		d.comment("", o.Why)
		for _, change := range o.Changes {
			d.comment("- ", "It "+change+".")
		}
		if err := d.object(o.Unstructured); err != nil {
			return err
		}
	}
	_, err := io.WriteString(to, d.String())
	return err
}

// Write writes the Secrets to one stream, and the remarks as comments to another.
func (s Secrets) Write(to, remarks io.Writer) error {
	var objects, comments document
	for _, remark := range s.Remarks {
		comments.comment("", remark)
	}
	for _, o := range s.Objects {
		objects.WriteString("---\n")
		if err := objects.object(o); err != nil {
			return err
		}
	}
	_, _ = io.WriteString(remarks, comments.String())
	_, err := io.WriteString(to, objects.String())
	return err
}

type document struct{ strings.Builder }

func (d *document) object(o *unstructured.Unstructured) error {
	text, err := yaml.Marshal(o.Object)
	d.Write(text)
	return err
}

func (d *document) title(title string) {
	if d.Len() > 0 {
		d.WriteString("#\n")
	}
	d.WriteString("# " + title + "\n")
}

func (d *document) list(title string, sentences []string) {
	if len(sentences) > 0 {
		d.title(title)
	}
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
