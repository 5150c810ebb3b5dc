// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/holdfast-dev/holdfast/test/lab/hostinit"
	"github.com/holdfast-dev/holdfast/test/lab/journal"
)

// Status is the output of `lab status`.
type Status struct {
	Name     string `json:"name"`
	StateDir string `json:"stateDir"`
	Phase    string `json:"phase"`
	// Kubernetes is the version that the lab runs.
	Kubernetes string  `json:"kubernetes"`
	Timings    Timings `json:"timings"`
	// APIServers has the URL on this machine and the state of each API server.
	APIServers []APIServerStatus `json:"apiServers"`
	Hosts      []HostStatus      `json:"hosts"`
	// Dead has the parts of the lab that should run and do not.
	Dead []DeadPart `json:"dead,omitempty"`
}

// DeadPart is a process of the control plane, the storage or the BMCs that has ended, or a service of a running host
// other than its kubelet.
type DeadPart struct {
	Name string `json:"name"`
	Log  string `json:"log"`
}

// APIServerStatus is the state of one API server. Error is empty if it is ready.
type APIServerStatus struct {
	URL   string `json:"url"`
	Error string `json:"error,omitempty"`
}

// HostStatus is the state of one host.
type HostStatus struct {
	Name      string `json:"name"`
	Address   string `json:"address"`
	BMC       string `json:"bmc"`
	MachineID string `json:"machineID"`
	// Power is on or off.
	Power string `json:"power"`
	// BootID is the ID of the last boot.
	BootID string `json:"bootID,omitempty"`
	// Kubelet is running, down, or silent if the host has power but does not answer.
	Kubelet string `json:"kubelet"`
	// Ready is the Node's Ready condition: True, False, Unknown, or none. The API may update it late.
	Ready string `json:"ready"`
}

// Status asks all hosts and API servers for their state. Those that do not answer within a second are reported as such.
func (l *Lab) Status(ctx context.Context) (Status, error) {
	s := Status{Name: l.state.Name, StateDir: l.dir, Phase: l.state.Phase, Kubernetes: l.state.Kubernetes, Timings: l.state.Timings}
	ready := map[string]corev1.ConditionStatus{}
	for n, server := range l.state.APIServers {
		status := APIServerStatus{URL: fmt.Sprintf("https://127.0.0.1:%d", server.Port)}
		nodes, err := l.nodes(ctx, n+1)
		if err != nil {
			status.Error = err.Error()
		}
		for name, condition := range nodes {
			ready[name] = condition
		}
		s.APIServers = append(s.APIServers, status)
	}
	dead, err := l.endedProcesses()
	if err != nil {
		return s, err
	}
	for _, h := range l.Hosts() {
		status, down := h.status(ctx, string(ready[h.entry.Name]))
		s.Hosts, dead = append(s.Hosts, status), append(dead, down...)
	}
	slices.Sort(dead)
	for _, name := range dead {
		s.Dead = append(s.Dead, DeadPart{Name: name, Log: l.logPath(name)})
	}
	return s, nil
}

// endedProcesses returns the names of the lab's own processes outside the hosts that have ended and were not started again.
func (l *Lab) endedProcesses() (names []string, err error) {
	records, err := journal.Read(l.journalPath())
	latest := map[string]journal.Record{}
	for _, r := range records {
		if r.Kind == journal.Process && r.Path == l.cgroupName("control") {
			latest[r.Name] = r
		}
	}
	for name, r := range latest {
		if !r.Alive() {
			names = append(names, name)
		}
	}
	return names, err
}

func (l *Lab) nodes(ctx context.Context, server int) (map[string]corev1.ConditionStatus, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	kubeconfig, err := l.KubeconfigOf(server)
	if err != nil {
		return nil, err
	}
	client, err := clientFrom(kubeconfig)
	if err != nil {
		return nil, err
	}
	list, err := client.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	ready := map[string]corev1.ConditionStatus{}
	for _, node := range list.Items {
		ready[node.Name] = nodeReady(&node)
	}
	return ready, nil
}

func clientFrom(kubeconfig string) (kubernetes.Interface, error) {
	config, err := clientcmd.BuildConfigFromFlags("", kubeconfig)
	if err != nil {
		return nil, err
	}
	return kubernetes.NewForConfig(config)
}

// status also returns the host's other services that do not run, by the names of their logs.
func (h *Host) status(ctx context.Context, ready string) (s HostStatus, down []string) {
	s = HostStatus{
		Name: h.entry.Name, Address: h.Address(), BMC: h.BMCAddress(), MachineID: h.MachineID(),
		Power: "off", Kubelet: "down", Ready: ready,
	}
	if h.lab.cloud() {
		s.BMC = "none"
	}
	if ready == "" {
		s.Ready = "none"
	}
	s.BootID, _ = h.BootID() // empty before the first boot
	if !h.Powered() {
		return s, nil
	}
	s.Power = "on"
	ctx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	answer, err := h.ask(ctx, hostinit.Request{Op: "status"})
	switch {
	case err != nil:
		s.Kubelet = "silent"
	case answer.Services[hostinit.Kubelet].Running:
		s.Kubelet = "running"
	}
	for name, service := range answer.Services {
		if name != hostinit.Kubelet && !service.Running {
			down = append(down, h.entry.Name+"-"+name)
		}
	}
	return s, down
}

// String returns the status as a table.
func (s Status) String() string {
	var text strings.Builder
	fmt.Fprintf(&text, "lab %s (%s, Kubernetes %s, timings %s) in %s\n", s.Name, s.Phase, s.Kubernetes, s.Timings, s.StateDir)
	for n, server := range s.APIServers {
		condition := "ready"
		if server.Error != "" {
			condition = server.Error
		}
		fmt.Fprintf(&text, "API server %d  %s  %s\n", n+1, server.URL, condition)
	}
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "HOST\tADDRESS\tBMC\tPOWER\tKUBELET\tREADY\tBOOT ID")
	for _, h := range s.Hosts {
		fmt.Fprintf(table, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", h.Name, h.Address, h.BMC, h.Power, h.Kubelet, h.Ready, h.BootID)
	}
	_ = table.Flush() // writes to memory cannot fail
	for _, part := range s.Dead {
		fmt.Fprintf(&text, "DEAD: %s does not run; see %s\n", part.Name, part.Log)
	}
	return strings.TrimSuffix(text.String(), "\n")
}
