// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package install

import (
	"fmt"
	"path/filepath"
	"strings"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

const (
	olmDir    = "test/e2e/install/olm"
	olmModule = "github.com/operator-framework/operator-lifecycle-manager"
)

var (
	olmTags = []string{"json1", "containers_image_openpgp", "exclude_graphdriver_btrfs"}
	opm     = pinned.Spec{Name: "opm", Dir: olmDir, Package: "github.com/operator-framework/operator-registry/cmd/opm", Tags: olmTags}
)

func olmSpecs() []pinned.Spec {
	return []pinned.Spec{
		{Name: "olm", Dir: olmDir, Package: olmModule + "/cmd/olm", Tags: olmTags},
		{Name: "catalog", Dir: olmDir, Package: olmModule + "/cmd/catalog", Tags: olmTags},
		opm,
	}
}

// olm is the real Operator Lifecycle Manager with its own service account. It runs as processes beside the hosts. Its
// catalog contains the bundles themselves, so that no job has to unpack their images.
type olm struct {
	*site
	catalogServer *process.ID
}

func (s *site) startOLM() *olm {
	kubeconfig := filepath.Join(s.dir, "olm.kubeconfig")
	s.shell(fmt.Sprintf(`chart=$(go list -C %s -m -f '{{.Dir}}' %s)/deploy/chart
kubectl apply --server-side -f $chart/crds
kubectl wait --for condition=Established -f $chart/crds
kubectl create namespace olm
sed 's/{{ .Values.rbacApiVersion }}/rbac.authorization.k8s.io/; s/{{ .Values.namespace }}/olm/' $chart/templates/0000_50_olm_02-* | kubectl apply -f -
kubectl apply -f $chart/templates/0000_50_olm_03-olmconfig.yaml
token=$(kubectl create token -n olm olm-operator-serviceaccount)
cp $KUBECONFIG %[3]s
export KUBECONFIG=%[3]s
kubectl config unset users.lab
kubectl config set-credentials lab --token $token
kubectl config set clusters.lab.server https://10.90.0.2:6443`, olmDir, olmModule, kubeconfig))
	// Both serve their health on port 8080, so they need different network namespaces.
	s.spawn("olm", "client", "env", "KUBECONFIG="+kubeconfig, s.program("olm"), "--namespace", "olm", "--writeStatusName", "")
	s.spawn("catalog", "control", s.program("catalog"), "--kubeconfig", kubeconfig, "--namespace", "olm", "--writeStatusName", "",
		"--opmImage", "unused", "--util-image", "unused")
	return &olm{site: s}
}

// applyCatalog serves the folder catalog, and applies the manual's file with the address of that server.
func (o *olm) applyCatalog() {
	if o.catalogServer != nil {
		o.shell("kubectl delete catalogsource -n holdfast-system holdfast --ignore-not-found") // or OLM keeps the old catalog for minutes
		o.Must(o.catalogServer.Kill(o.Wait()))
	}
	o.shell("sed -i '/^image: /d' catalog/v*.yaml") // OLM then takes each bundle from the catalog
	id := o.spawn("opm", "control", o.program("opm"), "serve", filepath.Join(o.checkout, "catalog"), "--pprof-addr", "",
		"--termination-log", filepath.Join(o.dir, "opm.log"), "--cache-dir", o.TempDir(), "--cache-enforce-integrity=false")
	o.catalogServer = &id
	o.applyExample("docs/examples/olm/v0.yaml", "s#image: "+o.registry+"/catalog:v"+newVersion+"#address: 127.0.0.1:50051#")
	o.shell("kubectl wait catalogsource -n holdfast-system holdfast --for 'jsonpath={.status.connectionState.lastObservedState}=READY' --timeout 3m")
}

// subscribe installs a version for all namespaces.
func (o *olm) subscribe(version string) {
	o.makeCatalog(version)
	o.applyCatalog()
	o.awaitSuccess(version)
}

func (o *olm) awaitSuccess(version string) {
	o.eventually(fmt.Sprintf("kubectl get subscription,installplan -n holdfast-system -o jsonpath='{..message}'\n"+
		"kubectl wait csv -n holdfast-system holdfast.v%s --for 'jsonpath={.status.phase}=Succeeded' --timeout 0", version))
}

// remove follows the manual. As OLM sometimes does, it creates the manager's roles again once their CSV is gone. Another operator of
// the same namespace has to keep its role.
func (o *olm) remove() {
	const csvDeleted = "kubectl delete clusterrole holdfast-app-admin"
	first, rest, _ := strings.Cut(o.commands(removalPage, "kubectl delete subscription"), csvDeleted)
	roles := filepath.Join(o.dir, "roles.yaml")
	o.shell("kubectl get clusterrole,clusterrolebinding -o name | grep -F /holdfast.v | xargs kubectl get -o yaml | grep -v '^    \\(resourceVersion\\|uid\\):' > " + roles)
	o.shell(first)
	o.shell("kubectl replace --force -f " + roles + `
kubectl create clusterrole other.v1.0.0-a --verb get --resource pods
kubectl label clusterrole other.v1.0.0-a olm.owner=other.v1.0.0 olm.owner.kind=ClusterServiceVersion olm.owner.namespace=` + cluster.HoldfastNamespace)
	o.shell(csvDeleted + rest)
	o.shell("kubectl delete clusterrole other.v1.0.0-a")
}
