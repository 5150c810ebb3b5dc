// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"
	"time"

	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/holdfast-dev/holdfast/test/lab/await"
	"github.com/holdfast-dev/holdfast/test/lab/gobuild"
)

// Program is a running program of the cluster.
type Program struct {
	Process
	// Began is when it was started. Log is the file that it writes to.
	Began time.Time
	Log   string

	command *exec.Cmd
	exited  chan struct{}
}

// run starts a program, which ends with this process at the latest. Its output is appended to log.
func run(log, binary string, args, env []string) (*Program, error) {
	file, err := os.OpenFile(log, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		return nil, err
	}
	defer file.Close()
	p := &Program{Began: time.Now(), Log: log, command: exec.Command(binary, args...), exited: make(chan struct{})}
	p.command.Env = append(os.Environ(), env...)
	p.command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	p.command.Stdout, p.command.Stderr = file, file
	if err := p.command.Start(); err != nil {
		return nil, err
	}
	p.Process = Process(p.command.Process.Pid)
	go func() { _ = p.command.Wait(); close(p.exited) }() // the result is in ProcessState
	return p, nil
}

// Ended returns an error once the program has ended, and nil while it runs.
func (p *Program) Ended() error {
	select {
	case <-p.exited:
		return fmt.Errorf("%s ended: %s; see %s", filepath.Base(p.command.Path), p.command.ProcessState, p.Log)
	default:
		return nil
	}
}

// Stop stops the program as a kubelet does, with the grace period of ten seconds from config/manager.
func (p *Program) Stop() {
	_ = p.command.Process.Signal(syscall.SIGTERM) // it may have ended
	select {
	case <-p.exited:
	case <-time.After(10 * time.Second):
		_ = p.command.Process.Kill()
		<-p.exited
	}
}

// Signal sends a signal to the program.
func (p *Program) Signal(s os.Signal) error { return p.command.Process.Signal(s) }

// kubeconfig writes a kubeconfig for one of tokenUsers.
func (c *Cluster) kubeconfig(name, user string) (string, error) {
	file := clientcmdapi.NewConfig()
	file.Clusters["c"] = c.server
	file.AuthInfos["u"] = &clientcmdapi.AuthInfo{Token: user}
	file.Contexts["x"] = &clientcmdapi.Context{Cluster: "c", AuthInfo: "u"}
	file.CurrentContext = "x"
	path := filepath.Join(c.dir, name+".kubeconfig")
	return path, clientcmd.WriteToFile(*file, path)
}

// Build builds cmd/manager into a directory. flags are passed to go build.
func Build(ctx context.Context, into string, flags ...string) (string, error) {
	binary := filepath.Join(into, "manager")
	return binary, gobuild.Program(ctx, "", "github.com/holdfast-dev/holdfast/cmd/manager", binary, flags...)
}

// StartControllerManager starts kube-controller-manager as kubeadm does, but without the StatefulSet controller, which
// would replace pods that it did not create.
func (c *Cluster) StartControllerManager(binary string) (*Program, error) {
	return c.startComponent(controllerManager, binary, "--use-service-account-credentials", "--controllers=*,-statefulset-controller")
}

// StartKubernetes starts kube-controller-manager with all its controllers, and kube-scheduler. binary returns their paths by name.
func (c *Cluster) StartKubernetes(binary func(name string) string) (stop func(), err error) {
	const always = "--leader-elect=false"
	controllers, err := c.startComponent(controllerManager, binary(controllerManager), always, "--use-service-account-credentials",
		"--kube-api-qps=200", "--pvclaimbinder-sync-period=1s")
	if err != nil {
		return nil, err
	}
	placer, err := c.startComponent(scheduler, binary(scheduler), always)
	if err != nil {
		controllers.Stop()
		return nil, err
	}
	return func() { placer.Stop(); controllers.Stop() }, nil
}

func (c *Cluster) startComponent(name, binary string, flags ...string) (*Program, error) {
	kubeconfig, err := c.kubeconfig(name, "system:"+name)
	if err != nil {
		return nil, err
	}
	return run(filepath.Join(c.dir, name+".log"), binary, append(flags, "--kubeconfig", kubeconfig, "--secure-port=0"), nil)
}

// RunPlugin runs kubectl guard as an administrator, and returns its processor time and the peak of its memory in MiB.
func (c *Cluster) RunPlugin(ctx context.Context, binary string, args ...string) (time.Duration, float64, error) {
	kubeconfig, err := c.Kubeconfig()
	if err != nil {
		return 0, 0, err
	}
	command := exec.CommandContext(ctx, binary, args...)
	command.Dir, command.Env = c.dir, []string{"KUBECONFIG=" + kubeconfig, "HOME=" + c.dir}
	var complaints bytes.Buffer
	command.Stderr = &complaints
	if err := command.Start(); err != nil {
		return 0, 0, err
	}
	// The peak that the kernel reports at the end includes that of this process before the exec.
	peak := 0.0
	for memory := (Memory{Peak: 1}); memory.Peak > 0; memory, _ = Process(command.Process.Pid).Memory() {
		peak = max(peak, memory.Peak)
		_ = await.Pause(ctx, 20*time.Millisecond) // the command ends with ctx
	}
	if err := command.Wait(); err != nil {
		return 0, 0, fmt.Errorf("kubectl guard %s: %w: %s", args[0], err, &complaints)
	}
	return command.ProcessState.UserTime() + command.ProcessState.SystemTime(), peak, nil
}
