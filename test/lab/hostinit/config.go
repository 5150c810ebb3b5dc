// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package hostinit is PID 1 of a host of the lab. It sets up the host's mounts and identity, runs its services, reaps
// processes, and answers on a socket. Killing this process cuts the host's power.
package hostinit

// Names of services.
const (
	// Kubelet is not restarted after SIGKILL.
	Kubelet = "kubelet"
	// Runtime is the container runtime. Its containers outlive it.
	Runtime = "containerd"
)

// Config is the host's configuration, which PID 1 reads from a JSON file.
type Config struct {
	Host string `json:"host"`
	// MachineIDFile and BootIDFile replace /etc/machine-id and the kernel's boot_id.
	MachineIDFile string `json:"machineIDFile"`
	BootIDFile    string `json:"bootIDFile"`
	// Disk is the directory that outlives a loss of power. Its var/lib and var/log become the host's /var/lib and
	// /var/log.
	Disk string `json:"disk"`
	// Socket is where this process answers, see Ask.
	Socket string `json:"socket"`
	// RebootFile is created at the end of a shutdown after which the host boots again.
	RebootFile string `json:"rebootFile"`
	// LogPrefix, a service's name and ".log" form the path of the service's log.
	LogPrefix string `json:"logPrefix"`
	// Images is a directory of image tars. All are imported before the kubelet starts.
	Images string `json:"images"`
	// Cgroup2 is the directory of the host's cgroup in the unified hierarchy, if the machine has that.
	Cgroup2 string `json:"cgroup2,omitempty"`
	// Path is the PATH of all services. It has to contain ctr.
	Path     string    `json:"path"`
	Services []Service `json:"services"`
}

// Service is a program that the host runs.
type Service struct {
	Name string   `json:"name"`
	Args []string `json:"args"`
	// StaysKilled prevents a restart after SIGKILL until it is requested. After any other end, services are restarted
	// after a second.
	StaysKilled bool `json:"staysKilled,omitempty"`
	// NeedsImages delays the service until all images are imported.
	NeedsImages bool `json:"needsImages,omitempty"`
	// LoadsBPF gives the host BPFRoot and CgroupRoot. It does not boot if they cannot be confined to it.
	LoadsBPF bool `json:"loadsBPF,omitempty"`
	// Environment is added to PATH and HOME.
	Environment []string `json:"environment,omitempty"`
}
