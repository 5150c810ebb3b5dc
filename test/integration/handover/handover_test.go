// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

// Package handover measures the time without a leader after a leader's death, and how long a manager waits for an API
// server that no longer answers.
package handover

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
	"github.com/holdfast-dev/holdfast/test/lab/ports"
)

const (
	namespace = "holdfast-system"
	// stallTime makes the leader send copies of its request, and leaves a busy machine more than a second for the next
	// request. TestElection in cmd/manager checks the promised 2 s.
	stallTime = 1500 * time.Millisecond
)

var (
	cluster *envtest.Cluster
	binary  string
)

func TestMain(m *testing.M) { os.Exit(buildAndRun(m)) }

func buildAndRun(m *testing.M) int {
	dir, err := os.MkdirTemp("", "holdfast-handover-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	binary = filepath.Join(dir, "manager")
	if err := gobuild.Program(context.Background(), "", "github.com/holdfast-dev/holdfast/cmd/manager", binary); err != nil {
		panic(err)
	}
	return envtest.Main(m, &cluster)
}

// kubeconfig has the manager's service account. server is the address of the API server or of a proxy.
func kubeconfig(t *testing.T, server string) string {
	t.Helper()
	if _, err := cluster.Apply(t.Context(), "manager", "rbac"); err != nil {
		t.Fatal(err)
	}
	config, err := cluster.As("system:serviceaccount:"+namespace+":holdfast-manager", "system:serviceaccounts", "system:serviceaccounts:"+namespace)
	if err != nil {
		t.Fatal(err)
	}
	if server == "" {
		server = config.Host
	}
	file := clientcmdapi.NewConfig()
	file.Clusters["c"] = &clientcmdapi.Cluster{Server: server, CertificateAuthorityData: config.CAData}
	file.AuthInfos["u"] = &clientcmdapi.AuthInfo{ClientCertificateData: config.CertData, ClientKeyData: config.KeyData}
	file.Contexts["x"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "u"}
	file.CurrentContext = "x"
	path := filepath.Join(t.TempDir(), "kubeconfig")
	if err := clientcmd.WriteToFile(*file, path); err != nil {
		t.Fatal(err)
	}
	return path
}

// startReplica starts a manager, which is killed at the end of the test if it still runs.
func startReplica(t *testing.T, name, kubeconfig string, args ...string) *replica {
	t.Helper()
	output := &replica{}
	command := exec.Command(binary, append(args, "--health-probe-bind-address", "0")...)
	command.Env = append(os.Environ(), "KUBECONFIG="+kubeconfig, "POD_NAMESPACE="+namespace, "POD_NAME="+name)
	command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	command.Stdout, command.Stderr = output, output
	if err := command.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = command.Process.Kill() // some tests have done so already
		_ = command.Wait()         // killed above
		if t.Failed() {
			lines := strings.Split(output.text(), "\n")
			t.Logf("%s said:\n%s", name, strings.Join(lines[max(0, len(lines)-40):], "\n"))
		}
	})
	output.Cmd = command
	return output
}

// replica is a running manager with its output.
type replica struct {
	*exec.Cmd

	mu  sync.Mutex
	log bytes.Buffer
}

func (r *replica) Write(p []byte) (int, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.Write(p)
}

func (r *replica) text() string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.log.String()
}

func (r *replica) logged(words string) bool {
	return strings.Contains(strings.ToLower(r.text()), words)
}

// await polls until the condition is true, and returns how long that took.
func await(t *testing.T, what string, timeout time.Duration, is func(ctx context.Context) (bool, error)) time.Duration {
	t.Helper()
	begin := time.Now()
	if err := wait.PollUntilContextTimeout(t.Context(), 20*time.Millisecond, timeout, true, is); err != nil {
		t.Fatalf("waiting %s for %s: %v", timeout, what, err)
	}
	return time.Since(begin)
}

// leads reports whether the manager's controllers work. Those of a standby do not.
func (r *replica) leads(context.Context) (bool, error) { return r.logged("starting workers"), nil }

// hasLease reports whether the manager has acquired the Lease.
func (r *replica) hasLease(context.Context) (bool, error) {
	return r.logged("successfully acquired lease"), nil
}

// startPair starts a leader, and a standby with filled caches. The leader uses the given address of the API server, or
// the standby's address.
func startPair(t *testing.T, server string) (leader, standby *replica) {
	t.Helper()
	leader = startReplica(t, "first", kubeconfig(t, server), "--leader-elect")
	await(t, "the first to lead", time.Minute, leader.leads)
	standby = startReplica(t, "second", kubeconfig(t, ""), "--leader-elect")
	await(t, "the second to be ready to lead", time.Minute, func(context.Context) (bool, error) { return standby.logged("attempting to acquire leader lease"), nil })
	t.Cleanup(func() { // the next test must start with a free Lease
		for _, r := range []*replica{leader, standby} {
			_ = r.Process.Signal(syscall.SIGTERM) // some tests have already stopped one
			_ = r.Wait()
		}
	})
	return leader, standby
}

// awaitTakeover waits until the standby leads, and logs how long that took. The promised time is in
// docs/adr/0014-one-leader-and-the-next-within-seven-seconds.md.
func (r *replica) awaitTakeover(t *testing.T) {
	t.Helper()
	took := await(t, "the second to have the lease", time.Minute, r.hasLease)
	warmed := await(t, "the second to lead", time.Minute, r.leads)
	t.Logf("the second had the lease after %s, and its controllers worked %s later", took.Round(time.Millisecond), warmed.Round(time.Millisecond))
}

func TestHandoverAfterKill(t *testing.T) {
	first, second := startPair(t, "")
	if err := first.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	second.awaitTakeover(t)
}

// TestHandoverOnStop: a leader that stops gives up its Lease, which would otherwise go straight from one holder to the next.
func TestHandoverOnStop(t *testing.T) {
	first, second := startPair(t, "")
	changes, err := kubernetes.NewForConfigOrDie(cluster.Config).CoordinationV1().Leases(metav1.NamespaceAll).Watch(t.Context(),
		metav1.ListOptions{FieldSelector: "metadata.name=" + admission.ManagersLease, TimeoutSeconds: new(int64(120))})
	if err != nil {
		t.Fatal(err)
	}
	defer changes.Stop()
	if err := first.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	second.awaitTakeover(t)
	for change := range changes.ResultChan() {
		if lease, ok := change.Object.(*coordinationv1.Lease); ok && ptr.Deref(lease.Spec.HolderIdentity, "") == "" {
			return
		}
	}
	t.Error("the leader did not release the Lease")
}

func TestLeaderSurvivesSlowAPI(t *testing.T) {
	p := newProxy(t, apiServer(t))
	first, second := startPair(t, "https://"+p.listener.Addr().String())
	for range 3 {
		stall, over := context.WithTimeout(t.Context(), stallTime)
		p.pauseUntil(stall)
		over()
		awaitRenewal(t)
	}
	if err := first.Process.Signal(syscall.Signal(0)); err != nil || second.logged("successfully acquired lease") {
		t.Errorf("the leader changed: %v", err)
	}
}

// awaitRenewal waits for two renewals from now on. The leader may have given up the request that wrote the first one,
// and the next stall would then add to the one before.
func awaitRenewal(t *testing.T) {
	t.Helper()
	last := time.Now()
	for range 2 {
		await(t, "a renewal", time.Minute, func(ctx context.Context) (bool, error) {
			var lease coordinationv1.Lease
			err := cluster.Client.Get(ctx, client.ObjectKey{Namespace: namespace, Name: admission.ManagersLease}, &lease)
			if err != nil || !lease.Spec.RenewTime.After(last) {
				return false, err
			}
			last = lease.Spec.RenewTime.Time
			return true, nil
		})
	}
}

// TestIsolatedLeaderEndsBeforeHandover also checks that the manager becomes a standby once it reaches the API again.
// Its container does not exit, because the kubelet would delay a restart by up to five minutes.
func TestIsolatedLeaderEndsBeforeHandover(t *testing.T) {
	for how, cut := range map[string]func(*proxy, *testing.T) (heal func()){"the API is silent": (*proxy).pause, "the API refuses": (*proxy).refuse} {
		t.Run(how, func(t *testing.T) {
			p := newProxy(t, apiServer(t))
			first, second := startPair(t, "https://"+p.listener.Addr().String())
			over := first.endsBefore(t, second)
			heal := cut(p, t)
			second.awaitTakeover(t)
			select {
			case before := <-over:
				if !before {
					t.Error("another manager led before this one stopped leading")
				}
			case <-time.After(time.Minute):
				t.Fatal("another manager leads, and this one has not stopped leading")
			}
			await(t, "the first to log its end", time.Minute, func(context.Context) (bool, error) { return first.logged("this process ends at once"), nil })
			heal()
			await(t, "the first to become a standby", time.Minute, func(context.Context) (bool, error) {
				return strings.Count(strings.ToLower(first.text()), "attempting to acquire leader lease") == 2, nil
			})
			if name, err := os.ReadFile(fmt.Sprintf("/proc/%d/comm", first.Process.Pid)); string(name) != "manager\n" {
				t.Errorf("the name of the process is %q: %v", name, err)
			}
		})
	}
}

// TestIsolatedLeaderStopsOnSignal also checks that the manager does not become a standby in a terminating pod.
func TestIsolatedLeaderStopsOnSignal(t *testing.T) {
	p := newProxy(t, apiServer(t))
	first := startReplica(t, "first", kubeconfig(t, "https://"+p.listener.Addr().String()), "--leader-elect")
	await(t, "the first to lead", time.Minute, first.leads)
	heal := p.pause(t)
	defer heal()
	await(t, "a renewal to hang", time.Minute, func(context.Context) (bool, error) { return first.logged("the api server is slow"), nil })
	if err := first.Process.Signal(syscall.SIGTERM); err != nil {
		t.Fatal(err)
	}
	await(t, "its end", 20*time.Second, func(context.Context) (bool, error) {
		state, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", first.Process.Pid))
		return strings.Contains(string(state), ") Z "), err
	})
}

// endsBefore waits until this instance of the replica has stopped leading, and reports whether that was before the next
// leader started.
func (r *replica) endsBefore(t *testing.T, next *replica) <-chan bool {
	current, over := r.instance(), make(chan bool, 1)
	go func() {
		tick := time.NewTicker(time.Millisecond)
		defer tick.Stop()
		for r.instance() == current {
			select {
			case <-t.Context().Done():
				return
			case <-tick.C:
			}
		}
		over <- !next.logged("successfully acquired lease")
	}()
	return over
}

// instance identifies one execution of the program within the process: the kernel loads each execution at another
// address. An ended process has none.
func (r *replica) instance() string {
	auxv, err := os.ReadFile(fmt.Sprintf("/proc/%d/auxv", r.Process.Pid))
	if err != nil {
		return ""
	}
	return string(auxv)
}

// proxy forwards connections until it is paused. Then the open connections stay open without traffic, and new ones are
// forwarded.
type proxy struct {
	listener net.Listener
	to       string

	// pauseLock is write-locked during a pause.
	pauseLock sync.RWMutex

	mu             sync.Mutex
	frozen         chan struct{} // closed when the present connections are frozen
	newConnections int           // connections made since the freeze
	connections    []net.Conn    // referenced, so that the garbage collector does not close them
}

func newProxy(t *testing.T, to string) *proxy {
	t.Helper()
	return newProxyAt(t, ports.Reserve(t).String(), to)
}

func newProxyAt(t *testing.T, address, to string) *proxy {
	t.Helper()
	l, err := net.Listen("tcp", address)
	if err != nil {
		t.Fatal(err)
	}
	p := &proxy{listener: l, to: to, frozen: make(chan struct{})}
	t.Cleanup(p.close)
	go p.serve()
	return p
}

// close ends serve and all connections. The API server would wait a minute for them when it stops.
func (p *proxy) close() {
	_ = p.listener.Close()
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, c := range p.connections {
		_ = c.Close() // it may have been closed
	}
}

func (p *proxy) serve() {
	for {
		ours, err := p.listener.Accept()
		if err != nil {
			return
		}
		theirs, err := net.Dial("tcp", p.to)
		if err != nil {
			_ = ours.Close() // the caller notices the close
			continue
		}
		p.mu.Lock()
		silent := p.frozen
		p.newConnections++
		p.connections = append(p.connections, ours, theirs)
		p.mu.Unlock()
		go p.forward(ours, theirs, silent)
		go p.forward(theirs, ours, silent)
	}
}

// forward copies until either end closes. Once frozen is closed it reads nothing and closes nothing.
func (p *proxy) forward(from, to net.Conn, silent chan struct{}) {
	buffer := make([]byte, 32<<10)
	for {
		n, err := from.Read(buffer)
		p.pauseLock.RLock()   // waits until a pause is over
		p.pauseLock.RUnlock() //nolint:staticcheck // nothing is done under it
		select {
		case <-silent:
			return
		default:
		}
		if n > 0 {
			if _, err := to.Write(buffer[:n]); err != nil {
				return
			}
		}
		if err != nil {
			_ = to.Close() // tells the other end that this one has closed
			return
		}
	}
}

func (p *proxy) freeze() {
	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.frozen)
	p.frozen, p.newConnections = make(chan struct{}), 0
}

// pauseUntil holds all traffic back until the context ends, and then forwards it.
func (p *proxy) pauseUntil(ctx context.Context) {
	p.pauseLock.Lock()
	defer p.pauseLock.Unlock()
	<-ctx.Done()
}

// pause holds all traffic back until the returned function is called or the test ends.
func (p *proxy) pause(t *testing.T) (heal func()) {
	ctx, heal := context.WithCancel(t.Context())
	go p.pauseUntil(ctx)
	return heal
}

// refuse closes all connections and accepts none until the returned function is called.
func (p *proxy) refuse(t *testing.T) (heal func()) {
	t.Helper()
	address := p.listener.Addr().String()
	p.mu.Lock()
	defer p.mu.Unlock()
	_ = p.listener.Close() // ends serve
	for _, c := range p.connections {
		_ = c.Close() // some have already ended
	}
	return func() { newProxyAt(t, address, p.to) }
}

func (p *proxy) countNewConnections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.newConnections
}

func app(name string) *v1alpha1.GuardedStatefulApp {
	return &v1alpha1.GuardedStatefulApp{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: name}, Spec: v1alpha1.GuardedStatefulAppSpec{
		WorkloadRef: &v1alpha1.WorkloadReference{APIVersion: "apps/v1", Kind: "StatefulSet", Name: "none"},
		Health:      v1alpha1.Health{Probes: []v1alpha1.Probe{{Name: "tcp", TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt(1)}}}}}}
}

// create creates an app whose name begins with the prefix, and returns the name.
func create(t *testing.T, name string) string {
	t.Helper()
	g := app("")
	g.GenerateName = name + "-"
	if err := cluster.Client.Create(t.Context(), g); err != nil {
		t.Fatal(err)
	}
	return g.Name
}

// appSeen reports whether the manager has written the app's status.
func appSeen(name string) func(context.Context) (bool, error) {
	return func(ctx context.Context) (bool, error) {
		g := app(name)
		err := cluster.Client.Get(ctx, client.ObjectKeyFromObject(g), g)
		return meta.FindStatusCondition(g.Status.Conditions, v1alpha1.ConditionAccepted) != nil, err
	}
}

// apiServer returns the API server's host and port.
func apiServer(t *testing.T) string {
	t.Helper()
	address, err := url.Parse(cluster.Config.Host)
	if err != nil {
		t.Fatal(err)
	}
	if address.Host == "" {
		return cluster.Config.Host
	}
	return address.Host
}

func TestDeadConnectionIsNoticed(t *testing.T) {
	p := newProxy(t, apiServer(t))
	startReplica(t, "alone", kubeconfig(t, "https://"+p.listener.Addr().String()), "--leader-elect=false")
	await(t, "the manager to reconcile an app", time.Minute, appSeen(create(t, "before")))
	p.freeze()
	after := create(t, "after")
	// Requirement B2 allows 10 s. Without Holdfast's own settings the kernel gives up after a quarter of an hour.
	took := await(t, "the manager to reconcile an app again", time.Minute, appSeen(after))
	t.Logf("reconciled %s after the connections stopped answering, with %d new connections", took.Round(time.Millisecond), p.countNewConnections())
	if p.countNewConnections() == 0 {
		t.Error("the app was reconciled without a new connection")
	}
}
