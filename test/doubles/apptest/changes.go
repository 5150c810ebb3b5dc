// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package apptest

import (
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
)

// UseDeployment turns the workload into a Deployment.
func (c *Cluster) UseDeployment(replicas int32, strategy appsv1.DeploymentStrategyType) *appsv1.Deployment {
	d := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Namespace: "shop", Name: "db", UID: "db"}, Spec: appsv1.DeploymentSpec{
		Replicas: &replicas, Selector: &metav1.LabelSelector{MatchLabels: map[string]string{"runs": "db"}},
		Strategy: appsv1.DeploymentStrategy{Type: strategy}, Template: podTemplate()}}
	d.Spec.Template.Spec.TopologySpreadConstraints = []corev1.TopologySpreadConstraint{{}}
	c.App = NewApp("app", 2, "Deployment")
	c.Workload = d
	return d
}

// StartPod sets the pod to running on the first host.
func (c *Cluster) StartPod() {
	c.Pod.Spec.NodeName = "node-1"
	c.Pod.Status = corev1.PodStatus{Phase: corev1.PodRunning, PodIP: "192.0.2.1", PodIPs: []corev1.PodIP{{IP: "192.0.2.1"}}}
}

// StatefulSet returns the workload, which has to be one.
func (c *Cluster) StatefulSet() *appsv1.StatefulSet { return c.Workload.(*appsv1.StatefulSet) }

// Template returns the StatefulSet's pod template.
func (c *Cluster) Template() *corev1.PodTemplateSpec { return &c.StatefulSet().Spec.Template }

// RestrictVolume adds a node affinity to the volume.
func (c *Cluster) RestrictVolume(key string, operator corev1.NodeSelectorOperator, values ...string) {
	c.SetVolumeAffinity(corev1.NodeSelectorTerm{MatchExpressions: []corev1.NodeSelectorRequirement{{Key: key, Operator: operator,
		Values: values}}})
}

// SetVolumeAffinity replaces the volume's node affinity.
func (c *Cluster) SetVolumeAffinity(terms ...corev1.NodeSelectorTerm) {
	c.Volume.Spec.NodeAffinity = &corev1.VolumeNodeAffinity{Required: &corev1.NodeSelector{NodeSelectorTerms: terms}}
}

// SetVolumeSource replaces the volume's source.
func (c *Cluster) SetVolumeSource(source corev1.PersistentVolumeSource) {
	c.Volume.Spec.PersistentVolumeSource = source
}

// IPMI returns a method with a device for one host.
func IPMI(name, host string, timeout, settle int32) v1alpha1.FencingMethod {
	return v1alpha1.FencingMethod{Name: name, TimeoutSeconds: timeout, SettleSeconds: settle,
		IPMI: &v1alpha1.IPMIMethod{Hosts: []v1alpha1.HostDevice{{NodeName: host, Address: "192.0.2.9"}}}}
}

// AimFor sets an objective for an app that starts within 60 s, on one of three hosts whose device is ready and needs 5 and
// 20 s.
func (c *Cluster) AimFor(seconds int32, more ...v1alpha1.FencingMethod) {
	c.StartPod()
	c.App.Spec.Objectives = &v1alpha1.Objectives{RecoverWithinSeconds: &seconds}
	c.App.Spec.OnHostLoss.ConfirmAfterSeconds, c.App.Spec.Health.StartupSeconds = 15, 60
	c.Profile = &v1alpha1.FencingProfile{ObjectMeta: metav1.ObjectMeta{Name: "rack"}, Spec: v1alpha1.FencingProfileSpec{
		NodeSelector: metav1.LabelSelector{MatchLabels: map[string]string{"rack": "a"}},
		Levels:       []v1alpha1.FencingLevel{{Methods: append([]v1alpha1.FencingMethod{IPMI("bmc", "node-1", 5, 20)}, more...)}}}}
	c.Profile.Status.Readiness = []v1alpha1.HostReadiness{{NodeName: "node-1", Method: "bmc", Ready: "True"}}
	c.Budget = v1alpha1.FenceBudget{Count: 2, WindowSeconds: 3600}
	c.Hosts = []*corev1.Node{NewHost("node-1", "a"), NewHost("node-2", "b"), NewHost("node-3", "b")}
	c.ReadySince(time.Time{})
}

// AddNeighbour puts a pod of an accepted app on the first host.
func (c *Cluster) AddNeighbour(namespace string, mode v1alpha1.Mode) {
	other := NewApp("trial", 1, "Deployment")
	other.Namespace, other.Spec.Mode = namespace, mode
	other.Status = v1alpha1.GuardedStatefulAppStatus{Members: []v1alpha1.Member{{Pod: "trial-0", PodUID: "trial-0", Host: "node-1"}},
		Conditions: []metav1.Condition{{Type: v1alpha1.ConditionAccepted, Status: metav1.ConditionTrue}}}
	c.Others = append(c.Others, other)
}

// AwaitEnforce makes the app one that a rule is about to enforce.
func (c *Cluster) AwaitEnforce() {
	c.App.Name += guardedapp.RuleSuffix
	c.App.Spec.Mode = v1alpha1.ModeObserve
	c.App.Annotations = map[string]string{v1alpha1.AnnotationRuleSettings: "{}", v1alpha1.AnnotationRuleAwaits: string(v1alpha1.ModeEnforce)}
}

// UseDriver renames the volume's CSI driver.
func (c *Cluster) UseDriver(name string) { c.Volume.Spec.CSI.Driver, c.Driver.Name = name, name }

// RunReplicas gives the StatefulSet a replica on each of these hosts. They may share the claim.
func (c *Cluster) RunReplicas(hosts ...string) {
	c.StatefulSet().Spec.Replicas = ptr.To(int32(len(hosts)))
	c.Claim.Spec.AccessModes = []corev1.PersistentVolumeAccessMode{corev1.ReadWriteMany}
	c.ReadySince(time.Time{})
	c.Pod.Spec.NodeName = hosts[0]
	for i, host := range hosts[1:] {
		p := c.Pod.DeepCopy()
		p.Name = "db-" + string(rune('1'+i))
		p.UID = types.UID(p.Name)
		p.Spec.NodeName = host
		c.MorePods = append(c.MorePods, p)
	}
}

// Terminating makes a pod one that was deleted at a time, and has not ended.
func Terminating(pod *corev1.Pod, deleted time.Time, grace time.Duration) {
	pod.DeletionTimestamp, pod.DeletionGracePeriodSeconds = &metav1.Time{Time: deleted.Add(grace)}, new(int64(grace.Seconds()))
	pod.Finalizers = []string{"example.com/wait"} // the client in memory keeps no deleted object without one
}

// ReadySince makes all hosts Ready since a time.
func (c *Cluster) ReadySince(at time.Time) {
	for _, h := range c.Hosts {
		h.Status.Conditions = []corev1.NodeCondition{
			{Type: corev1.NodeReady, Status: corev1.ConditionTrue, LastTransitionTime: metav1.NewTime(at)},
		}
	}
}

// AddDevice gives the profile a further level, with a device of a fence agent that is ready for every host.
func (c *Cluster) AddDevice(agent string) {
	device := &v1alpha1.DeviceMethod{Driver: "agent", Options: map[string]string{"agent": agent},
		HostTemplate: &v1alpha1.HostTemplate{Address: "device.example.com"}}
	c.Profile.Spec.Levels = append(c.Profile.Spec.Levels,
		v1alpha1.FencingLevel{Methods: []v1alpha1.FencingMethod{{Name: "second", TimeoutSeconds: 5, SettleSeconds: 20, Device: device}}})
	for _, h := range c.Hosts {
		c.Profile.Status.OtherMethods = append(c.Profile.Status.OtherMethods, v1alpha1.HostReadiness{NodeName: h.Name, Method: "second", Ready: "True"})
	}
}

// AddWaitingCopy gives the StatefulSet a second replica, which waits at the gate as a copy of the first.
func (c *Cluster) AddWaitingCopy() {
	c.StatefulSet().Spec.Replicas = new(int32(2))
	p := c.Pod.DeepCopy()
	p.Name = "db-1"
	p.UID = "copy"
	p.Spec.NodeName = ""
	p.Spec.SchedulingGates = []corev1.PodSchedulingGate{{Name: v1alpha1.GateNewcomer}}
	p.Status = corev1.PodStatus{Phase: corev1.PodPending,
		Conditions: []corev1.PodCondition{{Type: v1alpha1.ConditionLetIn, Status: corev1.ConditionFalse, Reason: v1alpha1.ReasonCopy}}}
	c.MorePods = append(c.MorePods, p)
}
