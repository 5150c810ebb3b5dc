// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

const (
	bmcContainer = name + "-bmc"
	firstPort    = 8441
)

const profile = `apiVersion: v1
kind: Secret
metadata: {name: kind-bmc, namespace: holdfast-system}
stringData: {username: admin, password: "%s"}
---
apiVersion: guard.holdfast.dev/v1alpha1
kind: FencingProfile
metadata: {name: kind}
spec:
  nodeSelector: {matchExpressions: [{key: node-role.kubernetes.io/control-plane, operator: DoesNotExist}]}
  levels:
  - methods:
    - name: bmc
      device:
        driver: redfish
        credentialsSecretRef: {name: kind-bmc}
        options: {certificateSHA256: "%x"}
        hosts:
`

// startBMC starts the workers' BMC from the nodes' own image, so that nothing else is pulled, and writes its FencingProfile.
func (c *cluster) startBMC(ctx context.Context) error {
	fmt.Println("Starting a simulated BMC, which switches the workers' containers off and on.")
	files, password := filepath.Join(c.dir, "bmc"), rand.Text()
	fingerprint, err := c.buildBMC(ctx, files)
	if err != nil {
		return err
	}
	image, err := c.containers(ctx, "container", "inspect", "--format", "{{.Image}}", controlPlane)
	if err != nil {
		return err
	}
	create := []string{"create", "--name", bmcContainer, "--network", name, "--volume", c.socket + ":/run/engine.sock", "--security-opt", "label=disable",
		"--env", "PASSWORD=" + password, "--entrypoint", "/bmc/bmc", image, "/run/engine.sock"}
	for i, node := range workers {
		id, err := c.containers(ctx, "container", "inspect", "--format", "{{.Id}}", node)
		if err != nil {
			return err
		}
		uuid, err := c.containers(ctx, "exec", node, "cat", "/kind/product_uuid")
		if err != nil {
			return err
		}
		create = append(create, fmt.Sprintf("%d=%s=%s", firstPort+i, id, uuid))
	}
	for _, args := range [][]string{create, {"cp", files, bmcContainer + ":/"}, {"start", bmcContainer}} {
		if _, err := c.containers(ctx, args...); err != nil {
			return err
		}
	}
	address, err := c.containers(ctx, "container", "inspect", "--format", "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}", bmcContainer)
	if err != nil {
		return err
	}
	var text strings.Builder
	fmt.Fprintf(&text, profile, password, fingerprint)
	for i, node := range workers {
		fmt.Fprintf(&text, "        - {nodeName: %s, address: \"%s:%d\"}\n", node, address, firstPort+i)
	}
	return os.WriteFile(profileFile, []byte(text.String()), 0o600)
}

// buildBMC writes the program and its certificate into a directory, and returns the certificate's fingerprint.
func (c *cluster) buildBMC(ctx context.Context, dir string) ([]byte, error) {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return nil, err
	}
	authority, err := pki.New(dir)
	if err != nil {
		return nil, err
	}
	pair, err := authority.Issue(pki.Subject{File: "bmc", User: "bmc", DNS: []string{bmcContainer}})
	if err != nil {
		return nil, err
	}
	certificate, err := tls.LoadX509KeyPair(pair.Cert, pair.Key)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(certificate.Certificate[0])
	_, err = c.output(ctx, "env", "GOOS=linux", "CGO_ENABLED=0", "go", "build", "-o", filepath.Join(dir, "bmc"), "./test/e2e/kind/bmc")
	return sum[:], err
}
