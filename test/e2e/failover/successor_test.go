// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package failover

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// TestRefusedSuccessor: the ledger's namespace enforces a Pod Security level that the running pod does not meet.
func TestRefusedSuccessor(t *testing.T) {
	s := startScenario(t, freeHost)
	s.extraWait = 3 * time.Minute // a StatefulSet doubles its pause after each refusal
	s.Must(s.InstallPlugin(s.ctx))
	const level = "pod-security.kubernetes.io/enforce"
	s.Stage.Run("label", "--overwrite", "namespace", s.pod.Namespace, level+"=restricted")
	app := "kubectl get gsa -n " + s.pod.Namespace + " -o jsonpath="
	s.awaitOutput(app+"'{..findings[*].reason}'", v1alpha1.ReasonSuccessorRefused)
	s.awaitOutput(app+"'{..ifHostDies.reason}'", v1alpha1.ReasonSuccessorRefused)
	s.markFault()
	s.checkPodSurvivesReboot()

	s.Must(s.changeProfile(func(p *v1alpha1.FencingProfileSpec) { p.AwaitRebootSeconds = 60 }))
	defer func() { s.Must(s.changeProfile(func(p *v1alpha1.FencingProfileSpec) { p.AwaitRebootSeconds = 600 })) }()
	s.Must(s.host.PowerOff(s.ctx))
	s.Must(s.AwaitGone(s.waitContext(), s.pod))
	views := []string{"kubectl get hi -o jsonpath='{..next}'", app + `'{..conditions[?(@.type=="ApplicationHealthy")].message}'`, "kubectl guard status"}
	for _, view := range views {
		s.awaitOutput(view, "FailedCreate")
	}
	s.Must(s.host.PowerOn(s.ctx))
	s.Must(s.AwaitNoOpenIncident(s.waitContext()))
	for _, view := range views {
		s.awaitOutput(view, "FailedCreate")
	}

	s.Stage.Run("label", "namespace", s.pod.Namespace, level+"-")
	s.Must(s.AwaitServed(s.waitContext()))
	s.awaitOutput(`kubectl get hi -o jsonpath='{..conditions[?(@.type=="Recovered")].reason}'`, v1alpha1.ReasonApplicationsUp)
	s.checkLedgers()
}

// checkPodSurvivesReboot keeps the host off until Kubernetes has noticed, which is later than a usual failover.
func (s *scenario) checkPodSurvivesReboot() {
	s.Helper()
	s.Must(s.host.PowerOff(s.ctx))
	s.awaitOutput("kubectl get node "+s.host.Name(), "NotReady")
	s.awaitOutput("kubectl get hi -o jsonpath='{..next}'", "(SuccessorRefused)")
	s.Must(s.host.PowerOn(s.ctx))
	s.Must(s.AwaitNoOpenIncident(s.waitContext()))
	s.Must(s.AwaitServed(s.waitContext()))
	_, err := s.AwaitPod(s.waitContext(), "the same pod to be ready", func(p *corev1.Pod) bool { return p.UID == s.pod.UID && cluster.PodReady(p) })
	s.Must(err)
}

func (s *scenario) awaitOutput(command, words string) {
	s.Helper()
	var output string
	err := await.Every(s.waitContext(), time.Second, command+" to say "+words, func() (done bool, err error) {
		output, err = s.Shell(s.ctx, command)
		return strings.Contains(output, words), err
	})
	s.Logf("%s\n%s", command, output)
	s.Must(err)
}
