// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package array

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"syscall"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/storage/stamp"
	"github.com/holdfast-dev/holdfast/test/lab/storage/wire"
)

// Class determines whether a host must be attached.
type Class string

// The classes of volumes.
const (
	// Enforcing refuses every mount except the attached one with EIO.
	Enforcing Class = "enforcing"
	// Permissive serves every mount. The array only records the writers.
	Permissive Class = "permissive"
)

// Holder is the host and boot that have a volume. Boot is empty between the attachment and the first mount.
type Holder struct {
	Host string `json:"host"`
	Boot string `json:"boot"`
}

// Record is the stored state of a volume, and its form in the control API.
type Record struct {
	Name      string `json:"name"`
	Class     Class  `json:"class"`
	SizeBytes int64  `json:"sizeBytes"`
	// Snapshot is the name of the snapshot whose files the volume had at first, if any.
	Snapshot string `json:"snapshot,omitempty"`
	// Epoch counts attachments. It grows whenever another (host, boot) than the holder attaches or mounts.
	Epoch uint64 `json:"epoch"`
	// Holder is nil if no host is attached (enforcing) or none has ever mounted the volume (permissive).
	Holder *Holder `json:"holder,omitempty"`
}

// volume is one directory of the array. mu combines the decision to accept a write, the write and its line in the
// journal into one step. After detach has returned, nothing from the detached host is accepted.
type volume struct {
	mu      sync.Mutex
	array   *Array
	dir     string
	root    *os.Root
	record  Record
	mounts  map[string]*mount
	used    int64 // upper limit of the bytes in files, see reserve
	deleted bool
	// fault is that of detaching, and detachAt the end of a slow detach that has begun.
	fault    DetachFault
	detachAt time.Time
}

func (a *Array) createVolumeDir(r Record) (*volume, error) {
	dir := filepath.Join(a.dir, "volumes", r.Name)
	if r.Snapshot != "" {
		if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755), a.fill(dir, r)); err != nil {
			return nil, err
		}
	}
	if err := os.MkdirAll(filepath.Join(dir, "data"), 0o777); err != nil {
		return nil, err
	}
	// Any user of a pod may write to the top directory, as on a new export.
	if err := os.Chmod(filepath.Join(dir, "data"), 0o777); err != nil {
		return nil, err
	}
	v := &volume{dir: dir, record: r}
	if err := v.persist(); err != nil {
		return nil, err
	}
	return a.openVolumeDir(dir)
}

func (a *Array) openVolumeDir(dir string) (*volume, error) {
	b, err := os.ReadFile(filepath.Join(dir, "volume.json"))
	if err != nil {
		return nil, err
	}
	v := &volume{array: a, dir: dir, mounts: map[string]*mount{}}
	if err := json.Unmarshal(b, &v.record); err != nil {
		return nil, fmt.Errorf("%s/volume.json: %w", dir, err)
	}
	if v.root, err = os.OpenRoot(filepath.Join(dir, "data")); err != nil {
		return nil, err
	}
	v.used, err = v.measure()
	return v, err
}

// persist replaces volume.json atomically. The caller holds mu, or the volume is not shared yet.
func (v *volume) persist() error {
	b, err := json.MarshalIndent(v.record, "", "  ")
	if err != nil {
		return err
	}
	path := filepath.Join(v.dir, "volume.json")
	if err := os.WriteFile(path+".new", append(b, '\n'), 0o644); err != nil {
		return err
	}
	return os.Rename(path+".new", path)
}

// change edits the record, stores it and writes an event. If the record cannot be stored, nothing changes. The caller
// holds mu.
func (v *volume) change(event string, edit func(*Record)) error {
	before := v.record
	who := before.Holder
	edit(&v.record) // may replace Holder, but not change its content
	if err := v.persist(); err != nil {
		v.record = before
		return err
	}
	if v.record.Holder != nil {
		who = v.record.Holder
	}
	return v.event(event, who)
}

func (v *volume) event(event string, who *Holder) error {
	e := Event{Stamp: stamp.Now(), Event: event, Volume: v.record.Name, Epoch: v.record.Epoch}
	if who != nil {
		e.Host, e.Boot = who.Host, who.Boot
	}
	return v.array.events.append(e)
}

// attach makes host the holder of an enforcing volume. The boot is set at the first mount.
func (v *volume) attach(host string) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	switch h := v.record.Holder; {
	case v.deleted:
		return errGone(v.record.Name)
	case v.record.Class != Enforcing:
		return refuse(KindInvalid, "volume %q is %s: such volumes are mounted without being attached", v.record.Name, v.record.Class)
	case h != nil && h.Host == host:
		return nil
	case h != nil:
		return refuse(KindConflict, "volume %q is attached to host %q: detach it there first", v.record.Name, h.Host)
	}
	return v.change("attach", func(r *Record) {
		r.Epoch++
		r.Holder = &Holder{Host: host}
	})
}

// admit decides on a new mount by (host, boot) and returns the epoch of the mount.
func (v *volume) admit(host, boot string) (uint64, error) {
	h := v.record.Holder
	switch {
	case v.record.Class == Enforcing && (h == nil || h.Host != host):
		return 0, refuse(KindDetached, "volume %q is not attached to host %q", v.record.Name, host)
	case h != nil && h.Host == host && h.Boot == boot:
		return v.record.Epoch, v.event("mount", h)
	case v.record.Class == Enforcing && h.Boot == "": // the first mount after the attachment
		err := v.change("mount", func(r *Record) { r.Holder = &Holder{Host: host, Boot: boot} })
		return v.record.Epoch, err
	}
	err := v.change("mount", func(r *Record) {
		r.Epoch++
		r.Holder = &Holder{Host: host, Boot: boot}
	})
	return v.record.Epoch, err
}

// admits reports whether the volume serves mount m now. The caller holds mu.
func (v *volume) admits(m *mount) bool {
	if v.deleted {
		return false
	}
	if v.record.Class == Permissive || m.uncut {
		return true
	}
	h := v.record.Holder
	return h != nil && h.Host == m.host && h.Boot == m.boot && m.epoch == v.record.Epoch
}

// mountFor returns the new or existing mount for hello, and closes its previous connection. Unread requests on that one
// must not be executed after those of the new connection.
func (v *volume) mountFor(hello wire.Hello) (*mount, error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.deleted {
		return nil, errGone(v.record.Name)
	}
	if m := v.mounts[hello.Mount]; m != nil {
		return m, nil
	}
	epoch := hello.Epoch
	if epoch == 0 {
		var err error
		if epoch, err = v.admit(hello.Host, hello.Boot); err != nil {
			return nil, err
		}
		v.forgetOtherBoots(hello.Host, hello.Boot)
	}
	m := &mount{id: hello.Mount, host: hello.Host, boot: hello.Boot, epoch: epoch,
		files: map[uint64]*os.File{}, replies: map[uint64]*reply{}}
	v.mounts[m.id] = m
	return m, nil
}

// forgetOtherBoots closes the mounts of a host's earlier boots, which cannot return.
func (v *volume) forgetOtherBoots(host, boot string) {
	for id, m := range v.mounts {
		if m.host == host && m.boot != boot {
			m.closeFiles()
			delete(v.mounts, id)
		}
	}
}

// remove deletes the volume. It refuses for an attached enforcing volume.
func (v *volume) remove() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.record.Class == Enforcing && v.record.Holder != nil {
		return refuse(KindConflict, "volume %q is attached to host %q: detach it before deleting it", v.record.Name, v.record.Holder.Host)
	}
	v.deleted = true
	v.closeAll()
	return errors.Join(os.RemoveAll(v.dir), v.event("delete", nil))
}

// closeAll ends all mounts. The caller holds mu.
func (v *volume) closeAll() {
	for _, m := range v.mounts {
		m.closeFiles()
		m.replaceConn(nil)
	}
	clear(v.mounts)
	if err := v.root.Close(); err != nil {
		slog.Warn("closing a volume", "volume", v.record.Name, "err", err)
	}
}

func (v *volume) snapshot() Record {
	v.mu.Lock()
	defer v.mu.Unlock()
	r := v.record
	if r.Holder != nil {
		h := *r.Holder
		r.Holder = &h
	}
	return r
}

// reserve reserves growth bytes or returns ENOSPC. used may be too high, because deletions do not reduce it, so it is
// measured again before a refusal. The caller holds mu.
func (v *volume) reserve(growth int64) error {
	if growth <= 0 {
		return nil
	}
	if v.used+growth > v.record.SizeBytes {
		var err error
		if v.used, err = v.measure(); err != nil {
			return err
		}
		if v.used+growth > v.record.SizeBytes {
			return syscall.ENOSPC
		}
	}
	v.used += growth
	return nil
}

// measure returns the total size of all files.
func (v *volume) measure() (int64, error) {
	var sum int64
	err := fs.WalkDir(v.root.FS(), ".", func(_ string, d fs.DirEntry, err error) error {
		if err != nil || !d.Type().IsRegular() {
			return err
		}
		info, err := d.Info()
		if err == nil {
			sum += info.Size()
		}
		return err
	})
	return sum, err
}
