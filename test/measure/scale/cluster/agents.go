// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strconv"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/clock"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/agent/keyring"
	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/controllers/certificate"
	"github.com/holdfast-dev/holdfast/controllers/witness/manifest"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
)

// StartAgents enables the witness agents, and runs real ones on the first n hosts until the cluster stops.
func (c *Cluster) StartAgents(ctx context.Context, binary string, n int) error {
	secret := types.NamespacedName{Namespace: admission.DefaultNamespace, Name: manifest.AuthoritySecret}
	authority, err := (&certificate.Authority{Client: c.Admin, Clock: monotonic.NewClock(clock.RealClock{}), Secret: secret}).Ensure(ctx)
	if err != nil {
		return err
	}
	ring, err := keyring.New(time.Now())
	if err != nil {
		return err
	}
	keys := filepath.Join(c.dir, "gossip")
	if err := writeFiles(keys, ring.Files); err != nil {
		return err
	}
	for i := range n {
		own, key, err := authority.IssueKeyPair(wire.AgentName(HostName(i)), time.Now())
		ca, _, errOfCA := authority.PEM()
		dir := filepath.Join(c.dir, HostName(i))
		files := map[string][]byte{corev1.TLSCertKey: own, corev1.TLSPrivateKeyKey: key, "ca.crt": ca, "boot": []byte(uuid(4, i)),
			"seeds": []byte(address(hosts, 0) + ":" + strconv.Itoa(wire.GossipPort))}
		if err := errors.Join(err, errOfCA, writeFiles(dir, files)); err != nil {
			return err
		}
		agent, err := run(dir+".log", binary, []string{"--node", HostName(i), "--address", address(hosts, i), "--keys", keys, "--identity", dir,
			"--seeds", filepath.Join(dir, "seeds"), "--boot-id-file", filepath.Join(dir, "boot"), "--runtime", filepath.Join(dir, "no-runtime"),
			"--system-uuid-file", filepath.Join(dir, "no-uuid"), "--mounts-file", filepath.Join(dir, "no-mounts")}, nil)
		if err != nil {
			return err
		}
		context.AfterFunc(c.ctx, agent.Stop)
	}
	return c.Configure(ctx, `{"spec":{"witness":{"enabled":true}}}`)
}

func writeFiles(dir string, files map[string][]byte) error {
	err := os.Mkdir(dir, 0o700)
	for name, content := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), content, 0o600))
	}
	return err
}
