// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/medik8s"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
)

func newImportTemplate(sh *shell) *cobra.Command {
	return &cobra.Command{
		Use:   "import-template TEMPLATE",
		Short: "Print a FencingProfile for a FenceAgentsRemediationTemplate of medik8s",
		Long: `Print a FencingProfile for a FenceAgentsRemediationTemplate of medik8s.

Nothing is changed, and no Secret is read. What the profile cannot have is said on standard error.`,
		Example:           "  kubectl guard import-template -n medik8s rack-a > profile.yaml",
		Args:              usage(cobra.ExactArgs(1)),
		ValidArgsFunction: cobra.NoFileCompletions,
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := sh.connect(sh.flags)
			if err != nil {
				return err
			}
			imported, err := convertTemplate(cmd.Context(), c, args[0])
			if err != nil {
				return err
			}
			var nodes corev1.NodeList
			if err := c.List(cmd.Context(), &nodes); err != nil {
				return fmt.Errorf("cannot list the Nodes, whose labels the profile has to select: %w", err)
			}
			imported.SelectAmong(nodes.Items)
			for _, sentence := range imported.Missing {
				_, _ = fmt.Fprintln(sh.ErrOut, show.Escape(sentence))
			}
			return sh.printProfile(imported, c.Namespace)
		},
	}
}

func convertTemplate(ctx context.Context, c *cluster.Cluster, name string) (*medik8s.Import, error) {
	o := &unstructured.Unstructured{}
	o.SetGroupVersionKind(medik8s.TemplateKind)
	err := c.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: name}, o)
	switch {
	case meta.IsNoMatchError(err):
		return nil, cluster.Problemf(cluster.CodeNotFound, "this cluster has no FenceAgentsRemediationTemplates: choose another cluster with --context")
	case apierrors.IsNotFound(err):
		return nil, cluster.Problemf(cluster.CodeNotFound, "namespace %s has no FenceAgentsRemediationTemplate %q: kubectl get fartemplate -A lists them", c.Namespace, name)
	case err != nil:
		return nil, cluster.Explain(cluster.ActionImport, err)
	}
	t := &medik8s.Template{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, t); err != nil {
		return nil, fmt.Errorf("cannot read FenceAgentsRemediationTemplate %s: %w", name, err)
	}
	imported, err := medik8s.Convert(t)
	if err != nil {
		return nil, fmt.Errorf("cannot import FenceAgentsRemediationTemplate %s: %w", name, err)
	}
	return imported, nil
}

// printProfile writes the profile with its remarks as comments.
func (sh *shell) printProfile(imported *medik8s.Import, namespace string) error {
	content, err := yaml.Marshal(imported.Profile)
	if err != nil {
		return fmt.Errorf("cannot write yaml: %w", err)
	}
	remarks := imported.Remarks
	if len(imported.Secrets) > 0 {
		remarks = append(remarks, fmt.Sprintf("Create its Secrets first: kubectl guard import-secrets -n %s %s", namespace, imported.Profile.Name))
	}
	for _, remark := range remarks {
		_, _ = fmt.Fprintln(sh.Out, "# "+show.Escape(remark))
	}
	_, err = sh.Out.Write(content)
	return err
}
