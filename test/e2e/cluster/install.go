// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/test/lab"
)

// startTimeout bounds each wait of SetUp. It allows for a busy machine.
const startTimeout = 3 * time.Minute

// Replicas is the number of managers in the Deployment of config/default.
const Replicas = 2

// memoryLimit finds the containers' limits in the output of kustomize.
var memoryLimit = regexp.MustCompile(`(limits:\s+memory: )\w+`)

// installHoldfast applies config/default and waits until the manager has proven the admission policies.
func (s *Cluster) installHoldfast(ctx context.Context) error {
	config := "config/default"
	if s.options.FenceAgents {
		config = "config/fence-agents"
	}
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	yaml, err := s.kustomize(ctx, filepath.Join(s.options.Source, config))
	if err != nil {
		return err
	}
	if s.options.RaceDetector { // it needs several times the memory
		yaml = memoryLimit.ReplaceAll(yaml, []byte("${1}2Gi"))
	}
	if len(s.options.Storage) > 0 && !s.options.OnlyInstalled {
		yaml = append(yaml, "---"+storageRights...)
	}
	if len(s.Lab.Members()) > 0 && !s.options.OnlyInstalled {
		yaml = append(yaml, "---"+ControlPlaneRights...)
	}
	if _, err := s.kubectl(ctx, yaml, "apply", "--server-side", "-f", "-"); err != nil {
		return err
	}
	if s.reused && s.managerImageChanged {
		if _, err := s.Kubectl(ctx, "rollout", "restart", "-n", HoldfastNamespace, "deployment/holdfast-manager"); err != nil {
			return err
		}
	}
	if err := s.awaitManager(ctx, Replicas); err != nil {
		return err
	}
	if _, err := s.AwaitConfig(ctx, "policies that are proven effective", func(g *v1alpha1.GuardConfig) bool {
		return ConditionTrue(g.Status.Conditions, v1alpha1.ConditionPoliciesEffective)
	}); err != nil {
		return err
	}
	if s.options.FenceBudget == 0 {
		return nil
	}
	budget := fmt.Sprintf(`{"spec":{"fenceBudget":{"count":%d,"windowSeconds":3600}}}`, s.options.FenceBudget)
	cluster := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	return s.Client.Patch(ctx, cluster, client.RawPatch(types.MergePatchType, []byte(budget)))
}

// AwaitConfig waits until the condition is true for the GuardConfig.
func (s *Cluster) AwaitConfig(ctx context.Context, what string, reached func(*v1alpha1.GuardConfig) bool) (*v1alpha1.GuardConfig, error) {
	return awaitObject(ctx, s, &v1alpha1.GuardConfigList{}, what, reached)
}

// kustomize builds a directory of the checkout with the kustomize that kubectl contains.
func (s *Cluster) kustomize(ctx context.Context, dir string) ([]byte, error) {
	var errs bytes.Buffer
	cmd := s.kubectlCommand(ctx, "kustomize", dir)
	cmd.Dir, cmd.Stderr = s.Lab.Root(), &errs
	out, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("kubectl kustomize %s: %w: %s", dir, err, errs.String())
	}
	return out, nil
}

// startLedger starts the first ledger without its GuardedStatefulApp.
func (s *Cluster) startLedger(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	var err error
	s.App, err = s.deployApp(ctx, ledgerSpec)
	return err
}

// addBMCs creates the FencingProfile with the lab's BMCs.
func (s *Cluster) addBMCs(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	for _, h := range s.Lab.Hosts() {
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "bmc-" + h.Name(), Namespace: HoldfastNamespace},
			StringData: map[string]string{"username": "admin", "password": "lab-" + h.Name()}}
		if err := client.IgnoreAlreadyExists(s.Client.Create(ctx, secret)); err != nil {
			return err
		}
	}
	profile, err := s.profile()
	if err != nil {
		return err
	}
	return s.Apply(ctx, profile)
}

// guardLedger creates the ledger's GuardedStatefulApp.
func (s *Cluster) guardLedger(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	if s.reused {
		if err := s.removeOtherApps(ctx); err != nil {
			return err
		}
	}
	return s.guard(ctx)
}

// profile returns the FencingProfile with this name and the BMCs of all hosts of the lab.
func (s *Cluster) profile() ([]byte, error) {
	text, err := os.ReadFile(filepath.Join(s.Lab.Root(), "test", "e2e", "manifests", "profile.yaml"))
	if err != nil {
		return nil, err
	}
	var p v1alpha1.FencingProfile
	if err := yaml.UnmarshalStrict(text, &p); err != nil {
		return nil, fmt.Errorf("profile.yaml: %w", err)
	}
	if s.Lab.Site() == lab.HardenedSite {
		p.Spec.Levels[0].Methods[0].TimeoutSeconds = slowDeviceTimeout
	}
	method := p.Spec.Levels[0].Methods[0].IPMI
	method.Hosts = nil
	for _, h := range s.Lab.Hosts() {
		method.Hosts = append(method.Hosts, v1alpha1.HostDevice{NodeName: h.Name(), Address: h.BMCAddress(), CredentialsSecretRef: &v1alpha1.SecretReference{Name: "bmc-" + h.Name()}})
	}
	return json.Marshal(struct {
		metav1.TypeMeta `json:",inline"`
		Metadata        metav1.ObjectMeta           `json:"metadata"`
		Spec            v1alpha1.FencingProfileSpec `json:"spec"`
	}{p.TypeMeta, p.ObjectMeta, p.Spec}) // without status, which Holdfast writes
}

// Apply creates or changes the objects of a manifest.
func (s *Cluster) Apply(ctx context.Context, manifest []byte) error {
	_, err := s.kubectl(ctx, manifest, "apply", "--server-side", "--force-conflicts", "-f", "-")
	return err
}

// Kubectl runs kubectl as the administrator and returns its output, including errors.
func (s *Cluster) Kubectl(ctx context.Context, args ...string) (string, error) {
	return s.kubectl(ctx, nil, args...)
}

func (s *Cluster) kubectl(ctx context.Context, in []byte, args ...string) (string, error) {
	cmd := s.kubectlCommand(ctx, args...)
	cmd.Stdin = bytes.NewReader(in)
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("kubectl %v: %w: %s", args, err, out)
	}
	return string(out), err
}

func (s *Cluster) kubectlCommand(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, filepath.Join(s.Lab.StateDir(), "bin", "kubectl"), append([]string{"--kubeconfig", s.Lab.Kubeconfig()}, args...)...)
	cmd.Env = append(os.Environ(), "HOME="+s.Lab.StateDir()) // kubectl's discovery cache is valid for this lab only
	return cmd
}
