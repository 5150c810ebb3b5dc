// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"sync"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

// ClientSpec describes the client of a Connection.
type ClientSpec struct {
	// Host is the name of the host.
	Host string
	// InPod runs the client in its own pod on the host, instead of on the host's network.
	InPod bool
	// Writes makes the client send a request every 100 ms. Otherwise it only reads.
	Writes bool
	// SecondFamily makes the client use the second address of a Service with dual stack.
	SecondFamily bool
}

// String returns the client's name in the table of results.
func (s ClientSpec) String() string {
	where, what := "host", "reads"
	if s.InPod {
		where = "pod"
	}
	if s.Writes {
		what = "writes"
	}
	if s.SecondFamily {
		what += " in the second family"
	}
	return fmt.Sprintf("%s on %s, %s", where, s.Host, what)
}

// ClientSpecs returns all kinds of clients on a host.
func ClientSpecs(host string) []ClientSpec {
	return []ClientSpec{{Host: host, InPod: true}, {Host: host, InPod: true, Writes: true}, {Host: host}, {Host: host, Writes: true}}
}

// ReachableClients returns the clients on a host that can reach the ledger. On a hardened site these are only the ones
// in pods.
func (s *Cluster) ReachableClients(host string) []ClientSpec {
	all := ClientSpecs(host)
	if s.Lab.DualStack() {
		for _, seat := range ClientSpecs(host) {
			seat.SecondFamily = true
			all = append(all, seat)
		}
	}
	return slices.DeleteFunc(all, func(seat ClientSpec) bool { return !seat.InPod && !s.CanProbeApps() })
}

// requestInterval is the time between two requests of a client that writes.
const requestInterval = 100 * time.Millisecond

// Connection is a client's lasting connection to the ledger through its Service. It has no keep-alives and no timeouts:
// when the ledger's host is lost, only the network can end it.
type Connection struct {
	ClientSpec
	// ServerHost is the host of the member that answers.
	ServerHost string
	conn       net.Conn
	tasks      sync.WaitGroup
	once       sync.Once
	ended      chan struct{}
	at         mono.Stamp
	err        error
}

// Connect opens a connection to the app's Service and returns once the ledger has answered on it. The caller closes it.
func (a *App) Connect(ctx context.Context, seat ClientSpec) (*Connection, error) {
	path, err := a.pathOf(ctx, seat)
	if err != nil {
		return nil, err
	}
	c := &Connection{ClientSpec: seat, ended: make(chan struct{})}
	if c.conn, err = path.host.Dial(ctx, path.netNS, path.service); err != nil {
		return nil, fmt.Errorf("a client in a %s: %w", seat, err)
	}
	if err := c.firstRequest(ctx); err != nil {
		return nil, errors.Join(fmt.Errorf("a client in a %s: %w", seat, err), c.conn.Close())
	}
	c.tasks.Go(c.read)
	if seat.Writes {
		c.tasks.Go(c.write)
	}
	return c, nil
}

// firstRequest sends one request and reads the answer, so that the ledger has accepted the connection.
func (c *Connection) firstRequest(ctx context.Context) error {
	if until, limited := ctx.Deadline(); limited {
		if err := c.conn.SetDeadline(until); err != nil {
			return err
		}
	}
	if err := c.sendRequest(); err != nil {
		return err
	}
	answer, err := http.ReadResponse(bufio.NewReader(c.conn), nil)
	if err != nil {
		return err
	}
	var told struct {
		Host string `json:"host"`
	}
	if err := json.NewDecoder(answer.Body).Decode(&told); err != nil {
		return fmt.Errorf("reading the ledger's status: %w", err)
	}
	c.ServerHost = told.Host
	if _, err := io.Copy(io.Discard, answer.Body); err != nil {
		return err
	}
	return errors.Join(answer.Body.Close(), c.conn.SetDeadline(time.Time{}))
}

func (c *Connection) sendRequest() error {
	_, err := io.WriteString(c.conn, "GET /status HTTP/1.1\r\nHost: ledger\r\n\r\n")
	return err
}

func (c *Connection) read() {
	_, err := io.Copy(io.Discard, c.conn)
	if err == nil {
		err = io.EOF
	}
	c.end(err)
}

func (c *Connection) write() {
	tick := time.NewTicker(requestInterval)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-c.ended:
			return
		}
		if err := c.sendRequest(); err != nil {
			c.end(err)
			return
		}
	}
}

func (c *Connection) end(err error) {
	c.once.Do(func() {
		c.at, c.err = mono.Now(), err
		close(c.ended)
	})
}

// Ended is closed when the connection has ended.
func (c *Connection) Ended() <-chan struct{} { return c.ended }

// IsOpen reports whether the connection is still open.
func (c *Connection) IsOpen() bool {
	select {
	case <-c.ended:
		return false
	default:
		return true
	}
}

// AwaitEnd waits until the connection has ended, and returns when and how the client noticed it: syscall.ECONNRESET
// after a reset, syscall.ECONNABORTED after the host's agent ended a socket of the host's network, io.EOF after the
// ledger closed it, net.ErrClosed after Close.
func (c *Connection) AwaitEnd(ctx context.Context) (at mono.Stamp, how, err error) {
	select {
	case <-c.ended:
		return c.at, c.err, nil
	case <-ctx.Done():
		return mono.Stamp{}, nil, fmt.Errorf("the connection of the client in a %s has not ended: %w", c.ClientSpec, ctx.Err())
	}
}

// Close ends the connection.
func (c *Connection) Close() error {
	err := c.conn.Close()
	c.tasks.Wait()
	return err
}

// clientPath says from where a client connects, and to which address and port.
type clientPath struct {
	host           *lab.Host
	netNS, service string
}

func (a *App) pathOf(ctx context.Context, seat ClientSpec) (path clientPath, err error) {
	var service corev1.Service
	if err := a.cluster.Client.Get(ctx, types.NamespacedName{Namespace: Namespace, Name: a.Name + "-front"}, &service); err != nil {
		return path, err
	}
	address := service.Spec.ClusterIP
	if seat.SecondFamily {
		address = service.Spec.ClusterIPs[1]
	}
	if path.host, err = a.cluster.Lab.Host(seat.Host); err != nil {
		return path, err
	}
	path.netNS, path.service = path.host.NetNS(), net.JoinHostPort(address, "8080")
	if seat.InPod {
		path.netNS, err = a.cluster.podNetNS(ctx, seat.Host)
	}
	return path, err
}

// podNetNS returns the network namespace of an idle pod on the host, which stays until the lab is removed.
func (s *Cluster) podNetNS(ctx context.Context, host string) (string, error) {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	grace := int64(0)
	pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: Namespace, Name: "bystander-" + host}, Spec: corev1.PodSpec{
		NodeName: host, TerminationGracePeriodSeconds: &grace, Tolerations: []corev1.Toleration{{Operator: corev1.TolerationOpExists}},
		Containers: []corev1.Container{{Name: "pause", Image: "holdfast.dev/lab/pause:dev", ImagePullPolicy: corev1.PullNever}},
	}}
	if err := s.Client.Create(ctx, pod); err != nil && !apierrors.IsAlreadyExists(err) {
		return "", err
	}
	var path string
	_, err := awaitObject(ctx, s, &corev1.PodList{}, "a pod for clients on "+host, func(p *corev1.Pod) bool {
		if p.Name != pod.Name || p.Status.Phase != corev1.PodRunning { // it is not ready while its host lacks the API server
			return false
		}
		id, err := s.ProcessOf(p, "pause")
		path = fmt.Sprintf("/proc/%d/ns/net", id.PID)
		return err == nil
	})
	return path, err
}
