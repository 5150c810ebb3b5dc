// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package lab

import (
	"crypto/rand"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/holdfast-dev/holdfast/test/lab/cgroup"
	"github.com/holdfast-dev/holdfast/test/lab/journal"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
	"github.com/holdfast-dev/holdfast/test/lab/process"
)

// Phases of a lab.
const (
	phaseStarting = "starting"
	phaseUp       = "up"
)

// description is the content of lab.json.
type description struct {
	Name       string      `json:"name"`
	Phase      string      `json:"phase"`
	Kubernetes string      `json:"kubernetes"`
	Timings    Timings     `json:"timings"`
	Site       Site        `json:"site"`
	Root       string      `json:"root"`
	KernelBoot string      `json:"kernelBoot"`
	APIServers []apiServer `json:"apiServers"`
	Hosts      []hostEntry `json:"hosts"`
	Storage    bool        `json:"storage"`
	AddOns     bool        `json:"addOns"`
	DualStack  bool        `json:"dualStack,omitempty"`
	// Classes are those besides the array's.
	Classes []string `json:"classes,omitempty"`
	// CephID is the fsid of Ceph, if the lab has one.
	CephID string `json:"cephID,omitempty"`
	// EmulatedVersion is the version with which the control plane was started, if it emulates one.
	EmulatedVersion string       `json:"emulatedVersion,omitempty"`
	Certificates    certificates `json:"certificates"`
}

// apiServer has the Address of an API server inside the lab. On the machine it is 127.0.0.1:Port.
type apiServer struct {
	Address string `json:"address"`
	Port    int    `json:"port"`
}

type hostEntry struct {
	Name      string `json:"name"`
	Number    int    `json:"number"`
	MachineID string `json:"machineID"`
	Guest     bool   `json:"guest,omitempty"`
}

// Lab is a lab that Up created, in this process or another.
type Lab struct {
	dir      string
	state    description
	cgroups  cgroup.Tree
	progress io.Writer
}

// IsUp reports whether Up has completed the lab with that name, since the machine was started.
func IsUp(name string) bool {
	l, err := Open(name)
	return err == nil && l.state.Phase == phaseUp
}

// Open returns the lab with that name, also while Up creates it or after Up has failed.
func Open(name string) (*Lab, error) {
	if name == "" {
		name = DefaultName
	}
	if !labName.MatchString(name) {
		return nil, fmt.Errorf("lab name %q: use at most 24 lower-case letters, digits and dashes, a letter first", name)
	}
	l := &Lab{dir: filepath.Join(Home(), name), progress: io.Discard}
	text, err := os.ReadFile(l.path("lab.json"))
	if errors.Is(err, os.ErrNotExist) {
		return nil, fmt.Errorf("there is no lab %q; %s makes one", name, command("up", name))
	}
	if err != nil {
		return nil, err
	}
	if err := json.Unmarshal(text, &l.state); err != nil {
		return nil, fmt.Errorf("%s: %w", l.path("lab.json"), err)
	}
	boot, err := kernelBoot()
	if err != nil {
		return nil, err
	}
	if boot != l.state.KernelBoot {
		return nil, fmt.Errorf("the machine was restarted under lab %q; %s removes what is left of it", name, command("down", name))
	}
	l.cgroups, err = cgroup.Detect()
	return l, err
}

// command returns a lab command line for a lab.
func command(verb, name string) string {
	if name == DefaultName {
		return "`bin/lab " + verb + "`"
	}
	return "`bin/lab " + verb + " --lab " + name + "`"
}

// Name returns the name of the lab.
func (l *Lab) Name() string { return l.state.Name }

// Kubernetes returns the version that the lab runs, such as "v1.37.1".
func (l *Lab) Kubernetes() string { return l.state.Kubernetes }

// Timings returns the timings of the lab.
func (l *Lab) Timings() Timings { return l.state.Timings }

// Site returns the site of the lab.
func (l *Lab) Site() Site {
	if l.state.Site == "" {
		return PlainSite
	}
	return l.state.Site
}

// DualStack reports whether pods and Services have IPv6 addresses too.
func (l *Lab) DualStack() bool { return l.state.DualStack }

func (l *Lab) hardened() bool { return l.Site() == HardenedSite }

// Root returns the checkout that the lab was created from.
func (l *Lab) Root() string { return l.state.Root }

// StateDir returns the directory with all files of the lab. docs/contributing/lab.md lists them.
func (l *Lab) StateDir() string { return l.dir }

// path joins names to the state directory.
func (l *Lab) path(names ...string) string {
	return filepath.Join(append([]string{l.dir}, names...)...)
}

func (l *Lab) journalPath() string { return l.path("resources.jsonl") }

// program returns the path of a file in the lab's bin directory.
func (l *Lab) program(name string) string { return l.path("bin", name) }

func (l *Lab) logPath(name string) string { return l.path("logs", name+".log") }

// NetNS returns the path of one of the lab's network namespaces: fabric, control, array, bmc, client, or the name of a
// host.
func (l *Lab) NetNS(name string) string { return netns.Path(l.state.Name + "-" + name) }

// Dialer returns a function that dials from inside one of the lab's network namespaces, see NetNS. Addresses are
// numeric.
func (l *Lab) Dialer(name string) netns.DialFunc { return netns.Dialer(l.NetNS(name)) }

// cgroupName returns the name of the lab's cgroup, or of one below it.
func (l *Lab) cgroupName(names ...string) string {
	return filepath.Join(append([]string{"holdfast-lab", l.state.Name}, names...)...)
}

// save writes lab.json atomically.
func (l *Lab) save() error {
	text, err := json.MarshalIndent(l.state, "", "  ")
	if err != nil {
		return err
	}
	return writeFile(l.path("lab.json"), append(text, '\n'))
}

// Process returns the latest recorded process with that name, such as kube-apiserver-1, etcd or host-2 (PID 1 of the
// host). Its method Alive reports whether it still runs.
func (l *Lab) Process(name string) (process.ID, error) {
	records, err := journal.Read(l.journalPath())
	if err != nil {
		return process.ID{}, err
	}
	var names []string
	for _, r := range slices.Backward(records) {
		if r.Kind == journal.Process && r.Name == name {
			return r.ID, nil
		}
		if r.Kind == journal.Process && !slices.Contains(names, r.Name) {
			names = append(names, r.Name)
		}
	}
	slices.Sort(names)
	return process.ID{}, fmt.Errorf("lab %q has not started a process %q; it has started %s", l.state.Name, name, strings.Join(names, ", "))
}

// kernelBoot returns the boot ID of the machine's kernel.
func kernelBoot() (string, error) {
	text, err := os.ReadFile("/proc/sys/kernel/random/boot_id")
	return strings.TrimSpace(string(text)), err
}

// newID returns a random version 4 UUID as 16 bytes.
func newID() [16]byte {
	var id [16]byte
	rand.Read(id[:]) //nolint:errcheck // crypto/rand never fails
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return id
}

// newMachineID returns an ID in the format of /etc/machine-id: 32 hexadecimal digits.
func newMachineID() string {
	id := newID()
	return hex.EncodeToString(id[:])
}

// newBootID returns an ID in the format of the kernel's boot_id.
func newBootID() string {
	id := newID()
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[0:4], id[4:6], id[6:8], id[8:10], id[10:16])
}

// writeFile replaces a file atomically.
func writeFile(path string, content []byte) error {
	temporary, err := os.CreateTemp(filepath.Dir(path), "."+filepath.Base(path)+"-")
	if err != nil {
		return err
	}
	defer os.Remove(temporary.Name())
	if _, err := temporary.Write(content); err != nil {
		temporary.Close()
		return err
	}
	if err := temporary.Close(); err != nil {
		return err
	}
	return os.Rename(temporary.Name(), path)
}

// lockFile takes an exclusive lock on an existing file or directory. The lock ends when the returned file is closed or
// this process ends.
func lockFile(path string, how int) (*os.File, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(file.Fd()), unix.LOCK_EX|how); err != nil {
		file.Close()
		return nil, fmt.Errorf("lock %s: %w", path, err)
	}
	return file, nil
}
