// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package probes chooses the probes of an app's pods: those of its spec that can reach the application, or one that it derives from
// the pod. Package observation runs them.
package probes

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/guardedapp"
	"github.com/holdfast-dev/holdfast/internal/cluster/podroles"
	"github.com/holdfast-dev/holdfast/internal/cluster/workloads"
	"github.com/holdfast-dev/holdfast/internal/host/observation"
)

// A derived probe has the defaults of spec.health.probes: it runs this often, and fails after this many failures in a row.
const (
	derivedPeriodSeconds = 2
	derivedFailures      = 3
)

// derivedProbe is the probe that follows from a pod, for an app without probes of its own.
type derivedProbe struct {
	v1alpha1.Probe
	// source says what it follows from. It is empty if there is no probe.
	source string
}

// Of returns the probes of one pod of an app, and the description of a probe that is derived. A pod needs none of
// the app's probes whose port it does not have, as one app may have pods of several kinds.
func Of(ctx context.Context, from client.Reader, app *guardedapp.App, p *corev1.Pod) (probes []v1alpha1.Probe, derived string) {
	probes = slices.Clone(app.Spec.Health.Probes)
	if app.Workload != nil && app.Workload.Kind == workloads.KindPods {
		probes = slices.DeleteFunc(probes, func(probe v1alpha1.Probe) bool { return unknownPort(probe, p.Spec) != "" })
	}
	if len(probes) > 0 {
		return probes, ""
	}
	d := deriveProbe(p, func() []*corev1.Service {
		services, _ := podroles.ServicesOf(ctx, from, p) // the next reconcile tries again
		return services
	})
	if d.source == "" {
		return nil, "none, because the pod has no TCP port"
	}
	// Two probes must fit into the silence that confirms the loss of a host.
	longest := max(1, app.Spec.OnHostLoss.ConfirmAfterSeconds/2)
	d.Name, d.SuccessThreshold, d.FailureThreshold = "derived", 1, derivedFailures
	d.PeriodSeconds, d.TimeoutSeconds = min(derivedPeriodSeconds, longest), min(max(1, d.TimeoutSeconds), longest)
	derived = d.String()
	if question, _ := observation.QuestionOf(d.Probe, observation.Target{}); question.CheckSize() != nil {
		derived += fmt.Sprintf("; witness agents cannot run it (%v): name a shorter probe in spec.health.probes", question.CheckSize())
	}
	return []v1alpha1.Probe{d.Probe}, derived
}

// deriveProbe returns the first of: the kubelet's HTTP or gRPC probe of a container that mounts a claim, a database's probe
// by its port, and a connection. It asks for the pod's Services only if the pod itself gives no more than a connection.
func deriveProbe(p *corev1.Pod, services func() []*corev1.Service) derivedProbe {
	containers := MountingClaims(&p.Spec)
	var known []knownPort
	for _, kind := range []string{"readinessProbe", "livenessProbe", "startupProbe"} {
		for _, c := range containers {
			byKind := map[string]*corev1.Probe{"readinessProbe": c.ReadinessProbe, "livenessProbe": c.LivenessProbe, "startupProbe": c.StartupProbe}
			of := byKind[kind]
			if of == nil {
				continue
			}
			source := fmt.Sprintf("the %s of container %s", kind, c.Name)
			if probe, asks := likeKubelet(of); asks {
				return derivedProbe{probe, source}
			}
			if of.TCPSocket != nil && of.TCPSocket.Host == "" {
				known = append(known, knownPort{PortNumber(p.Spec, of.TCPSocket.Port), of.TCPSocket.Port.StrVal, source})
			}
		}
	}
	for _, c := range containers {
		for _, port := range c.Ports {
			if isTCP(port.Protocol) {
				known = append(known, knownPort{port.ContainerPort, port.Name, "a port of container " + c.Name})
			}
		}
	}
	if d := byDatabasePort(known); d.source != "" {
		return d
	}
	if len(known) == 0 { // otherwise a Service's other ports may be those of a sidecar, or of other pods
		known = servicePorts(services(), p)
	}
	if d := byDatabasePort(known); d.source != "" || len(known) == 0 {
		return d
	}
	first := known[0]
	if slices.ContainsFunc(containers, isMySQL) { // at a port of its own; it would block an address that only opens connections
		return derivedProbe{v1alpha1.Probe{MySQL: &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(first.number)}}, first.source}
	}
	// such a server logs a connection without a handshake
	secure := strings.Contains(first.name, "https") || strings.Contains(first.name, "tls")
	return derivedProbe{v1alpha1.Probe{TCPSocket: &v1alpha1.TCPProbe{Port: intstr.FromInt32(first.number), TLS: secure}}, first.source}
}

func isMySQL(c corev1.Container) bool {
	return strings.Contains(c.Name, "mysql") || strings.Contains(c.Name, "mariadb")
}

// MountingClaims returns the containers that mount a claim, or all if none does.
func MountingClaims(pod *corev1.PodSpec) (out []corev1.Container) {
	isClaim := func(name string) bool {
		return slices.ContainsFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == name && v.PersistentVolumeClaim != nil })
	}
	writes := func(m corev1.VolumeMount) bool { return isClaim(m.Name) && !m.ReadOnly }
	var readers []corev1.Container
	for _, c := range pod.Containers {
		switch {
		case len(c.VolumeDevices) > 0 || slices.ContainsFunc(c.VolumeMounts, writes):
			out = append(out, c)
		case slices.ContainsFunc(c.VolumeMounts, func(m corev1.VolumeMount) bool { return isClaim(m.Name) }):
			readers = append(readers, c)
		}
	}
	switch {
	case len(out) > 0:
		return out
	case len(readers) > 0:
		return readers
	default:
		return pod.Containers
	}
}

// likeKubelet converts a probe of the kubelet that asks the pod itself by HTTP or gRPC.
func likeKubelet(of *corev1.Probe) (p v1alpha1.Probe, asks bool) {
	p.TimeoutSeconds = of.TimeoutSeconds
	switch get := of.HTTPGet; {
	case get != nil && get.Host == "":
		p.HTTPGet = &v1alpha1.HTTPProbe{Port: get.Port, Path: "/" + strings.TrimPrefix(get.Path, "/"), Scheme: cmp.Or(string(get.Scheme), "HTTP")}
		for _, h := range get.HTTPHeaders {
			p.HTTPGet.HTTPHeaders = ptr.To(append(ptr.Deref(p.HTTPGet.HTTPHeaders, nil), v1alpha1.HTTPHeader(h)))
		}
	case of.GRPC != nil:
		p.GRPC = &v1alpha1.GRPCProbe{Port: intstr.FromInt32(of.GRPC.Port), Service: ptr.Deref(of.GRPC.Service, "")}
	}
	return p, p.HTTPGet != nil || p.GRPC != nil
}

// knownPort is a TCP port of a pod, with what tells of it.
type knownPort struct {
	number       int32
	name, source string
}

// patroniPort is that of Patroni's REST API. PostgreSQL answers also in a member that Patroni has deposed.
const patroniPort = 8008

// databases lists the usual ports, and names of ports, of the databases that have a probe.
var databases = []struct {
	port  int32
	names []string
	field func(*v1alpha1.Probe) **v1alpha1.DatabaseProbe
}{
	{5432, []string{"postgresql", "postgres"}, func(p *v1alpha1.Probe) **v1alpha1.DatabaseProbe { return &p.PostgreSQL }},
	{3306, []string{"mysql", "mariadb"}, func(p *v1alpha1.Probe) **v1alpha1.DatabaseProbe { return &p.MySQL }},
	{6379, []string{"redis", "valkey"}, func(p *v1alpha1.Probe) **v1alpha1.DatabaseProbe { return &p.Redis }},
	{27017, []string{"mongodb", "mongod"}, func(p *v1alpha1.Probe) **v1alpha1.DatabaseProbe { return &p.MongoDB }},
	{9092, []string{"kafka"}, func(p *v1alpha1.Probe) **v1alpha1.DatabaseProbe { return &p.Kafka }},
	{2379, nil, func(p *v1alpha1.Probe) **v1alpha1.DatabaseProbe { return &p.Etcd }},
}

func byDatabasePort(known []knownPort) (d derivedProbe) {
	for _, database := range databases {
		i := slices.IndexFunc(known, func(k knownPort) bool {
			return k.number == database.port || slices.Contains(database.names, strings.TrimPrefix(k.name, "tcp-"))
		})
		if i < 0 {
			continue
		}
		*database.field(&d.Probe), d.source = &v1alpha1.DatabaseProbe{Port: intstr.FromInt32(known[i].number)}, known[i].source
		if d.PostgreSQL != nil && slices.ContainsFunc(known, func(k knownPort) bool { return k.number == patroniPort }) {
			patroni := &v1alpha1.HTTPProbe{Port: intstr.FromInt32(patroniPort), Path: "/readiness", Scheme: "HTTP"}
			return derivedProbe{v1alpha1.Probe{HTTPGet: patroni}, "the ports of PostgreSQL and Patroni"}
		}
		break
	}
	return d
}

func servicePorts(services []*corev1.Service, p *corev1.Pod) (out []knownPort) {
	for _, s := range services {
		for _, port := range s.Spec.Ports {
			number := PortNumber(p.Spec, port.TargetPort)
			if port.TargetPort.StrVal == "" {
				number = cmp.Or(number, port.Port)
			}
			if number != 0 && isTCP(port.Protocol) {
				out = append(out, knownPort{number, port.Name, "a port of Service " + s.Name})
			}
		}
	}
	return out
}

func isTCP(protocol corev1.Protocol) bool { return protocol == "" || protocol == corev1.ProtocolTCP }

// String leaves out the values of headers and the query of a path, which may be secrets.
func (d derivedProbe) String() string {
	port := d.TargetPort()
	kind, _ := d.Database()
	details := ""
	switch {
	case d.HTTPGet != nil:
		path, _, _ := strings.Cut(d.HTTPGet.Path, "?")
		kind = "httpGet " + d.HTTPGet.Scheme + " " + path
		for _, h := range ptr.Deref(d.HTTPGet.HTTPHeaders, nil) {
			details += ", header " + h.Name
		}
	case d.GRPC != nil:
		kind = "grpc"
	case d.TCPSocket != nil:
		kind = "tcpSocket"
		if d.TCPSocket.TLS {
			details = " with TLS"
		}
	}
	return fmt.Sprintf("%s at port %s%s, timeout %d s, from %s", kind, port.String(), details, d.TimeoutSeconds, d.source)
}

// OnlyConnect reports whether all probes pass as soon as a connection is accepted.
func OnlyConnect(probes []v1alpha1.Probe) bool {
	return !slices.ContainsFunc(probes, func(p v1alpha1.Probe) bool { return !p.OnlyConnects() })
}
