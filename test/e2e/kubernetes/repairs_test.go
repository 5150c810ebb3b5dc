// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package kubernetes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// notes is the application of testdata/notes.yaml, in a namespace of its own.
type notes struct {
	stage
	namespace, pod, node string
}

func startNotes(t *testing.T) notes {
	t.Helper()
	n := notes{stage: newStage(t), namespace: strings.ToLower(t.Name())}
	n.Must(n.Lab.LoadBusybox(n.Ctx))
	n.Run("create", "namespace", n.namespace)
	t.Cleanup(func() {
		n.DiagnoseFailure()
		n.Run("delete", "namespace", n.namespace)
	})
	n.kubectl("apply", "-f", "testdata/notes.yaml")
	n.kubectl("rollout", "status", "deployment/notes")
	n.await("gsa/notes", "condition=Protected")
	n.pod = n.kubectl("get", "pods", "-o", "jsonpath={.items[0].metadata.name}")
	n.node = n.nodeOf(n.pod)
	return n
}

func (n notes) kubectl(args ...string) string {
	n.T.Helper()
	return n.Run(append([]string{"-n", n.namespace}, args...)...)
}

func (n notes) await(object, state string) {
	n.T.Helper()
	n.kubectl("wait", object, "--for", state, "--timeout", "4m")
}

func (n notes) nodeOf(pod string) string {
	return n.kubectl("get", "pod", pod, "-o", "jsonpath={.spec.nodeName}")
}

// Rancher drains in this way.
func TestDrainWithoutGrace(t *testing.T) {
	n := startNotes(t)
	n.kubectl("run", "bystander", "--image", lab.PauseImage, "--overrides", fmt.Sprintf(`{"spec":{"nodeName":%q}}`, n.node))
	n.await("pod/bystander", "condition=Ready")
	drain := func(node string) {
		t.Log(n.Run("drain", node, "--grace-period=0", "--force", "--ignore-daemonsets", "--delete-emptydir-data"))
		n.Run("uncordon", node)
		n.kubectl("rollout", "status", "deployment/notes")
		n.Run("-n", cluster.HoldfastNamespace, "rollout", "status", "deployment/holdfast-manager")
	}
	drain(n.node)
	if left := n.kubectl("get", "pod", "bystander", n.pod, "--ignore-not-found"); left != "" {
		t.Errorf("left after the drain:\n%s", left)
	}
	drain(n.Run("-n", cluster.HoldfastNamespace, "get", "pods", "-l", "app.kubernetes.io/component=manager", "-o", "jsonpath={.items[0].spec.nodeName}"))
}

const backupPod = `
apiVersion: v1
kind: Pod
metadata: {namespace: %s, name: %s}
spec:
  nodeName: %s
  restartPolicy: Never
  containers:
  - name: backup
    image: busybox:stable
    command: [sh, -c, cat /data/writers]
    volumeMounts: [{name: data, mountPath: /data}]
  volumes: [{name: data, persistentVolumeClaim: {claimName: notes}}]
`

func TestPodsNameTheirNode(t *testing.T) {
	const succeeded = "jsonpath={.status.phase}=Succeeded"
	n := startNotes(t)
	n.kubectl("debug", n.pod, "--copy-to=copy", "--same-node", "--image=busybox:stable", "--", "sh")
	n.await("pod/copy", `jsonpath={.status.conditions[?(@.type=="`+v1alpha1.ConditionLetIn+`")].reason}=Copy`)

	other := n.Run("get", "nodes", "--field-selector", "metadata.name!="+n.node, "-o", "jsonpath={.items[0].metadata.name}")
	n.Must(n.Apply(n.Wait(), fmt.Appendf(nil, backupPod, n.namespace, "elsewhere", other)))
	n.await("pod/elsewhere", "condition="+v1alpha1.ConditionLetIn+"=False")

	n.Must(n.Apply(n.Wait(), fmt.Appendf(nil, backupPod, n.namespace, "beside", n.node)))
	n.await("pod/beside", succeeded)
	if writers := strings.TrimSpace(n.kubectl("logs", "beside")); writers != n.pod {
		t.Errorf("the volume's writers are %q, want only %s", writers, n.pod)
	}
	t.Log(n.kubectl("get", "pods", "-o", "wide"))
	if n.kubectl("get", "pod", "elsewhere", "-o", "jsonpath={.spec.schedulingGates}") == "" {
		t.Errorf("the pod for %s has passed the gate while the volume is in use on %s", other, n.node)
	}

	n.kubectl("delete", "pod", "copy")
	n.kubectl("scale", "deployment/notes", "--replicas=0")
	n.await("pod/elsewhere", succeeded)
	if got := n.nodeOf("elsewhere"); got != other {
		t.Errorf("the pod for %s has run on %s", other, got)
	}
}
