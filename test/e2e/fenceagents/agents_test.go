// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package fenceagents

import (
	"context"
	_ "embed"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

//go:embed testdata/imports.py
var imports string

// TestListedAgentsStart takes the names from the manual, which a test of package agents compares with the table of trust.
func TestListedAgentsStart(t *testing.T) {
	manual, err := os.ReadFile(checkout + "/docs/reference/drivers.md")
	must(t, err)
	names := slices.Compact(slices.Sorted(slices.Values(regexp.MustCompile(`fence_\w+`).FindAllString(string(manual), -1))))
	names = slices.DeleteFunc(names, func(name string) bool { return agents.Check(name, false) != nil })
	if len(names) == 0 {
		t.Fatal("the manual lists no agent")
	}
	p := startPod(t, emptyNetwork(t))
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			must(t, run(p.command(limited(t), "python3", "-c", imports, "/usr/sbin/"+name)))
			must(t, run(p.command(limited(t), "cmp", "/usr/sbin/"+name, "/usr/sbin/"+agents.Program(name))))
			// With an unknown parameter, the agent is started only to describe itself.
			_, err := p.socket.Run(limited(t), agents.Call{Agent: name, Action: agents.ActionStatus, Parameters: options{"unknown": "1"}})
			if !errors.Is(err, fencing.ErrInvalidTarget) || !strings.Contains(err.Error(), "power_timeout") {
				t.Errorf("error %v, want one with the agent's parameters", err)
			}
		})
	}
}

const (
	devicePort = 8443
	deviceURL  = "https://127.0.0.1:8443"
)

// answers play Redfish, Proxmox, vSphere, OpenStack and KubeVirt, each with a machine 100 that runs. Proxmox also has a
// hibernated one.
var answers = map[string]string{
	"/redfish/v1/Systems/1": `{"PowerState": "On"}`,

	"/api2/json/access/ticket":                     `{"data": {"ticket": "t", "CSRFPreventionToken": "c"}}`,
	"/api2/json/nodes":                             `{"data": [{"node": "pve"}]}`,
	"/api2/json/nodes/pve/qemu":                    `{"data": []}`,
	"/api2/json/nodes/pve/qemu/100/status/current": `{"data": {"status": "running"}}`,
	"/api2/json/nodes/pve/qemu/101/status/current": `{"data": {"status": "stopped", "lock": "suspended"}}`,

	"/rest/com/vmware/cis/session": `{"value": "s"}`,
	"/rest/vcenter/vm":             `{"value": [{"vm": "vm-1", "power_state": "POWERED_ON"}]}`,

	"/v3": `{"version": {"id": "v3.14", "status": "stable", "links": [{"rel": "self", "href": "` + deviceURL + `/v3"}]}}`,
	"/v3/auth/tokens": `{"token": {"expires_at": "2999-01-01T00:00:00Z",
		"catalog": [{"type": "compute", "endpoints": [{"interface": "public", "url": "` + deviceURL + `/v2.1"}]}]}}`,
	"/v2.1":             `{"version": {"id": "v2.1"}}`,
	"/v2.1/servers/100": `{"server": {"id": "100", "status": "ACTIVE"}}`,

	"/version": `{}`,
	"/apis": `{"kind": "APIGroupList", "groups": [{"name": "kubevirt.io", "preferredVersion": {"groupVersion": "kubevirt.io/v1", "version": "v1"},
		"versions": [{"groupVersion": "kubevirt.io/v1", "version": "v1"}]}]}`,
	"/apis/kubevirt.io/v1": `{"kind": "APIResourceList", "resources": [{"name": "virtualmachineinstances", "kind": "VirtualMachineInstance", "namespaced": true}]}`,
	"/apis/kubevirt.io/v1/namespaces/vms/virtualmachineinstances/100":           `{"kind": "VirtualMachineInstance", "status": {"phase": "Running"}}`,
	"/apis/subresources.kubevirt.io/v1/namespaces/vms/virtualmachines/100/stop": `{"kind": "Status"}`,
}

func (p *pod) playDevices() {
	p.serveTLS(fmt.Sprint("127.0.0.1:", devicePort), func(w http.ResponseWriter, r *http.Request) {
		answer, known := answers[strings.TrimSuffix(r.URL.Path, "/")]
		if user, password, given := r.BasicAuth(); !known || given && (user != login["username"] || password != login["password"]) {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.Header().Set("X-Subject-Token", "t")
		_, _ = io.WriteString(w, answer)
	})
}

var login = options{"username": "fencer", "password": "two words"}

// webDevices returns the played devices whose agents use the system's authorities and proxy.
func (p *pod) webDevices(address string) []fencing.Target {
	return []fencing.Target{
		p.target(address, devicePort, options{"agent": "fence_redfish", "systems_uri": "/redfish/v1/Systems/1"}, login),
		p.target(address, devicePort, options{"agent": "fence_pve", "plug": "100", "pve_node_auto": "1"}, login),
		p.target(address, devicePort, options{"agent": "fence_vmware_rest", "plug": "100", "ssl": "1"}, login),
		p.target("", 0, options{"agent": "fence_openstack", "plug": "100", "auth_url": fmt.Sprintf("https://%s:%d/v3", address, devicePort)}, login),
	}
}

func TestPrivateAuthority(t *testing.T) {
	p := startPod(t, emptyNetwork(t))
	p.playDevices()
	for _, device := range p.webDevices("127.0.0.1") {
		if _, err := p.Observe(limited(t), device); err == nil || !regexp.MustCompile(`(?i)certificate|ssl`).MatchString(err.Error()) {
			t.Errorf("%s without the authority: error %v, want one about the certificate", device.Options["agent"], err)
		}
	}
	p.write(authoritiesDir+"/broken.crt", "-----BEGIN CERTIFICATE-----\nAAAA\n-----END CERTIFICATE-----\n")
	p.write(authoritiesDir+"/ours.crt", savedByWindows(p.authority))
	for _, device := range p.webDevices("127.0.0.1") {
		p.expectPower(t, device, fencing.PowerOn)
	}
}

func TestProxy(t *testing.T) {
	p := startPod(t, emptyNetwork(t), "HTTPS_PROXY=http://127.0.0.1:3128")
	p.write(authoritiesDir+"/ours.crt", p.authority)
	p.playDevices()
	serve(t, listen(t, p.network, "127.0.0.1:3128"), func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Port() != fmt.Sprint(devicePort) {
			t.Errorf("the proxy was asked for %s", r.Host)
			return
		}
		device, err := netns.Dialer(p.network)(r.Context(), "tcp", fmt.Sprint("127.0.0.1:", devicePort))
		if err != nil {
			t.Error(err)
			return
		}
		defer device.Close()
		agent, _, _ := http.NewResponseController(w).Hijack() // HTTP/1 always can
		defer agent.Close()
		_, _ = io.WriteString(agent, "HTTP/1.1 200 OK\r\n\r\n")
		go func() { _, _ = io.Copy(agent, device) }()
		_, _ = io.Copy(device, agent)
	})
	for _, device := range p.webDevices(onlyByProxy) {
		p.expectPower(t, device, fencing.PowerOn)
	}
}

func TestHibernatedMachineIsNoProof(t *testing.T) {
	p := startPod(t, emptyNetwork(t))
	p.write(authoritiesDir+"/ours.crt", p.authority)
	p.playDevices()
	hibernated := p.target("127.0.0.1", devicePort, options{"agent": "fence_pve", "plug": "101", "pve_node_auto": "1"}, login)
	if r, err := p.Isolate(limited(t), hibernated, permit); !errors.Is(err, fencing.ErrUnsupported) || !strings.Contains(err.Error(), "hibernated") {
		t.Errorf("receipt %+v (%v), want an error that names hibernation", r, err)
	}
}

// TestKubeVirt has a guest that hangs, and so uses all of its grace period.
func TestKubeVirt(t *testing.T) {
	p := startPod(t, emptyNetwork(t))
	p.playDevices()
	kubeconfig := fmt.Sprintf(`current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {server: %q, certificate-authority-data: %s}}]
users: [{name: u, user: {token: t}}]
`, deviceURL, base64.StdEncoding.EncodeToString([]byte(p.authority)))
	machine := p.target("", 0, options{"agent": "fence_kubevirt", "plug": "100", "namespace": "vms"}, options{"kubeconfig": kubeconfig})
	if r, err := p.Isolate(limited(t), machine, permit); err != nil || r.Before != fencing.PowerOn || r.After.Power != fencing.PowerOn {
		t.Errorf("receipt %+v (%v), want a command that was taken and has no effect yet", r, err)
	}
}

// TestAWS stops an instance with the identity of the pod, as IAM roles for service accounts give it.
func TestAWS(t *testing.T) {
	p := startPod(t, emptyNetwork(t), "HTTP_PROXY=http://127.0.0.1:3128", "HTTPS_PROXY=http://127.0.0.1:3128", "NO_PROXY=127.0.0.1",
		"AWS_ROLE_ARN=arn:aws:iam::111122223333:role/holdfast", "AWS_WEB_IDENTITY_TOKEN_FILE="+accountDir+"/aws")
	// A file sets the endpoints, so that the agent stays on loopback even if it loses its variables.
	must(t, os.Mkdir(p.mounts["/tmp"]+"/.aws", 0o755))
	must(t, os.WriteFile(p.mounts["/tmp"]+"/.aws/config", fmt.Appendf(nil, "[default]\nendpoint_url = %s\nec2_metadata_service_endpoint = %[1]s\n", deviceURL), 0o644))
	p.write(accountDir+"/aws", "token-of-the-pod")
	p.write(authoritiesDir+"/ours.crt", p.authority)
	serve(t, listen(t, p.network, "127.0.0.1:3128"), func(_ http.ResponseWriter, r *http.Request) { t.Errorf("the agent asked for %s", r.URL) })
	var state atomic.Value
	var mayStop atomic.Bool
	state.Store("running")
	p.serveTLS(fmt.Sprint("127.0.0.1:", devicePort), func(w http.ResponseWriter, r *http.Request) {
		signed := strings.Contains(r.Header.Get("Authorization"), "Credential=key-of-the-role/")
		switch action := r.FormValue("Action"); {
		case action == "AssumeRoleWithWebIdentity" && r.FormValue("WebIdentityToken") == "token-of-the-pod":
			fmt.Fprint(w, `<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>key-of-the-role</AccessKeyId><SecretAccessKey>s</SecretAccessKey>
				<SessionToken>t</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration></Credentials></AssumeRoleWithWebIdentityResult></R>`)
		case action == "DescribeInstances" && signed:
			fmt.Fprintf(w, `<R><reservationSet><item><instancesSet><item><instanceId>i-1</instanceId><instanceState><name>%s</name></instanceState>
				</item></instancesSet></item></reservationSet></R>`, state.Load())
		case action == "StopInstances" && signed && mayStop.Load():
			state.Store("stopping")
			fmt.Fprint(w, `<R/>`)
		default:
			http.Error(w, `<R><Errors><Error><Code>UnauthorizedOperation</Code></Error></Errors></R>`, http.StatusForbidden)
		}
	})
	instance := p.target("", 0, options{"agent": "fence_aws", "plug": "i-1", "region": "eu-central-1"}, nil)
	if r, err := p.Isolate(limited(t), instance, permit); !errors.Is(err, fencing.ErrUnclear) {
		t.Errorf("a refused command: receipt %+v (%v)", r, err)
	}
	mayStop.Store(true)
	if r, err := p.Isolate(limited(t), instance, permit); err != nil || r.Before != fencing.PowerOn || r.After.Power == fencing.PowerOff || state.Load() != "stopping" {
		t.Errorf("receipt %+v (%v) with an instance that is %s, want a command that was taken and has no effect yet", r, err, state.Load())
	}
	state.Store("stopped")
	p.expectPower(t, instance, fencing.PowerOff)
}

// TestHelperProgramsStart waits for the first words of snmpwalk and ssh. Nothing answers them.
func TestHelperProgramsStart(t *testing.T) {
	p := startPod(t, emptyNetwork(t))
	expect := func(target fencing.Target, want string, accept func() (net.Conn, error)) {
		var calls sync.WaitGroup
		defer calls.Wait()
		ctx, cancel := context.WithCancel(limited(t))
		defer cancel()
		calls.Go(func() { _, _ = p.Observe(ctx, target) })
		connection, err := accept()
		must(t, err)
		defer connection.Close()
		must(t, connection.SetDeadline(time.Now().Add(time.Minute)))
		words := make([]byte, 1500)
		if n, err := connection.Read(words); !strings.Contains(string(words[:n]), want) {
			t.Errorf("%s sent %q (%v), want %q", target.Options["agent"], words[:n], err, want)
		}
	}
	var outlet *net.UDPConn
	must(t, netns.Do(p.network, func() (err error) {
		outlet, err = net.ListenUDP("udp", &net.UDPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 161})
		return err
	}))
	expect(p.target("127.0.0.1", 0, options{"agent": "fence_apc_snmp", "plug": "4"}, options{"community": "outlets"}), "outlets", func() (net.Conn, error) { return outlet, nil })
	ilo := listen(t, p.network, "127.0.0.1:22").(*net.TCPListener)
	must(t, ilo.SetDeadline(time.Now().Add(time.Minute)))
	expect(p.target("127.0.0.1", 0, options{"agent": "fence_ilo_ssh", "ssh": "1"}, login), "SSH-2.0", ilo.Accept)
}
