// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package medik8s runs two operators of medik8s for the cluster of a lab: node-healthcheck-operator (NHC), which
// notices unhealthy hosts, and fence-agents-remediation (FAR), which fences them. They run outside the cluster, so that
// they are never on the host that is lost.
package medik8s

import (
	"context"
	_ "embed"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"text/template"
	"time"

	"k8s.io/client-go/tools/clientcmd"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/pki"
)

// Checkouts are the directories of both operators' sources, in which their own build has left its program.
type Checkouts struct{ NHC, FAR string }

// operator is one of the two.
type operator struct {
	name, flag, dir string
	// program and definition are files in dir: the result of its build, and one of its CustomResourceDefinitions.
	program, definition string
	// netNS is the lab's network namespace in which it runs. Both listen on the same port.
	netNS string
}

func (c Checkouts) operators() []operator {
	return []operator{
		{"node-healthcheck-operator", "-nhc", c.NHC, "bin/manager", "config/crd/bases/remediation.medik8s.io_nodehealthchecks.yaml", "control"},
		{"fence-agents-remediation", "-far", c.FAR, "manager", "config/crd/bases/fence-agents-remediation.medik8s.io_fenceagentsremediations.yaml", "client"},
	}
}

// Check returns an error for a directory that is not the built checkout of its operator.
func (c Checkouts) Check() error {
	for _, o := range c.operators() {
		for _, file := range []string{o.definition, o.program} {
			if _, err := os.Stat(filepath.Join(o.dir, file)); err != nil {
				return fmt.Errorf("%s %q has to be a checkout of medik8s/%s that was built: %w", o.flag, o.dir, o.name, err)
			}
		}
	}
	return nil
}

// Operators are the running operators.
type Operators struct {
	cluster *cluster.Cluster
	// Versions are their names and versions, as they report them.
	Versions []string
}

//go:embed objects.yaml.tmpl
var objects string

// startTimeout bounds the start of an operator.
const startTimeout = time.Minute

// Start installs the operators' objects and starts their programs, which end with the lab. They do nothing before Watch.
func Start(ctx context.Context, s *cluster.Cluster, c Checkouts) (*Operators, error) {
	dir := filepath.Join(s.Lab.StateDir(), "medik8s")
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	kubeconfig := filepath.Join(dir, "kubeconfig")
	if err := writeKubeconfig(s.Lab, kubeconfig); err != nil {
		return nil, err
	}
	for _, o := range c.operators() {
		if _, err := s.Kubectl(ctx, "apply", "--server-side", "-f", filepath.Dir(filepath.Join(o.dir, o.definition))); err != nil {
			return nil, err
		}
	}
	text, err := render(s.Lab.Hosts())
	if err != nil {
		return nil, err
	}
	if err := apply(ctx, s, filepath.Join(dir, "objects.yaml"), text); err != nil {
		return nil, err
	}
	running := &Operators{cluster: s}
	for _, o := range c.operators() {
		version, err := o.start(ctx, s.Lab, filepath.Join(dir, o.name), kubeconfig)
		if err != nil {
			return nil, fmt.Errorf("start %s: %w", o.name, err)
		}
		running.Versions = append(running.Versions, o.name+" "+version)
	}
	return running, nil
}

// writeKubeconfig writes the administrator's kubeconfig with the API server's address inside the lab.
func writeKubeconfig(l *lab.Lab, path string) error {
	config, err := clientcmd.LoadFromFile(l.Kubeconfig())
	if err != nil {
		return err
	}
	for _, c := range config.Clusters {
		c.Server = "https://10.90.0.2:6443"
	}
	return clientcmd.WriteToFile(*config, path)
}

// host has what the template needs of a lab.Host.
type host interface {
	Name() string
	BMCAddress() string
}

func render[H host](hosts []H) (string, error) {
	actions := func() []string { return []string{Documented.Action, Fastest.Action} }
	t, err := template.New("objects").Funcs(template.FuncMap{"actions": actions}).Parse(objects)
	if err != nil {
		return "", err
	}
	var out strings.Builder
	err = t.Execute(&out, hosts)
	return out.String(), err
}

func apply(ctx context.Context, s *cluster.Cluster, path, text string) error {
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		return err
	}
	_, err := s.Kubectl(ctx, "apply", "-f", path)
	return err
}

// start replaces an earlier process of the operator, and returns the version that the new one logs.
func (o operator) start(ctx context.Context, l *lab.Lab, dir, kubeconfig string) (version string, err error) {
	if earlier, err := l.Process(o.name); err == nil {
		if err := earlier.Kill(ctx); err != nil {
			return "", err
		}
	}
	// The webhook server, which nothing calls, does not start without a certificate.
	certificates := filepath.Join(dir, "k8s-webhook-server", "serving-certs")
	if err := os.MkdirAll(certificates, 0o755); err != nil {
		return "", err
	}
	authority, err := pki.New(certificates)
	if err != nil {
		return "", err
	}
	if _, err := authority.Issue(pki.Subject{File: "tls", DNS: []string{"localhost"}}); err != nil {
		return "", err
	}
	log := filepath.Join(dir, "log")
	if err := os.RemoveAll(log); err != nil {
		return "", err
	}
	program, err := filepath.Abs(filepath.Join(o.dir, o.program))
	if err != nil {
		return "", err
	}
	process, err := l.Spawn(ctx, lab.Process{Name: o.name, NetNS: l.NetNS(o.netNS), Log: log, Args: []string{
		"env", "TMPDIR=" + dir, "DEPLOYMENT_NAMESPACE=medik8s", program,
		"--kubeconfig=" + kubeconfig, "--leader-elect=false", "--metrics-bind-address=0", "--health-probe-bind-address=0"}})
	if err != nil {
		return "", err
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	err = await.Until(ctx, "its controllers, see "+log, func() (bool, error) {
		text, err := os.ReadFile(log)
		if err == nil && !process.Alive() {
			err = fmt.Errorf("it ended, see %s", log)
		}
		version = versionIn(string(text))
		return strings.Contains(string(text), "Starting workers"), err
	})
	return version, err
}

// versionIn returns the version in an operator's log.
func versionIn(log string) string {
	_, after, _ := strings.Cut(log, "Operator Version: ")
	version, _, _ := strings.Cut(after, "\n")
	return strings.TrimSpace(version)
}
