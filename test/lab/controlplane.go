// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

// certificates are the certificates of the control plane.
type certificates struct {
	CA, APIServer, KubeletClient, ServiceAccounts pki.Pair
}

// etcdURL is only reachable from the namespace of its member.
const etcdURL = "http://127.0.0.1:2379"

// etcdArgs returns the command of a member. peers has the address of each, by its name.
func etcdArgs(name, dir string, peers map[string]string) []string {
	peerURL := func(name string) string { return "http://" + peers[name] + ":2380" }
	var cluster []string
	for _, peer := range slices.Sorted(maps.Keys(peers)) {
		cluster = append(cluster, peer+"="+peerURL(peer))
	}
	return []string{
		"etcd", "--name=" + name, "--data-dir=" + dir,
		"--listen-client-urls=" + etcdURL, "--advertise-client-urls=" + etcdURL,
		"--listen-peer-urls=" + peerURL(name), "--initial-advertise-peer-urls=" + peerURL(name),
		"--initial-cluster=" + strings.Join(cluster, ","),
		// The lab never outlives the machine's kernel, so data in the page cache is safe.
		"--unsafe-no-fsync",
	}
}

func (l *Lab) apiServerArgs(n int, address string) []string {
	args := []string{
		"kube-apiserver",
		"--etcd-servers=" + etcdURL,
		"--bind-address=" + address, "--advertise-address=" + address, "--secure-port=" + strconv.Itoa(apiPort),
		"--tls-cert-file=" + l.state.Certificates.APIServer.Cert, "--tls-private-key-file=" + l.state.Certificates.APIServer.Key,
		"--client-ca-file=" + l.state.Certificates.CA.Cert,
		"--kubelet-certificate-authority=" + l.state.Certificates.CA.Cert,
		"--kubelet-client-certificate=" + l.state.Certificates.KubeletClient.Cert, "--kubelet-client-key=" + l.state.Certificates.KubeletClient.Key,
		"--kubelet-preferred-address-types=InternalIP",
		"--service-cluster-ip-range=" + strings.Join(l.families(serviceRange6, serviceRange), ","),
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-key-file=" + l.state.Certificates.ServiceAccounts.Cert,
		"--service-account-signing-key-file=" + l.state.Certificates.ServiceAccounts.Key,
		"--authorization-mode=Node,RBAC",
		"--enable-admission-plugins=NodeRestriction",
		// The control plane has no kube-proxy, so webhooks are called at their pods' addresses.
		"--enable-aggregator-routing=true",
		"--allow-privileged=true",
		"--audit-policy-file=" + l.path("audit", "policy.yaml"),
		"--audit-log-path=" + l.path("audit", fmt.Sprintf("kube-apiserver-%d.log", n)),
		"--audit-log-maxsize=32", // MB; the latest requests are in the latest file
		"--profiling=false",
	}
	if l.state.Timings == FastTimings {
		args = append(args, "--default-not-ready-toleration-seconds=20", "--default-unreachable-toleration-seconds=20")
	}
	return args
}

func (l *Lab) controllerManagerArgs() []string {
	kubeconfig := l.path("pki", "kube-controller-manager.kubeconfig")
	args := []string{
		"kube-controller-manager",
		"--kubeconfig=" + kubeconfig, "--authentication-kubeconfig=" + kubeconfig, "--authorization-kubeconfig=" + kubeconfig,
		"--use-service-account-credentials=true",
		"--service-account-private-key-file=" + l.state.Certificates.ServiceAccounts.Key,
		"--root-ca-file=" + l.state.Certificates.CA.Cert,
		"--cluster-signing-cert-file=" + l.state.Certificates.CA.Cert, "--cluster-signing-key-file=" + l.state.Certificates.CA.Key,
		"--leader-elect=" + strconv.FormatBool(l.compact()),
		"--bind-address=127.0.0.1",
		"--profiling=false",
		"--flex-volume-plugin-dir=" + l.path("volume-plugins"), // it would create the default one on the machine
	}
	if l.state.Timings == FastTimings {
		args = append(args, "--node-monitor-grace-period=12s", "--node-monitor-period=1s")
	}
	return args
}

func (l *Lab) schedulerArgs() []string {
	kubeconfig := l.path("pki", "kube-scheduler.kubeconfig")
	return []string{
		"kube-scheduler",
		"--kubeconfig=" + kubeconfig, "--authentication-kubeconfig=" + kubeconfig, "--authorization-kubeconfig=" + kubeconfig,
		"--leader-elect=" + strconv.FormatBool(l.compact()),
		"--bind-address=127.0.0.1",
		"--profiling=false",
	}
}

// auditPolicy records the requests that tests check with their content, and the others without. Requests with secrets
// never have their content recorded.
const auditPolicy = `apiVersion: audit.k8s.io/v1
kind: Policy
omitStages: [RequestReceived]
rules:
- level: Metadata
  resources:
  - resources: [secrets, configmaps, serviceaccounts/token]
  - group: authentication.k8s.io
  - group: certificates.k8s.io
- level: None
  verbs: [get, list, watch]
  nonResourceURLs: ["/healthz*", "/livez*", "/readyz*", "/openapi*", "/api*", "/version"]
- level: Metadata
  verbs: [get, list, watch]
- level: Metadata
  resources:
  - group: coordination.k8s.io
  - resources: [events]
  - group: events.k8s.io
- level: RequestResponse
  resources:
  - resources: [pods, pods/status, pods/eviction, pods/binding, pods/ephemeralcontainers, nodes, nodes/status, endpoints, services, persistentvolumes, persistentvolumes/status, persistentvolumeclaims, persistentvolumeclaims/status]
  - group: storage.k8s.io
  - group: discovery.k8s.io
  - group: apps
  - group: policy
  - group: admissionregistration.k8s.io
  - group: guard.holdfast.dev
  - group: csiaddons.openshift.io
- level: Metadata
`

// listenLoopback opens a port of the machine for each API server.
func listenLoopback() (*net.TCPListener, int, error) {
	listener, err := net.ListenTCP("tcp4", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		return nil, 0, err
	}
	return listener, listener.Addr().(*net.TCPAddr).Port, nil //nolint:forcetypeassert // of a TCP listener
}

// apiURL returns the URL of API server n inside the lab's namespaces.
func (l *Lab) apiURL(n int) string {
	return "https://" + net.JoinHostPort(l.apiListens(n), strconv.Itoa(apiPort))
}

// apiCertificate has all names and addresses of an API server.
func apiCertificate() pki.Subject {
	s := pki.Subject{
		File: "kube-apiserver", User: "kube-apiserver",
		DNS: []string{"localhost", "kubernetes", "kubernetes.default", "kubernetes.default.svc", "kubernetes.default.svc.cluster.local"},
		IPs: []string{"127.0.0.1", kubernetesIP, kubernetesIP6},
	}
	for n := 1; n <= maxAPIServers; n++ {
		s.IPs = append(s.IPs, apiAddress(n), apiAddress6(n))
	}
	for n := 1; n <= members; n++ {
		s.IPs = append(s.IPs, hostAddress(n))
	}
	return s
}
