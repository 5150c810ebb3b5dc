// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package power

import (
	"context"
	"errors"
	"fmt"
	"sync"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/fencing"
)

// Pass looks up the devices of several hosts, and reads each Secret only once.
type Pass struct {
	*Devices
	// reads has a secretRead by the Secret's name.
	reads sync.Map
}

var errSecretUnread = errors.New("read Secret")

type secretRead = func() (fencing.Credentials, error)

// NewPass returns a Pass that has read nothing.
func (d *Devices) NewPass() *Pass { return &Pass{Devices: d} }

// ForHost is [Devices.ForHost].
func (d *Pass) ForHost(ctx context.Context, profile *v1alpha1.FencingProfile, node *corev1.Node, host evidence.Host) []Device {
	return d.lookUp(ctx, profile, node, host, false)
}

func (d *Pass) credentials(ctx context.Context, ref *v1alpha1.SecretReference) (fencing.Credentials, error) {
	if ref == nil {
		return fencing.Credentials{}, fmt.Errorf("%w: neither the node nor the method has a credentialsSecretRef", fencing.ErrSecretMissing)
	}
	read, _ := d.reads.LoadOrStore(ref.Name, sync.OnceValues(func() (fencing.Credentials, error) { return d.readSecret(ctx, ref.Name) }))
	return read.(secretRead)()
}

func (d *Pass) readSecret(ctx context.Context, name string) (fencing.Credentials, error) {
	var s corev1.Secret
	key := types.NamespacedName{Namespace: d.Namespace, Name: name}
	switch err := d.Secrets.Get(ctx, key, &s); {
	case apierrors.IsNotFound(err):
		return fencing.Credentials{}, fmt.Errorf("%w: create Secret %s with the keys username and password", fencing.ErrSecretMissing, key)
	case err != nil:
		return fencing.Credentials{}, fmt.Errorf("%w %s: %w", errSecretUnread, key, err)
	}
	return fencing.ParseCredentials(key.String(), s.Data)
}
