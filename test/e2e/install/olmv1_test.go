// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package install

import (
	"fmt"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

const (
	olmV1Dir    = "test/e2e/install/olmv1"
	olmV1Module = "github.com/operator-framework/operator-controller"
	// registry is the lab's, as both programs of OLM v1 reach it in the network namespace of the control plane.
	registry = "127.0.0.1:" + lab.RegistryPort
)

func olmV1Specs() []pinned.Spec {
	tags := []string{"containers_image_openpgp"}
	return []pinned.Spec{
		{Name: "catalogd", Dir: olmV1Dir, Package: olmV1Module + "/cmd/catalogd", Tags: tags},
		{Name: "operator-controller", Dir: olmV1Dir, Package: olmV1Module + "/cmd/operator-controller", Tags: tags},
		opm,
	}
}

// startOLMV1 starts the real OLM v1 as processes beside the hosts. It pulls the images of catalog and bundles from a registry.
func (s *site) startOLMV1() {
	home := s.homeWithPolicy()
	authority, err := pki.New(home)
	s.Must(err)
	server, err := authority.Issue(pki.Subject{File: "catalogd", IPs: []string{"127.0.0.1"}})
	s.Must(err)
	s.shell(fmt.Sprintf(`base=$(go list -C %s -m -f '{{.Dir}}' %s)/config/base
kubectl apply --server-side -f $base/catalogd/crd/bases -f $base/operator-controller/crd/bases
kubectl wait --for condition=Established crd --all
kubectl create namespace olmv1-system
cd %s
mkdir authorities
cp ca.crt authorities
printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' > .config/containers/registries.conf
cp $KUBECONFIG kubeconfig
kubectl --kubeconfig kubeconfig config set clusters.lab.server https://10.90.0.2:6443`, olmV1Dir, olmV1Module, home, registry))

	start := func(name string, args ...string) {
		env := []string{"env", "HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "kubeconfig"), s.program(name)}
		s.spawn(name, "control", append(env, args...)...)
	}
	start("catalogd", "--system-namespace", "olmv1-system", "--cache-dir", filepath.Join(home, "catalogs"),
		"--catalogs-server-addr", "127.0.0.1:8443", "--external-address", "127.0.0.1:8443",
		"--tls-cert", server.Cert, "--tls-key", server.Key, "--health-probe-bind-address", "0")
	start("operator-controller", "--system-namespace", "olmv1-system", "--cache-path", filepath.Join(home, "bundles"),
		"--catalogd-cas-dir", filepath.Join(home, "authorities"), "--health-probe-bind-address", "0")
}

// applyExtension pushes the folder catalog, whose newest version is the given one, and applies the manual's file. It
// returns when that version runs.
func (s *site) applyExtension(version string) {
	inside := registry + "/holdfast"
	s.shell("sed -i 's#^image: " + s.registry + "#image: " + inside + "#' catalog/v*.yaml")
	s.pushImage("catalog:v"+version, "catalog.Dockerfile", mkimage.File{Source: filepath.Join(s.checkout, "catalog"), Target: "/configs"})
	s.applyExample("docs/examples/olm/v1.yaml", "s#"+s.registry+"/catalog:v"+newVersion+"#"+inside+"/catalog:v"+version+"#")
	s.eventually("kubectl get clustercatalog,clusterextension holdfast -o jsonpath='{..message}'\n" +
		"kubectl wait clusterextension holdfast --for 'jsonpath={.status.install.bundle.version}=" + version + "' --timeout 0")
	s.shell("kubectl -n holdfast-system rollout status deployment/holdfast-manager") // OLM v1 does not wait for it
}
