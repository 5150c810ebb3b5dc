// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"errors"
	"fmt"
	"go/ast"
	"maps"
	"os"
	"slices"
	"strings"

	admissionv1 "k8s.io/api/admissionregistration/v1"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/advice"
	"github.com/holdfast-dev/holdfast/engine/plan"
	"github.com/holdfast-dev/holdfast/engine/report"
	"github.com/holdfast-dev/holdfast/engine/verdict"
	"github.com/holdfast-dev/holdfast/hack/pages"
)

// Steps returns the table of the steps, with their bounds.
func (x *nameIndex) Steps() (string, error) {
	var rows [][]string
	for _, d := range x.api.matching(`^Step[A-Z]`) {
		step := firstString(d.node)
		meaning, bound, takes := report.StepMeaning(v1alpha1.IncidentStep(step)), "none", "The incident has ended."
		if meaning == "" {
			return "", fmt.Errorf("explain the step %s in stepMeanings of engine/report", step)
		}
		if i := slices.IndexFunc(advice.StepTimeouts(), func(t advice.StepTimeout) bool { return string(t.Step) == step }); i >= 0 {
			paragraphs, err := x.advice.explanation("the bound of "+step, x.advice.elements("StepTimeouts")[i])
			if err != nil {
				return "", err
			}
			bound, takes = "`"+advice.StepTimeouts()[i].Timeout.String()+"`", explanationCell(paragraphs)
		}
		rows = append(rows, []string{step, meaning, bound, takes})
	}
	return namesTable(rows, "Step", "Meaning, as the incident's events give it", "Bound", "How long the step normally takes"), nil
}

// Verdicts returns the table of the verdicts.
func (x *nameIndex) Verdicts() (string, error) {
	var rows [][]string
	for class := verdict.Healthy; class.String() != "Invalid"; class++ {
		paragraphs, err := x.verdict.explanation(class.String(), x.verdict.declared(class.String()))
		if err != nil {
			return "", err
		}
		rows = append(rows, []string{class.String(), explanationCell(paragraphs)})
	}
	return namesTable(rows, "Verdict", "What it means, and what Holdfast does"), nil
}

// Remedies returns the table of the kinds in status.steps.
func (x *nameIndex) Remedies() (string, error) {
	var rows [][]string
	for _, d := range x.advice.matching(`^Do[A-Z]`) {
		kind := firstString(d.node)
		paragraphs, err := x.advice.explanation(kind, d.node)
		if err != nil {
			return "", err
		}
		rows = append(rows, []string{kind, explanationCell(paragraphs)})
	}
	return namesTable(rows, "Kind", "What the step asks for"), nil
}

// Rules returns the table of the rules of verdicts, in their order.
func (x *nameIndex) Rules() (string, error) {
	var rows [][]string
	for i, r := range verdict.Rules() {
		paragraphs, err := x.verdict.explanation(r.Rule, x.verdict.elements("rules")[i])
		if err != nil {
			return "", err
		}
		rows = append(rows, []string{r.Rule, "`" + r.Class.String() + "`", explanationCell(paragraphs)})
	}
	return namesTable(rows, "Rule", "Verdict", "When the rule applies"), nil
}

// refusalSource is where the code has a refusal. introduction is set if the refusal begins a table.
type refusalSource struct {
	introduction []string
	node         ast.Node
}

// refusalSources returns one source for each of plan.Refusals. An entry of the lists there ends with the name of a
// constant or of a list of checks.
func (x *nameIndex) refusalSources() (sources []refusalSource) {
	for _, entry := range slices.Concat(x.plan.elements("Refusals"), x.plan.elements("checkGroups")) {
		names := nodesIn[*ast.Ident](entry)
		last := names[len(names)-1]
		checks := x.plan.elements(last.Name)
		if len(checks) == 0 {
			checks = []ast.Expr{last}
		}
		introduction := userParagraphs(x.plan.above(entry))
		for _, check := range checks {
			sources, introduction = append(sources, refusalSource{introduction, check}), nil
		}
	}
	return sources
}

// Refusals returns a section for each action, with the tables of its checks.
func (x *nameIndex) Refusals() (string, error) {
	refusals, sources := plan.Refusals(), x.refusalSources()
	if len(refusals) != len(sources) {
		return "", errors.New("the lists in engine/plan/refusals.go do not have the form that refusalSources reads")
	}
	var blocks []string
	var rows [][]string
	for i, r := range refusals {
		if i == 0 || refusals[i-1].What != r.What {
			blocks = append(blocks, "### "+string(r.What))
		}
		for _, paragraph := range sources[i].introduction {
			blocks = append(blocks, linkAddresses(paragraph))
		}
		paragraphs, err := x.plan.explanation(string(r.By), sources[i].node)
		if err != nil {
			return "", err
		}
		rows = append(rows, []string{string(r.By), explanationCell(paragraphs)})
		if next := i + 1; next == len(refusals) || refusals[next].What != r.What || len(sources[next].introduction) > 0 {
			blocks, rows = append(blocks, namesTable(rows, "Check", "What it means, and what ends it")), nil
		}
	}
	return strings.Join(blocks, "\n\n"), nil
}

// Conditions returns the table of the conditions of all kinds.
func (x *nameIndex) Conditions() string {
	var rows [][]string
	for _, m := range sortedMeanings(x.conditions) {
		rows = append(rows, []string{m.name, m.place, explanationCell(m.paragraphs)})
	}
	return namesTable(rows, "Condition", "Where", "Meaning")
}

// Reasons returns the table of the reasons in one place. column is the heading of their names.
func (x *nameIndex) Reasons(place, column string) string {
	reasons := x.takeReasons(place)
	columns := []string{column, "Meaning and remedy"}
	withState := slices.ContainsFunc(reasons, func(m placedMeaning) bool { return m.with != "" })
	if withState {
		columns = slices.Insert(columns, 1, "Appears with")
	}
	var rows [][]string
	for _, m := range reasons {
		cells := []string{m.name, explanationCell(m.paragraphs)}
		if withState {
			cells = slices.Insert(cells, 1, "`"+strings.ReplaceAll(m.with, " or ", "` or `")+"`")
		}
		rows = append(rows, cells)
	}
	return namesTable(rows, columns...)
}

// BlockReasons returns the table of the reasons of Blocked, which the API explains with that place. It links those
// for which the runbook has a section.
func (x *nameIndex) BlockReasons(place string) (string, error) {
	runbook, err := os.ReadFile("docs/runbooks/blocked.md")
	if err != nil {
		return "", err
	}
	reasons := x.takeReasons(place)
	var rows [][]string
	for _, reason := range slices.Sorted(slices.Values(advice.BlockReasons())) {
		name := string(reason)
		i := slices.IndexFunc(reasons, func(m placedMeaning) bool { return m.name == name })
		if i < 0 {
			return "", fmt.Errorf("explain %s at its constant in api/v1alpha1, in a paragraph that begins with %q", name, place+":")
		}
		remedy := "Follow `status.steps` of the incident."
		if _, found := pages.Heading(string(runbook), strings.ToLower(name)); found {
			remedy = fmt.Sprintf("[Remedy for %s](../runbooks/blocked.md#%s)", name, strings.ToLower(name))
		}
		rows = append(rows, []string{name, explanationCell(reasons[i].paragraphs), remedy})
		reasons = slices.Delete(reasons, i, i+1)
	}
	x.reasons = append(x.reasons, reasons...)
	return namesTable(rows, "Reason", "What has happened", "What to do"), nil
}

// takeReasons returns the reasons in one place, and counts them as shown.
func (x *nameIndex) takeReasons(place string) []placedMeaning {
	taken := slices.DeleteFunc(slices.Clone(x.reasons), func(m placedMeaning) bool { return m.place != place })
	x.reasons = slices.DeleteFunc(x.reasons, func(m placedMeaning) bool { return m.place == place })
	return sortedMeanings(taken)
}

func sortedMeanings(meanings []placedMeaning) []placedMeaning {
	return slices.SortedStableFunc(slices.Values(meanings), func(a, b placedMeaning) int { return cmp.Compare(a.name, b.name) })
}

// AdmissionRules returns the table of the admission rules. The variable of a rule has the name as its first string.
func (x *nameIndex) AdmissionRules() (string, error) {
	var rows [][]string
	for _, name := range admissionRuleNames() {
		var node ast.Node
		if i := slices.IndexFunc(x.admission.declarations, func(d goDeclaration) bool { return firstString(d.node) == name }); i >= 0 {
			node = x.admission.declarations[i].node
		}
		paragraphs, err := x.admission.explanation(name, node)
		if err != nil {
			return "", err
		}
		rows = append(rows, []string{name, explanationCell(paragraphs)})
	}
	return namesTable(rows, "Rule", "What is refused and why, who is exempt, and what to do"), nil
}

// admissionRuleNames returns the names that the messages of the policies begin with, for all versions of Kubernetes.
func admissionRuleNames() []string {
	names := map[string]bool{}
	for _, mutating := range []bool{false, true} {
		for _, object := range admission.Objects(admission.Identity{}, admission.Capabilities{MutatingPolicies: mutating}) {
			policy, ok := object.(*admissionv1.ValidatingAdmissionPolicy)
			if !ok {
				continue
			}
			for _, validation := range policy.Spec.Validations {
				name, _, _ := strings.Cut(strings.TrimPrefix(validation.Message, "["), "]")
				names[name] = true
			}
		}
	}
	return slices.Sorted(maps.Keys(names))
}
