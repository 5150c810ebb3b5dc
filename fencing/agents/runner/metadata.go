// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"context"
	"encoding/xml"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os/exec"
	"slices"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/internal/foreign"
)

// metadata is what an agent says about itself.
type metadata struct {
	Name string
	// Types has the type of each parameter, such as boolean.
	Types map[string]string
	// deprecated has older names, which work too.
	deprecated map[string]bool
}

func (m metadata) knows(name string) bool {
	_, known := m.Types[name]
	return known
}

// names returns the names of the parameters that a profile may set.
func (m metadata) names() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(m.Types)), func(name string) bool {
		return m.deprecated[name] || agents.ReasonAgainst(name) != "" || name == "help" || name == "version"
	})
}

// metadataOf asks the agent once, and remembers its answer.
func (r *Runner) metadataOf(ctx context.Context, agent string) (metadata, error) {
	r.mu.Lock()
	known, ok := r.known[agent]
	r.mu.Unlock()
	if ok {
		return known, nil
	}
	out := &foreign.Tail{Most: maxMetadata}
	err := errors.Join(r.start(ctx, agent, []string{"-o", "metadata"}, "", out, nil), out.Err())
	switch {
	case errors.Is(err, exec.ErrNotFound) || errors.Is(err, fs.ErrNotExist):
		return metadata{}, fmt.Errorf("%w: there is no fence agent %s in the image of the fence agents: correct options.agent, or add the agent to the image", fencing.ErrInvalidTarget, agent)
	case err != nil:
		return metadata{}, fmt.Errorf("%w: %s cannot describe its parameters: %w", fencing.ErrUnreachable, agent, err)
	}
	m, err := parseMetadata(agent, []byte(out.String()))
	if err != nil {
		return metadata{}, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.known == nil {
		r.known = map[string]metadata{}
	}
	r.known[agent] = m
	return m, nil
}

func parseMetadata(agent string, text []byte) (metadata, error) {
	var doc struct {
		Parameters []struct {
			Name       string `xml:"name,attr"`
			Deprecated string `xml:"deprecated,attr"`
			Content    struct {
				Type string `xml:"type,attr"`
			} `xml:"content"`
		} `xml:"parameters>parameter"`
	}
	if err := xml.Unmarshal(text, &doc); err != nil || len(doc.Parameters) == 0 {
		return metadata{}, fmt.Errorf("%w: the description that %s gives of its parameters is not the XML of a fence agent (%w): use another agent",
			fencing.ErrInvalidTarget, agent, errors.Join(err, errors.New("no parameters")))
	}
	m := metadata{Name: agent, Types: map[string]string{}, deprecated: map[string]bool{}}
	for _, p := range doc.Parameters {
		m.Types[p.Name], m.deprecated[p.Name] = p.Content.Type, p.Deprecated == "1"
	}
	return m, nil
}
