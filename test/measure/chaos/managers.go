// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"bufio"
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/measure/campaign"
)

// metricsReader lets the ServiceAccount default/default read the managers' metrics.
const metricsReader = `
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: chaos-metrics-reader}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: holdfast-metrics-reader}
subjects: [{kind: ServiceAccount, namespace: default, name: default}]
`

// managers describes the manager's replicas at one moment.
type managers struct {
	// replicas are in the order of their names.
	replicas []replica
	leader   string
	usage    usage
}

// replica is one process of the manager.
type replica struct {
	pod, host string
	restarts  int32
}

// usage is what a process uses. heap is the number of bytes that were live at its last garbage collection.
type usage struct{ goroutines, heap int }

func (u usage) String() string {
	return fmt.Sprintf("%d goroutines, %.1f MiB of heap", u.goroutines, float64(u.heap)/(1<<20))
}

func (m managers) String() string { return fmt.Sprintf("the leader %s has %s", m.leader, m.usage) }

func (m managers) runOn(host string) bool {
	return slices.ContainsFunc(m.replicas, func(r replica) bool { return r.host == host })
}

// hostsWithout returns the names of the hosts that have no manager.
func (m managers) hostsWithout(hosts []*lab.Host) (names []string) {
	for _, h := range hosts {
		if !m.runOn(h.Name()) {
			names = append(names, h.Name())
		}
	}
	return names
}

// checkManagers fails the case if a manager has reported a data race or a refusal by the permit. Unless the case loses the leader,
// it also fails if a manager has ended or has lost the lead, because no other fault and no work touches a manager's host.
func (p *runner) checkManagers(ctx context.Context, r *row) error {
	if err := p.checkLogs(r); err != nil {
		return err
	}
	if p.o.losesLeader {
		if err := p.awaitManagers(ctx); err != nil {
			r.fail("the managers do not come back")
			return err
		}
	}
	now, err := p.readManagers(ctx)
	if err != nil {
		r.fail("the managers cannot be read")
		return err
	}
	changed := now.leader != p.managers.leader || !slices.Equal(now.replicas, p.managers.replicas)
	if changed && !p.o.losesLeader {
		r.fail("the managers were %+v under %s, and are %+v under %s", p.managers.replicas, p.managers.leader, now.replicas, now.leader)
	}
	p.managers, r.leader = now, now.usage
	return nil
}

func (p *runner) checkLogs(r *row) error {
	reports, err := readReports(p.cluster.Lab.StateDir())
	for _, report := range reports {
		if slices.Contains(p.reports, report) {
			continue
		}
		p.reports = append(p.reports, report)
		campaign.Logf("%s", report)
		if strings.HasPrefix(report, raceBegins) {
			r.fail("a manager has reported a data race")
		} else {
			r.fail("the permit has refused an action")
		}
	}
	return err
}

func (p *runner) readManagers(ctx context.Context) (m managers, err error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	var pods corev1.PodList
	if err := p.cluster.Client.List(ctx, &pods, client.InNamespace(cluster.HoldfastNamespace), client.MatchingLabels(admission.ManagerLabels())); err != nil {
		return m, err
	}
	for _, pod := range pods.Items {
		r := replica{pod: pod.Name, host: pod.Spec.NodeName}
		for _, c := range pod.Status.ContainerStatuses {
			r.restarts += c.RestartCount
		}
		m.replicas = append(m.replicas, r)
	}
	leader, err := p.cluster.Leader(ctx)
	if err != nil {
		return m, err
	}
	m.leader = leader.Name
	if m.usage, err = p.readUsage(ctx, leader); err != nil {
		return m, fmt.Errorf("metrics of %s: %w", leader.Name, err)
	}
	return m, nil
}

func (p *runner) readUsage(ctx context.Context, manager *corev1.Pod) (usage, error) {
	token, err := p.cluster.Kubectl(ctx, "create", "token", "default", "-n", "default")
	if err != nil {
		return usage{}, err
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+net.JoinHostPort(manager.Status.PodIP, "8443")+"/metrics", nil)
	if err != nil {
		return usage{}, err
	}
	request.Header.Set("Authorization", "Bearer "+strings.TrimSpace(token))
	transport := &http.Transport{DialContext: p.cluster.Lab.Dialer("client"), DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{InsecureSkipVerify: true}} //nolint:gosec // the manager signs its own certificate, and this stays inside the lab
	response, err := transport.RoundTrip(request)
	if err != nil {
		return usage{}, err
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return usage{}, fmt.Errorf("the answer is %s", response.Status)
	}
	return parseUsage(response.Body)
}

func parseUsage(metrics io.Reader) (u usage, err error) {
	wanted := map[string]*int{"go_goroutines": &u.goroutines, "go_gc_heap_live_bytes": &u.heap}
	lines := bufio.NewScanner(metrics)
	for lines.Scan() {
		name, text, _ := strings.Cut(lines.Text(), " ")
		if value, err := strconv.ParseFloat(text, 64); err == nil && wanted[name] != nil {
			*wanted[name] = int(value)
		}
	}
	if err = lines.Err(); err == nil && (u.goroutines == 0 || u.heap == 0) {
		err = fmt.Errorf("go_goroutines or go_gc_heap_live_bytes is missing: %s", u)
	}
	return u, err
}

// readReports returns the reports of the race detector and the refusals by the permit in the managers' logs.
func readReports(labDir string) (reports []string, err error) {
	logs, err := cluster.ManagerLogs(labDir)
	if err != nil {
		return nil, err
	}
	for _, text := range logs {
		for _, rest := range strings.Split(text, raceBegins)[1:] {
			report, _, _ := strings.Cut(rest, raceEnds)
			reports = append(reports, raceBegins+report)
		}
		for line := range strings.Lines(text) {
			if strings.Contains(line, evidence.PermitRefuses) {
				reports = append(reports, line)
			}
		}
	}
	return reports, nil
}

// The words around a report of the race detector.
const (
	raceBegins = "WARNING: DATA RACE"
	raceEnds   = "=================="
)
