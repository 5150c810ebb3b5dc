// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import "github.com/holdfast-dev/holdfast/hack/pinned"

// KubernetesTestSpecs returns Kubernetes' own end-to-end tests, Ginkgo, which runs them in parallel, and agnhost,
// which most of their pods run.
func KubernetesTestSpecs() []pinned.Spec {
	tests := DefaultRelease().command("e2e.test")
	tests.Package = "k8s.io/kubernetes/test/e2e"
	tests.Test = true
	return []pinned.Spec{
		tests,
		{Name: "ginkgo", Dir: tests.Dir, Package: "github.com/onsi/ginkgo/v2/ginkgo"},
		{Name: "agnhost", Dir: tests.Dir, Package: "k8s.io/kubernetes/test/images/agnhost"},
	}
}
