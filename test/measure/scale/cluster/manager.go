// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// Manager is a running cmd/manager.
type Manager struct {
	*Program
	// Metrics is the address of its metrics on this machine.
	Metrics string
	// MemoryLimit is that of its container in MiB. Nothing enforces it here.
	MemoryLimit float64
}

// managerUser and managerGroups are the identity of the manager's service account.
const managerUser = "system:serviceaccount:" + admission.DefaultNamespace + ":holdfast-manager"

var managerGroups = []string{"system:serviceaccounts", "system:serviceaccounts:" + admission.DefaultNamespace}

// StartManager starts a manager with the service account, flags and variables of config/manager. It has its own ports
// for health and metrics, and the additional flags.
func (c *Cluster) StartManager(binary string, flags ...string) (*Manager, error) {
	container, err := managerContainer()
	if err != nil {
		return nil, err
	}
	kubeconfig, err := c.kubeconfig("manager", managerUser)
	if err != nil {
		return nil, err
	}
	args := slices.DeleteFunc(container.Args, func(a string) bool { return a == "--metrics-secure" }) // the test reads them without a token
	health, metrics, err := freePorts()
	if err != nil {
		return nil, err
	}
	flags = append(append(args, "--health-probe-bind-address", health, "--metrics-bind-address", metrics), flags...)
	p, err := run(c.managerLog(), binary, flags, append(environment(container), "KUBECONFIG="+kubeconfig))
	return &Manager{Program: p, Metrics: metrics, MemoryLimit: container.Resources.Limits.Memory().AsApproximateFloat64() / (1 << 20)}, err
}

// Kubeconfig writes that of an administrator, and returns its path.
func (c *Cluster) Kubeconfig() (string, error) { return c.kubeconfig("plugin", administrator) }

// managerLog is the log file of all managers.
func (c *Cluster) managerLog() string { return filepath.Join(c.dir, "manager.log") }

// LeasesLost counts how often a manager lost its lease and restarted. It shows that the machine is too busy.
func (c *Cluster) LeasesLost() (int, error) {
	text, err := os.ReadFile(c.managerLog())
	return bytes.Count(text, []byte("This process ends at once")), err
}

// checkPanics returns the first panic of a reconciler. The manager recovers from it, so nothing else would show it.
func (c *Cluster) checkPanics() error {
	text, _ := os.ReadFile(c.managerLog()) // no manager may have run
	for line := range strings.Lines(string(text)) {
		if strings.Contains(line, "Observed a panic") {
			return errors.New(line)
		}
	}
	return nil
}

// managerContainer returns the manager's container in config/manager.
func managerContainer() (*corev1.Container, error) {
	root, err := envtest.Root()
	if err != nil {
		return nil, err
	}
	objects, err := envtest.Objects(filepath.Join(root, "config", "manager"))
	if err != nil {
		return nil, err
	}
	for _, o := range objects {
		if o.GetKind() == "Deployment" {
			d := &appsv1.Deployment{}
			err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, d)
			return &d.Spec.Template.Spec.Containers[0], err
		}
	}
	return nil, errors.New("config/manager has no Deployment")
}

// environment returns the container's variables, as its kubelet would set them on a host that is not lost.
func environment(container *corev1.Container) (set []string) {
	fields := map[string]string{"metadata.name": "holdfast-manager-0", "metadata.namespace": admission.DefaultNamespace, "spec.nodeName": HostName(1)}
	for _, v := range container.Env {
		value := v.Value
		if from := v.ValueFrom; from != nil && from.FieldRef != nil {
			value = fields[from.FieldRef.FieldPath]
		} else if from != nil && from.ResourceFieldRef != nil && from.ResourceFieldRef.Resource == "limits.memory" {
			value = strconv.FormatInt(container.Resources.Limits.Memory().Value(), 10)
		}
		set = append(set, v.Name+"="+value)
	}
	return set
}

// freePorts returns two addresses that no program listens on.
func freePorts() (first, second string, err error) {
	a, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", "", err
	}
	defer a.Close()
	b, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return "", "", err
	}
	defer b.Close()
	return a.Addr().String(), b.Addr().String(), nil
}
