// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package envtest

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/components"
)

// Component returns the path of a pinned program of the lab, such as kubectl. The first call builds it.
func Component(t *testing.T, name string) string {
	t.Helper()
	root, err := Root()
	if err != nil {
		t.Fatal(err)
	}
	specs, err := pinned.Select(components.Specs(), []string{name})
	if err != nil {
		t.Fatal(err)
	}
	paths, err := pinned.Ensure(t.Context(), root, specs, os.Stderr)
	if err != nil {
		t.Fatal(err)
	}
	return paths[name]
}

// Kubeconfig writes a file with an administrator's credentials, and returns its path.
func (c *Cluster) Kubeconfig(t *testing.T) string {
	t.Helper()
	file := clientcmdapi.NewConfig()
	file.Clusters["c"] = &clientcmdapi.Cluster{Server: c.Config.Host, CertificateAuthorityData: c.Config.CAData}
	file.AuthInfos["u"] = &clientcmdapi.AuthInfo{ClientCertificateData: c.Config.CertData, ClientKeyData: c.Config.KeyData}
	file.Contexts["x"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "u"}
	file.CurrentContext = "x"
	path := filepath.Join(t.TempDir(), "config")
	if err := clientcmd.WriteToFile(*file, path); err != nil {
		t.Fatal(err)
	}
	return path
}

// Shell returns a function that runs commands in a shell which has kubectl and the rights of an administrator. The
// shell stops at the first command that fails.
func (c *Cluster) Shell(t *testing.T) func(commands string) ([]byte, error) {
	t.Helper()
	env := []string{"PATH=" + filepath.Dir(Component(t, "kubectl")), "HOME=" + t.TempDir(), "KUBECONFIG=" + c.Kubeconfig(t)}
	return func(commands string) ([]byte, error) {
		sh := exec.CommandContext(t.Context(), "sh", "-ec", commands)
		sh.Env = env
		return sh.CombinedOutput()
	}
}
