// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package install

import (
	"fmt"
	"path/filepath"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

const (
	olmV1Dir    = "test/install/olmv1"
	olmV1Module = "github.com/operator-framework/operator-controller"
	// registry is in the network namespace of the control plane, as are both programs of OLM v1.
	registry = "127.0.0.1:5000"
)

func olmV1Specs() []pinned.Spec {
	tags := []string{"containers_image_openpgp"}
	return []pinned.Spec{
		{Name: "catalogd", Dir: olmV1Dir, Package: olmV1Module + "/cmd/catalogd", Tags: tags},
		{Name: "operator-controller", Dir: olmV1Dir, Package: olmV1Module + "/cmd/operator-controller", Tags: tags},
		{Name: "crane", Dir: olmV1Dir, Package: "github.com/google/go-containerregistry/cmd/crane"},
		opm,
	}
}

// startOLMV1 starts the real OLM v1 as processes beside the hosts, with a catalog of both versions. It pulls the images
// of catalog and bundles from a registry.
func (s *site) startOLMV1() {
	home := s.TempDir()
	authority, err := pki.New(home)
	s.must(err)
	server, err := authority.Issue(pki.Subject{File: "catalogd", IPs: []string{"127.0.0.1"}})
	s.must(err)
	s.shell(fmt.Sprintf(`base=$(go list -C %s -m -f '{{.Dir}}' %s)/config/base
kubectl apply --server-side -f $base/catalogd/crd/bases -f $base/operator-controller/crd/bases
kubectl wait --for condition=Established crd --all
kubectl create namespace olmv1-system
cd %s
mkdir -p authorities .config/containers
cp ca.crt authorities
echo '{"default": [{"type": "insecureAcceptAnything"}]}' > .config/containers/policy.json
printf '[[registry]]\nlocation = "%s"\ninsecure = true\n' > .config/containers/registries.conf
cp $KUBECONFIG kubeconfig
kubectl --kubeconfig kubeconfig config set clusters.lab.server https://10.90.0.2:6443`, olmV1Dir, olmV1Module, home, registry))

	start := func(name string, args ...string) {
		env := []string{"env", "HOME=" + home, "KUBECONFIG=" + filepath.Join(home, "kubeconfig"), s.program(name)}
		s.spawn(name, "control", append(env, args...)...)
	}
	start("crane", "registry", "serve", "--address", registry)
	start("catalogd", "--system-namespace", "olmv1-system", "--cache-dir", filepath.Join(home, "catalogs"),
		"--catalogs-server-addr", "127.0.0.1:8443", "--external-address", "127.0.0.1:8443",
		"--tls-cert", server.Cert, "--tls-key", server.Key, "--health-probe-bind-address", "0")
	start("operator-controller", "--system-namespace", "olmv1-system", "--cache-path", filepath.Join(home, "bundles"),
		"--catalogd-cas-dir", filepath.Join(home, "authorities"), "--health-probe-bind-address", "0")
	s.publishImages()
}

// publishImages pushes the bundles of both versions and their catalog, and has OLM v1 load that.
func (s *site) publishImages() {
	for _, version := range []string{releasedVersion, newVersion} {
		s.pushImage("bundle:v"+version, fmt.Sprintf("$(sed -n 's/^LABEL /-label /p' %s/bundle.Dockerfile) "+
			"%[1]s/bundle/manifests:/manifests %[1]s/bundle/metadata:/metadata", s.checkoutOf(version)))
	}
	catalog := s.writeCatalog("--alpha-image-ref-template '"+registry+"/bundle:v{{.Version}}'", releasedVersion, newVersion)
	s.pushImage("catalog:latest", "-label operators.operatorframework.io.index.configs.v1=/configs "+catalog+":/configs")
	s.shell("kubectl apply -f test/install/testdata/catalog.yaml\nkubectl wait clustercatalog lab --for condition=Serving --timeout 3m")
}

// pushImage makes an image from arguments of hack/mkimage, and pushes it.
func (s *site) pushImage(name, content string) {
	file := filepath.Join(s.dir, "image.tar")
	s.shell(fmt.Sprintf("go run ./hack/mkimage/cmd/mkimage -o %s -t %s/%s %s", file, registry, name, content))
	s.eventually(fmt.Sprintf("nsenter --net=%s crane push %s %s/%s", s.Lab.NetNS("control"), file, registry, name))
}

// applyExtension installs a version, or upgrades to it.
func (s *site) applyExtension(version string) {
	s.shell("sed 's/version: .*/version: " + version + "/' test/install/testdata/extension.yaml | kubectl apply -f -")
	s.eventually("kubectl get clusterextension holdfast -o jsonpath='{..message}'\n" +
		"kubectl wait clusterextension holdfast --for 'jsonpath={.status.install.bundle.version}=" + version + "' --timeout 0")
	s.shell("kubectl -n holdfast-system rollout status deployment/holdfast-manager") // OLM v1 does not wait for it
}
