// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && lab

package lab

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

const (
	// silenceTimeout is how long a connection attempt gets no answer before it counts as dropped.
	silenceTimeout = 500 * time.Millisecond
	answerTimeout  = 10 * time.Second
)

// checkHardenedSite checks the differences in docs/contributing/lab.md with packets, before and after a loss of power.
func checkHardenedSite(t *testing.T, l *Lab) {
	app := startLedger(t, l)
	system := startSystemPod(t, l)
	for _, step := range []struct {
		name string
		test func(*testing.T, *Lab, *corev1.Pod, string)
	}{
		{"Nodes list the address first that pods cannot reach", checkNodeAddresses},
		{"an agent is on every host's network", checkNetworkAgents},
		{"firewalls drop the documented packets", checkFirewalls},
		{"faults are cut beside the firewall", checkCutWithFirewall},
		{"a BMC is slow and refuses a second session", checkSlowBMC},
		{"the firewall outlives a loss of power", checkFirewallAfterPowerLoss},
	} {
		t.Run(step.name, func(t *testing.T) { step.test(t, l, app, system) })
	}
}

// startSystemPod runs a pod in kube-system on host-1 and returns the path of its network namespace.
func startSystemPod(t *testing.T, l *Lab) string {
	t.Helper()
	client, err := l.Client()
	must(t, err)
	_, err = client.CoreV1().Pods(metav1.NamespaceSystem).Create(t.Context(), &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Name: "manager"}, Spec: corev1.PodSpec{
		NodeName: "host-1", Containers: []corev1.Container{{Name: "pause", Image: PauseImage, ImagePullPolicy: corev1.PullNever}},
	}}, metav1.CreateOptions{})
	must(t, err)
	return systemNetwork(t, l)
}

// systemNetwork waits for the system pod, and finds its network among those of the host's processes.
func systemNetwork(t *testing.T, l *Lab) string {
	t.Helper()
	client, err := l.Client()
	must(t, err)
	h, err := l.Host("host-1")
	must(t, err)
	network, ctx := "", within(t, time.Minute)
	must(t, untilAPI(ctx, "a system pod", func() (bool, error) {
		pod, err := client.CoreV1().Pods(metav1.NamespaceSystem).Get(ctx, "manager", metav1.GetOptions{})
		if err != nil || !podReady(pod) {
			return false, err
		}
		for _, pid := range l.cgroups.Pids(h.Cgroup()) {
			network = fmt.Sprintf("/proc/%d/ns/net", pid)
			if slices.Contains(addressesIn(network), pod.Status.PodIP) {
				return true, nil
			}
		}
		return false, nil
	}))
	return network
}

// addressesIn returns the addresses of a network namespace, or none if it is gone.
func addressesIn(path string) []string {
	var found []string
	_ = netns.Do(path, func() error {
		addresses, err := net.InterfaceAddrs()
		for _, a := range addresses {
			ip, _, _ := strings.Cut(a.String(), "/")
			found = append(found, ip)
		}
		return err
	})
	return found
}

func checkNodeAddresses(t *testing.T, l *Lab, app *corev1.Pod, system string) {
	client, err := l.Client()
	must(t, err)
	for _, h := range l.Hosts() {
		node, err := client.CoreV1().Nodes().Get(t.Context(), h.Name(), metav1.GetOptions{})
		must(t, err)
		var internal []string
		for _, a := range node.Status.Addresses {
			if a.Type == corev1.NodeInternalIP {
				internal = append(internal, a.Address)
			}
		}
		if want := []string{hostAddress6(h.entry.Number), h.Address()}; !slices.Equal(internal, want) {
			t.Errorf("%s lists %v, want %v", h.Name(), internal, want)
		}
		if err := dial(system, "["+internal[0]+"]:10250", silenceTimeout); err == nil {
			t.Errorf("a pod reaches %s", internal[0])
		}
	}
	// The API server connects to the kubelet's first address, through the host's firewall.
	_, err = client.CoreV1().Pods("default").GetLogs(app.Name, &corev1.PodLogOptions{}).DoRaw(within(t, 10*time.Second))
	must(t, err)
}

func checkNetworkAgents(t *testing.T, l *Lab, _ *corev1.Pod, _ string) {
	client, err := l.Client()
	must(t, err)
	must(t, untilAPI(within(t, time.Minute), "the DaemonSet's pods", func() (bool, error) {
		daemon, err := client.AppsV1().DaemonSets(metav1.NamespaceSystem).Get(t.Context(), networkAgent, metav1.GetOptions{})
		return err == nil && int(daemon.Status.NumberReady) == len(l.Hosts()), err
	}))
}

// checkFirewalls connects to the kubelet and the app of host-1 from every namespace.
func checkFirewalls(t *testing.T, l *Lab, app *corev1.Pod, system string) {
	kubelet, ledger := hostAddress(1)+":10250", app.Status.PodIP+":8080"
	for _, c := range []struct {
		from, to string
		answers  bool
	}{
		{l.NetNS(controlNS), kubelet, true},
		{l.NetNS("host-1"), kubelet, true},
		{l.NetNS("host-2"), kubelet, false},
		{l.NetNS(clientNS), kubelet, false},
		{system, kubelet, false},
		{l.NetNS("host-1"), ledger, true},
		{l.NetNS(clientNS), ledger, true},
		{l.NetNS("host-2"), ledger, false},
		{l.NetNS(controlNS), ledger, false},
		{system, ledger, false},
	} {
		err := dial(c.from, c.to, map[bool]time.Duration{true: answerTimeout, false: silenceTimeout}[c.answers])
		if c.answers && err != nil || !c.answers && !os.IsTimeout(err) {
			t.Errorf("from %s to %s: %v, want an answer: %v, else silence", c.from, c.to, err, c.answers)
		}
	}
}

func dial(from, to string, limit time.Duration) error {
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	conn, err := netns.Dialer(from)(ctx, "tcp", to)
	if err != nil {
		return err
	}
	return conn.Close()
}

func checkCutWithFirewall(t *testing.T, l *Lab, app *corev1.Pod, system string) {
	h, err := l.Host("host-1")
	must(t, err)
	must(t, h.Cut(t.Context(), fault.API, fault.In))
	for _, kubelet := range h.addresses() {
		if err := dial(l.NetNS(controlNS), net.JoinHostPort(kubelet, "10250"), silenceTimeout); err == nil {
			t.Errorf("the API plane is cut, and the control plane still reaches %s", kubelet)
		}
	}
	must(t, h.Heal(t.Context(), fault.API, fault.In))
	checkFirewalls(t, l, app, system)
}

// checkSlowBMC reads the power state with two clients at the same time.
func checkSlowBMC(t *testing.T, l *Lab, _ *corev1.Pod, _ string) {
	h, err := l.Host("host-2")
	must(t, err)
	var said [2]string
	var clients sync.WaitGroup
	begin := time.Now()
	for i := range said {
		clients.Go(func() {
			out, _ := exec.CommandContext(t.Context(), "nsenter", "--net="+l.NetNS(clientNS), "ipmitool", "-I", "lanplus", "-C", "3",
				"-H", h.BMCAddress(), "-U", "admin", "-P", "lab-"+h.Name(), "-N", "3", "-R", "1", "power", "status").CombinedOutput()
			said[i] = string(out)
		})
	}
	clients.Wait()
	if took := time.Since(begin); took < 6*bmc.AnswerDelay {
		t.Errorf("a session took %v for at least six answers", took)
	}
	for _, want := range []string{"is on", "insufficient resources"} {
		if !strings.Contains(said[0]+said[1], want) {
			t.Errorf("neither client got %q: %q", want, said)
		}
	}
}

func checkFirewallAfterPowerLoss(t *testing.T, l *Lab, _ *corev1.Pod, _ string) {
	h, err := l.Host("host-1")
	must(t, err)
	must(t, h.PowerOff(t.Context()))
	must(t, h.PowerOn(t.Context()))
	must(t, h.WaitReady(within(t, time.Minute)))
	client, err := l.Client()
	must(t, err)
	app := awaitPod(t, client, func(p *corev1.Pod) bool { return podReady(p) && p.Status.ContainerStatuses[0].RestartCount > 0 })
	checkFirewalls(t, l, app, systemNetwork(t, l))
}
