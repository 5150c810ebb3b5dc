// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package tenants

import (
	"context"
	"fmt"
	"strings"
	"time"

	"k8s.io/cli-runtime/pkg/genericclioptions"
	"k8s.io/cli-runtime/pkg/genericiooptions"

	plugin "github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/commands"
)

// guard runs the plugin as the team, in a context with its namespace.
func (m *team) guard(command string) (code int, output string) {
	connect := func(*genericclioptions.ConfigFlags) (*plugin.Cluster, error) {
		c, err := m.site.ClientAs(m.namespace)
		return &plugin.Cluster{Client: c, Namespace: m.namespace, Now: time.Now}, err
	}
	var out strings.Builder
	code = commands.Run(strings.Fields("kubectl-guard "+command), genericiooptions.IOStreams{Out: &out, ErrOut: &out}, connect)
	return code, out.String()
}

// readViews runs while the incident of the common node is open. The victim sees its own namespace, and nothing of any other.
func (s *scene) readViews(context.Context) error {
	counts := fmt.Sprintf("2 stateful workloads in %s: 1 guarded, 0 observed, 1 unguarded.", s.victim.namespace)
	for command, want := range map[string]struct {
		code  int
		words string
	}{
		"status":               {0, counts},
		"status -o wide":       {0, counts},
		"status -o json":       {0, `"unguarded": 1`},
		"explain db":           {0, "App " + s.victim.namespace + "/db"},
		"explain db -o wide":   {0, "App " + s.victim.namespace + "/db"},
		"timeline --since 12h": {plugin.CodeForbidden, "you may not list HostIncidents"},
		"maintenance " + s.host.Name + " --dry-run": {plugin.CodeForbidden, "you may not"},
	} {
		code, out := s.victim.guard(command)
		others := strings.ReplaceAll(out, s.victim.namespace, "")
		namesOthers := strings.Contains(others, "neighbour-on-") || strings.Contains(others, "victim-of-")
		if code != want.code || !strings.Contains(out, want.words) || namesOthers {
			return fmt.Errorf("kubectl guard %s exits with %d, and says:\n%s", command, code, out)
		}
	}
	return nil
}
