// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package advice

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab"
)

// sourceKind takes the singular and the plural of a kind that kustomize-controller watches.
const sourceKind = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[2]s.source.toolkit.fluxcd.io}
spec:
  group: source.toolkit.fluxcd.io
  scope: Namespaced
  names: {kind: %[1]s, plural: %[2]s}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`

// gitRepository takes the address, the revision and the digest of an archive.
const gitRepository = `
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata: {name: flux-system, namespace: flux-system}
status: {artifact: {url: %q, revision: %q, digest: "sha256:%s"}}
`

// repository plays Flux's source-controller for the directory git, below the shell's own.
type repository struct {
	url     string
	commits int
}

// startFlux runs kustomize-controller on this machine as an administrator, which Flux's own manifests make it too.
func (s *stage) startFlux() *repository {
	for kind, plural := range map[string]string{"GitRepository": "gitrepositories", "OCIRepository": "ocirepositories", "Bucket": "buckets",
		"ExternalArtifact": "externalartifacts"} {
		s.Must(s.Apply(s.Ctx, fmt.Appendf(nil, sourceKind, kind, plural)))
	}
	s.shell("mkdir archives git\nkubectl create namespace flux-system\nkubectl create -f " + s.source + "/config/crd/bases")
	s.eventually("kubectl wait crd --all --for=condition=Established")
	_, err := s.Lab.Spawn(s.Ctx, lab.Process{Name: "flux", Args: []string{"env", "-i", "KUBECONFIG=" + s.Lab.Kubeconfig(), s.programs["kustomize-controller"],
		"--metrics-addr=0", "--health-addr=0", "--no-remote-bases", "--requeue-dependency=2s"}})
	s.Must(err)
	archives := httptest.NewServer(http.FileServer(http.Dir(s.path("archives"))))
	s.T.Cleanup(archives.Close)
	return &repository{url: archives.URL}
}

func (r *repository) revision() string { return fmt.Sprintf("main@sha1:%040d", r.commits) }

// push publishes the directory as a new revision, and waits until these Kustomizations have applied it.
func (r *repository) push(s *stage, applied ...string) {
	s.T.Helper()
	r.commits++
	name := fmt.Sprint(r.commits, ".tar.gz")
	digest := strings.Fields(s.shell("tar -cz -C git . | tee archives/" + name + " | sha256sum"))[0]
	s.Must(s.Apply(s.Ctx, fmt.Appendf(nil, gitRepository, r.url+"/"+name, r.revision(), digest)))
	r.awaitApplied(s, applied...)
}

func (r *repository) awaitApplied(s *stage, kustomizations ...string) {
	s.T.Helper()
	for _, name := range kustomizations {
		s.shell(fmt.Sprintf(`kubectl -n flux-system wait kustomization %s --for=jsonpath='{.status.lastAppliedRevision}=%s' --timeout=3m ||
			{ kubectl -n flux-system get kustomizations; false; }`, name, r.revision()))
	}
}
