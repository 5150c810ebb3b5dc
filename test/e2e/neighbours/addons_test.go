// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package neighbours

import (
	"context"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
)

// The other cases use local volumes, and names of Services with an address.
func TestLabProvisionsVolumesAndNamesPods(t *testing.T) {
	s := newStage(t, "add-ons")
	s.apply("provisioned.yaml.tmpl", map[string]any{"Image": postgresImage})
	s.Poll("a pod with new volumes", func(context.Context) (bool, error) {
		pods := s.pods(nil)
		return len(pods) == 1 && cluster.PodReady(&pods[0]), nil
	})
	classes := []string{"enforcing", "permissive"}
	for _, class := range classes {
		if got := s.kubectl("exec", "store-0", "--", "sh", "-ec", "cd /"+class+"; echo kept >file; cat file"); got != "kept\n" {
			t.Errorf("the %s volume returns %q", class, got)
		}
	}
	address := s.pod("store-0").Status.PodIP
	s.Poll("the name of the pod", func(ctx context.Context) (bool, error) {
		// The short name is not in the pod's /etc/hosts.
		got, err := s.Kubectl(ctx, "exec", "-n", s.namespace, "store-0", "--", "python3", "-c", "import socket; print(socket.gethostbyname('store-0.store'))")
		return err == nil && strings.TrimSpace(got) == address, nil
	})

	s.kubectl("delete", "statefulset", "store")
	for _, class := range classes {
		var claim corev1.PersistentVolumeClaim
		s.Must(s.Client.Get(t.Context(), s.key(class+"-store-0"), &claim))
		s.Must(s.Client.Delete(t.Context(), &claim))
		s.Poll("the "+class+" volume to go with its claim", func(ctx context.Context) (bool, error) {
			err := s.Client.Get(ctx, client.ObjectKey{Name: claim.Spec.VolumeName}, &corev1.PersistentVolume{})
			return apierrors.IsNotFound(err), client.IgnoreNotFound(err)
		})
	}
}
