// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/medik8s"
)

func newImportSecrets(sh *shell) *cobra.Command {
	var to string
	cmd := &cobra.Command{
		Use:   "import-secrets TEMPLATE",
		Short: "Copy the credentials of a FenceAgentsRemediationTemplate for its FencingProfile",
		Long: `Copy the credentials of a FenceAgentsRemediationTemplate for its FencingProfile, which import-template prints.

The copies are in Holdfast's namespace. Secrets that exist there are left as they are.`,
		Example:           "  kubectl guard import-secrets -n medik8s rack-a",
		ValidArgsFunction: cobra.NoFileCompletions,
	}
	cmd.Flags().StringVar(&to, "to", admission.DefaultNamespace, "Holdfast's namespace")
	return sh.newChange(cmd, func(cmd *cobra.Command, c *cluster.Cluster, _ *cluster.State, name string) (*change, error) {
		imported, err := convertTemplate(cmd.Context(), c, name)
		if err != nil {
			return nil, err
		}
		return planSecrets(cmd.Context(), c, imported, to)
	})
}

// planSecrets plans to create the Secrets that namespace to does not have.
func planSecrets(ctx context.Context, c *cluster.Cluster, imported *medik8s.Import, to string) (*change, error) {
	ch := &change{answer: "yes", action: cluster.ActionCopy,
		done: fmt.Sprintf("created; now apply what this prints: kubectl guard import-template -n %s %s", c.Namespace, imported.Profile.Name)}
	var missing []medik8s.Secret
	for _, s := range imported.Secrets {
		err := c.Get(ctx, client.ObjectKey{Namespace: to, Name: s.Name}, &corev1.Secret{})
		switch {
		case apierrors.IsNotFound(err):
			missing = append(missing, s)
			ch.says = append(ch.says, fmt.Sprintf("Secret %s/%s will be created.", to, s.Name))
		case err != nil:
			return nil, cluster.Explain(cluster.ActionCopy, err)
		default:
			ch.says = append(ch.says, fmt.Sprintf("Secret %s/%s exists and stays as it is. To copy it again, delete it first.", to, s.Name))
		}
	}
	if len(missing) == 0 {
		return nil, cluster.Problemf(cluster.CodeNotNeeded, "namespace %s has all Secrets that the template needs: to copy one again, delete it first", to)
	}
	ch.do = func(ctx context.Context) error {
		for _, s := range missing {
			if err := copySecret(ctx, c, s, to); err != nil {
				return err
			}
		}
		return nil
	}
	return ch, nil
}

func copySecret(ctx context.Context, c *cluster.Cluster, s medik8s.Secret, to string) error {
	data, err := s.Data(func(name string) (map[string][]byte, error) {
		from := &corev1.Secret{}
		err := c.Get(ctx, client.ObjectKey{Namespace: c.Namespace, Name: name}, from)
		if name == medik8s.DefaultSharedSecret {
			err = client.IgnoreNotFound(err)
		}
		if apierrors.IsNotFound(err) {
			return nil, cluster.Problemf(cluster.CodeNotFound, "namespace %s has no Secret %s, which the template names: create it, or correct the template", c.Namespace, name)
		}
		return from.Data, err
	})
	if err != nil {
		return err
	}
	return c.Create(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: to, Name: s.Name}, Data: data})
}
