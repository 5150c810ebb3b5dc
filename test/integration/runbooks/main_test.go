// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package runbooks tries what the manual tells users to paste or to expect, on an API server with the admission policies
// in force and without a running manager. Like OpenShift, it restricts who may change owners.
package runbooks

import (
	"os"
	"path/filepath"
	"testing"

	"k8s.io/cli-runtime/pkg/genericiooptions"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	plugin "github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/commands"
	"github.com/holdfast-dev/holdfast/hack/pages"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

var cluster *envtest.Cluster

func TestMain(m *testing.M) {
	if os.Getenv(beThePlugin) != "" {
		os.Exit(commands.Run(os.Args, genericiooptions.IOStreams{In: os.Stdin, Out: os.Stdout, ErrOut: os.Stderr}, plugin.Connect))
	}
	os.Exit(envtest.Main(m, &cluster, "enable-admission-plugins=OwnerReferencesPermissionEnforcement"))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// as returns a client that impersonates a service account in Holdfast's namespace.
func as(t *testing.T, account string, groups ...string) client.Client {
	t.Helper()
	config := rest.CopyConfig(cluster.Config)
	config.Impersonate = rest.ImpersonationConfig{UserName: "system:serviceaccount:" + admission.DefaultNamespace + ":" + account, Groups: groups}
	c, err := client.New(config, client.Options{Scheme: envtest.Scheme()})
	must(t, err)
	return c
}

// installPolicies installs the admission policies and waits until they are in force. It returns a client with the
// manager's name and all rights, with which a test creates objects that have Holdfast's keys.
func installPolicies(t *testing.T) client.Client {
	t.Helper()
	_, err := cluster.Apply(t.Context(), "manager", "rbac")
	must(t, err)
	holdfast := as(t, "holdfast-manager", "system:masters")
	must(t, cluster.InstallPolicies(t.Context(), holdfast))
	return holdfast
}

// block returns the only code block of a runbook that has the words.
func block(t *testing.T, page, words string) string {
	t.Helper()
	root, err := envtest.Root()
	must(t, err)
	text, err := os.ReadFile(filepath.Join(root, "docs", "runbooks", page))
	must(t, err)
	found, err := pages.Block(string(text), pages.AnyLanguage, words)
	if err != nil {
		t.Fatalf("%s: %v", page, err)
	}
	return found
}
