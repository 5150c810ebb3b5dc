// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

// Package install runs the manual's commands for installation, upgrade and removal on a lab, with kubectl, Helm and the
// Operator Lifecycle Manager, and those for a restore of etcd. It reads the commands from the manual's pages. The images of
// this checkout are pushed to the lab's registry, and the hosts pull them.
package install

import (
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// installer is one way to install Holdfast. Each function returns when its work is done.
type installer struct {
	// install installs this checkout, and installReleased the released commit.
	install, installReleased func()
	// upgrade goes from the released commit to this checkout.
	upgrade func()
	// remove is step 4 of the page on removal.
	remove func()
	// undeploy, if it is set, is one command for all steps of that page.
	undeploy string
	// goBack, if it is set, goes from this checkout to the last release.
	goBack func()
}

func TestKubectl(t *testing.T) {
	s := newSite(t)
	s.checkDevelopment()
	s.checkRefusedFlowSchemas()
	s.checkInstaller(installer{
		undeploy:        "make undeploy",
		install:         func() { s.manual("README.md", "make deploy") },
		installReleased: s.applyReleased,
		goBack:          s.applyReleased,
		upgrade:         func() { s.manual("docs/upgrade.md", "make deploy") },
		remove:          func() { s.manual(removalPage, "kubectl delete -f config/install.yaml") },
	})
}

func TestHelm(t *testing.T) {
	s := newSite(t, helm)
	s.checkInstaller(installer{
		install:         func() { s.manual("docs/install.md", "helm install") },
		installReleased: s.applyReleased, // Helm takes these objects over
		upgrade: func() {
			const adopt = "--install --take-ownership --force-conflicts"
			if !strings.Contains(s.page("docs/upgrade.md"), "`"+adopt+"`") {
				t.Fatal("docs/upgrade.md does not say to add " + adopt)
			}
			s.shell(s.commands("docs/upgrade.md", "helm upgrade") + " " + adopt)
		},
		remove: func() { s.manual(removalPage, "helm uninstall") },
	})
}

func TestOLMV0(t *testing.T) {
	s := newSite(t, olmSpecs()...)
	o := s.startOLM()
	s.pushBundles()
	s.checkInstaller(installer{
		install: func() {
			o.subscribe(newVersion)
			s.applyRemainingObjects()
		},
		installReleased: func() { o.subscribe(lastVersion) },
		upgrade: func() {
			s.extendCatalog()
			o.applyCatalog()
			o.awaitSuccess(newVersion)
			s.applyRemainingObjects()
		},
		remove: o.remove,
	})
}

func TestOLMV1(t *testing.T) {
	s := newSite(t, olmV1Specs()...)
	s.pushBundles()
	s.startOLMV1()
	s.checkInstaller(installer{
		install: func() {
			s.makeCatalog(newVersion)
			s.applyExtension(newVersion)
			s.applyRemainingObjects()
		},
		installReleased: func() {
			s.makeCatalog(lastVersion)
			s.applyExtension(lastVersion)
		},
		upgrade: func() {
			s.extendCatalog()
			s.manual(olmPage, "crdUpgradeSafety")
			s.applyExtension(newVersion)
			s.applyRemainingObjects()
		},
		remove: func() {
			s.manual(removalPage, "kubectl delete clusterextension")
			s.manual(olmPage, "kubectl delete clustercatalog")
		},
	})
}

// checkInstaller installs and removes this checkout. It then installs the released commit, upgrades it while a pod is
// held, has a lost host fenced, and removes Holdfast again.
func (s *site) checkInstaller(i installer) {
	i.install()
	s.guardLedger()
	s.manual(witnessPage, "WitnessesReady")
	if i.undeploy == "" {
		s.removeAll(i)
	} else {
		s.shell(i.undeploy + "\n" + i.undeploy) // the second finds nothing
		s.checkRemoved()
	}

	i.installReleased()
	s.guardLedger()
	if i.goBack != nil {
		s.manual(witnessPage, "WitnessesReady")
	}
	host, pod := s.holdLedger()
	i.upgrade()
	s.awaitNewLeader()
	if i.undeploy != "" {
		if out, err := s.run(i.undeploy); err == nil || !strings.Contains(out, "nothing was removed") {
			s.Fatalf("%s while a pod is held: %s", i.undeploy, out)
		}
	}
	s.checkHeld(pod)
	s.Must(host.StartKubelet(s.Wait()))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
	s.awaitProof(time.Time{})
	s.checkRightsToPolicies()
	s.checkFailover(host)
	if i.goBack != nil {
		s.checkAgents(s.registry)
		s.checkGoingBack(i)
	}
	s.removeAll(i)
}

// awaitProof waits until a manager has proven the policies of this checkout, at the given time or later.
func (s *site) awaitProof(since time.Time) {
	_, err := s.AwaitConfig(s.Wait(), "a proof of the policies "+admission.Current().String(), func(g *v1alpha1.GuardConfig) bool {
		fresh := g.Status.PoliciesProvenAt != nil && !g.Status.PoliciesProvenAt.Time.Before(since)
		effective := cluster.ConditionTrue(g.Status.Conditions, v1alpha1.ConditionPoliciesEffective)
		return fresh && effective && g.Status.PolicyVersion == admission.Current().String()
	})
	s.Must(err)
}

// checkRightsToPolicies checks that no role, not even one left by the released version, lets the manager update the policies of others.
func (s *site) checkRightsToPolicies() {
	for _, resource := range []string{"validatingadmissionpolicies", "validatingadmissionpolicybindings", "mutatingadmissionpolicies", "mutatingadmissionpolicybindings"} {
		s.eventually("kubectl auth can-i update " + resource + "/theirs -A --as " + admission.Identity{}.Username() + " | grep ^no")
	}
}

// checkAgents waits until all witness agents have an image with that text, and the check that the changelog asks for passes.
func (s *site) checkAgents(image string) {
	s.eventually("kubectl -n holdfast-witness get daemonset holdfast-witness -o wide | grep -F " + image)
	s.shell("kubectl -n holdfast-witness rollout status daemonset/holdfast-witness --timeout 5m")
	s.eventually("kubectl wait guardconfig cluster --for condition=WitnessesReady --timeout 0\nkubectl guard status --check")
}

// checkGoingBack checks that the manager of the last release continues an open incident, and keeps and proves the policies of
// this checkout. The app is one that a rule has created.
func (s *site) checkGoingBack(i installer) {
	s.manual("docs/workloads/rules.md", "kubectl patch guardconfig")
	s.shell("kubectl -n shop delete gsa ledger")
	s.eventually("kubectl -n shop wait gsa ledger.auto --for condition=Protected --timeout 0")
	host, pod := s.holdLedger()
	i.goBack()
	// With no manager in between, the next proof cannot be that of a newer one.
	const scale = "kubectl -n holdfast-system scale deployment/holdfast-manager --replicas "
	s.shell(scale + "0\nkubectl -n holdfast-system wait pod -l app.kubernetes.io/component=manager --for delete --timeout 3m")
	since := time.Now()
	s.shell(scale + strconv.Itoa(cluster.Replicas))
	s.awaitProof(since)
	s.shell("kubectl -n holdfast-system get deployment holdfast-manager -o wide | grep -F manager:v" + lastVersion)
	s.checkHeld(pod)
	s.Must(host.StartKubelet(s.Wait()))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
	s.checkAgents("witness:v" + lastVersion)
	s.checkFailover(host)
}

// checkDevelopment runs the targets that kubebuilder's users know for a manager on their own machine.
func (s *site) checkDevelopment() {
	s.shell("make install\nkubectl get gsa -A\nmake uninstall")
	s.checkRemoved()
	run := s.command("exec hack/run --health-probe-bind-address=0")
	run.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	s.Must(run.Start())
	stop := sync.OnceFunc(func() {
		_ = syscall.Kill(-run.Process.Pid, syscall.SIGINT) // as Ctrl-C does
		_ = run.Wait()
	})
	defer stop()
	s.eventually("kubectl wait guardconfig cluster --for condition=PoliciesEffective --timeout 0")
	stop()
	s.shell("make undeploy")
	s.checkRemoved()
}

// checkRefusedFlowSchemas deploys to a cluster that takes none, as a managed one may.
func (s *site) checkRefusedFlowSchemas() {
	const policy = " -f test/e2e/install/testdata/no-flowschemas.yaml"
	s.shell("kubectl apply" + policy)
	s.eventually("kubectl apply --dry-run=server -k config/flowcontrol 2>&1 | grep 'takes no FlowSchemas'")
	s.manual("README.md", "make deploy")
	s.shell("make undeploy\nkubectl delete" + policy)
	s.checkRemoved()
}

func (s *site) applyReleased() {
	s.shell("kubectl kustomize " + s.released + "/config/default | sed 's/:dev$/:v" + lastVersion + "/' | kubectl apply --server-side -f -")
	s.shell("kubectl -n holdfast-system rollout status deployment/holdfast-manager")
}

func (s *site) guardLedger() {
	s.shell("kubectl apply -f test/e2e/install/testdata/guard.yaml")
	s.Must(s.AwaitReady(s.Wait()))
}

// holdLedger moves the ledger to a host without a manager, kills the kubelet there, and returns the held pod.
func (s *site) holdLedger() (*lab.Host, *corev1.Pod) {
	name, err := s.FreeHost(s.Wait())
	s.Must(err)
	_, err = s.MoveApps(s.Wait(), name, s.App)
	s.Must(err)
	s.Must(s.AwaitReady(s.Wait()))
	host, err := s.Lab.Host(name)
	s.Must(err)
	killed := mono.Nanoseconds()
	s.Must(host.KillKubelet(s.Wait()))
	pod, err := s.AwaitPod(s.Wait(), "the hold", func(p *corev1.Pod) bool { return p.Labels[v1alpha1.LabelHold] != "" })
	s.Must(err)
	_, err = s.AwaitNode(s.Wait(), name, "the scheduler to avoid the host", func(n *corev1.Node) bool { return len(n.Spec.Taints) > 0 })
	s.Must(err)
	s.Must(s.AwaitServed(s.Wait()))
	if gap := s.Endpoints.NotReadyFor(killed, mono.Nanoseconds()); gap > 0 { // this is a second installation on the same API server
		s.Fatalf("the held pod was out of its Service for %s", gap)
	}
	return host, pod
}

// awaitNewLeader waits until a manager of this checkout has reported as the leader.
func (s *site) awaitNewLeader() {
	s.eventually("kubectl -n holdfast-system get pod $(kubectl get guardconfig cluster -o jsonpath='{.status.leader}' | cut -d/ -f1) " +
		"-o jsonpath='{.spec.containers[0].image}' | grep -F " + s.registry)
}

// checkHeld checks that the same incident still holds the pod, that it cannot be deleted, and that it serves.
func (s *site) checkHeld(pod *corev1.Pod) {
	now, err := s.CurrentPod(s.Wait())
	s.Must(err)
	if now.UID != pod.UID || now.DeletionTimestamp != nil || now.Labels[v1alpha1.LabelHold] != pod.Labels[v1alpha1.LabelHold] {
		s.Fatalf("after the upgrade the pod is %+v, before it was %+v", now.ObjectMeta, pod.ObjectMeta)
	}
	if out, err := s.Kubectl(s.Wait(), "delete", "pod", "-n", cluster.Namespace, pod.Name, "--wait=false"); err == nil || !strings.Contains(out, "[HeldDelete]") {
		s.Fatalf("deleting the held pod: %s", out)
	}
	s.Must(s.AwaitServed(s.Wait()))
}

// checkFailover cuts the power of the ledger's host, and brings the host back once the ledger serves elsewhere.
func (s *site) checkFailover(host *lab.Host) {
	s.Must(s.AwaitReady(s.Wait()))
	s.Must(host.PowerOff(s.Wait()))
	_, err := s.AwaitIncident(s.Wait(), host.Name(), "Resolved", func(h *v1alpha1.HostIncident) bool { return h.Status.Step == v1alpha1.StepResolved })
	s.Must(err)
	s.Must(host.PowerOn(s.Wait()))
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
	s.checkLedger()
}

// checkLedger checks that no two hosts wrote at once, and that no acknowledged line is lost.
func (s *site) checkLedger() {
	report, err := s.CheckLedger(s.Wait())
	s.Must(err)
	s.Must(report.Violation())
}

const (
	removalPage = "docs/runbooks/remove.md"
	witnessPage = "docs/guides/witness-agents.md"
)

// removeAll follows the page on removal.
func (s *site) removeAll(i installer) {
	s.manual(removalPage, "kubectl delete gsa,hostremediations")
	s.manual(removalPage, "daemonset/holdfast-witness")
	s.eventually(s.commands(removalPage, "kubectl delete crd")) // the page says to repeat it
	i.remove()
	s.manual(removalPage, "for kind in")
	s.checkRemoved()
}

// checkRemoved checks that nothing of Holdfast is left, and that the ledger serves.
func (s *site) checkRemoved() {
	s.poll(func() (string, bool) {
		left := slices.DeleteFunc(s.objectsOfHoldfast(), func(name string) bool {
			return slices.Contains(s.objectsOfLab, name) || strings.HasSuffix(name, "/"+admission.LeaseCachePolicy)
		})
		return "left after the removal: " + strings.Join(left, " "), len(left) == 0
	})
	s.Must(s.AwaitServed(s.Wait()))
}
