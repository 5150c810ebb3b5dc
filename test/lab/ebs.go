// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"

	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

// EBSClass has enforcing volumes of the array, which the real controller of the EBS CSI driver attaches. A test has to
// play EC2 for that controller, and to start it with [Lab.StartEBS].
const EBSClass = "ebs"

// ebsNS is the network namespace of the controller. It has only loopback, so the controller can reach nothing but the test.
const ebsNS = "ebs"

// EC2 is the test's API of EC2.
type EC2 struct {
	// Port is that of a listener from [Lab.ListenForEBS], which serves plain HTTP.
	Port                                 int
	Region, AccessKeyID, SecretAccessKey string
}

// EC2InstanceID returns the ID by which the host's node plugin of the class ebs names it.
func (h *Host) EC2InstanceID() string { return fmt.Sprintf("i-%017d", h.entry.Number) }

func (l *Lab) makeEBSNetwork() error {
	if err := l.makeNamespace(ebsNS); err != nil {
		return err
	}
	handle, closeHandle, err := openHandle(l.NetNS(ebsNS))
	if err != nil {
		return err
	}
	defer closeHandle()
	loopback, err := handle.LinkByName("lo")
	if err != nil {
		return err
	}
	return handle.LinkSetUp(loopback)
}

// ListenForEBS listens where the controller of the class ebs can connect.
func (l *Lab) ListenForEBS() (net.Listener, error) {
	if err := l.checkClass(EBSClass); err != nil {
		return nil, err
	}
	return netns.Listen(l.NetNS(ebsNS), "tcp", "127.0.0.1:0")
}

// StartEBS starts the controller of the class ebs and its attacher, with the batching and the times of the driver's chart.
// It first kills those that run, as a restart of their pod would.
//
// With a region and a key in its environment, the controller asks no metadata service. Without a kubeconfig it has no client
// for Kubernetes, and its tracing and metrics are off. It calls STS and SageMaker only for nodes of HyperPod, and
// AWS_ENDPOINT_URL would send those calls to the test too.
func (l *Lab) StartEBS(ctx context.Context, api EC2) error {
	const controller = "csi-controller-" + EBSClass
	for _, name := range []string{attacherProcesses[EBSClass], controller} {
		id, err := l.Process(name)
		if err != nil {
			continue // it has never run
		}
		if err := id.Kill(ctx); err != nil {
			return err
		}
	}
	endpoint := fmt.Sprint("http://127.0.0.1:", api.Port)
	args := []string{
		"env", "--ignore-environment",
		"AWS_EC2_METADATA_DISABLED=true", "AWS_CONFIG_FILE=/dev/null", "AWS_SHARED_CREDENTIALS_FILE=/dev/null",
		"AWS_ENDPOINT_URL=" + endpoint, "AWS_EC2_ENDPOINT=" + endpoint, "AWS_SAGEMAKER_ENDPOINT=" + endpoint,
		"AWS_REGION=" + api.Region, "AWS_ACCESS_KEY_ID=" + api.AccessKeyID, "AWS_SECRET_ACCESS_KEY=" + api.SecretAccessKey,
		l.program(components.EBSSpec().Name), "controller", "--endpoint=unix://" + l.path("array", EBSClass+".sock"), "--batching", "--v=2",
	}
	if _, err := l.Spawn(ctx, Process{Name: controller, NetNS: l.NetNS(ebsNS), Cgroup: l.cgroupName("control"), Args: args}); err != nil {
		return err
	}
	return l.startAttacher(ctx, EBSClass, "--timeout=6m", "--retry-interval-max=5m")
}

// Attach lets the host use a volume of the array, as a driver's controller does.
func (h *Host) Attach(ctx context.Context, volume string) error {
	return h.lab.arrayRequest(ctx, http.MethodPost, "/volumes/"+url.PathEscape(volume)+"/attach", map[string]string{"host": h.Name()})
}

// Detach undoes Attach. The array then refuses the host.
func (h *Host) Detach(ctx context.Context, volume string) error {
	return h.lab.arrayRequest(ctx, http.MethodPost, "/volumes/"+url.PathEscape(volume)+"/detach", map[string]string{"host": h.Name()})
}
