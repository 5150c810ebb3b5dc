// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package gossip

import (
	"encoding/json"
	"errors"
	"fmt"

	"github.com/holdfast-dev/holdfast/agent/wire"
)

// encodedFacts is the wire format of facts: JSON with short keys. The name is not in it, since memberlist has it.
// Unknown fields are skipped and missing ones are allowed, so that agents of two versions understand each other.
type encodedFacts struct {
	BootID          string `json:"b"`
	SystemUUID      string `json:"u,omitempty"`
	Kubelet         string `json:"k,omitempty"`
	Runtime         string `json:"r,omitempty"`
	API             string `json:"a,omitempty"`
	Storage         string `json:"s,omitempty"`
	Memory          string `json:"m,omitempty"`
	IO              string `json:"i,omitempty"`
	Shutdowns       string `json:"d,omitempty"`
	SelfFence       int64  `json:"w,omitempty"`
	RestartsRuntime bool   `json:"c,omitempty"`
	Revision        uint64 `json:"n"`
}

// letters encode wire.Health.
var letters = map[wire.Health]string{wire.Unread: "", wire.Alive: "A", wire.Dead: "D"}

// maxID bounds a boot ID or a system UUID. The kernel's have 36 bytes.
const maxID = 64

var (
	// errTooBig is wrapped if facts exceed wire.MaxFactsBytes.
	errTooBig = fmt.Errorf("the facts take more than the %d bytes that gossip carries", wire.MaxFactsBytes)
	// errGarbled is wrapped if metadata is not valid facts.
	errGarbled = errors.New("not the facts of a host")
)

// pack is the inverse of unpack. It refuses facts that do not fit, since truncated ones would be wrong.
func pack(f wire.Facts) ([]byte, error) {
	p := encodedFacts{BootID: f.BootID, SystemUUID: f.SystemUUID, SelfFence: f.SelfFenceSeconds, RestartsRuntime: f.RestartsRuntime, Revision: f.Revision}
	for _, field := range []struct {
		letter *string
		of     wire.Health
	}{{&p.Kubelet, f.Kubelet}, {&p.Runtime, f.Runtime}, {&p.API, f.API},
		{&p.Storage, f.Storage}, {&p.Memory, f.Memory}, {&p.IO, f.IO}, {&p.Shutdowns, f.Shutdowns}} {
		letter, ok := letters[field.of]
		if !ok {
			return nil, fmt.Errorf("%w: %q is not a value of Health", errGarbled, field.of)
		}
		*field.letter = letter
	}
	raw, err := json.Marshal(p)
	switch {
	case err != nil:
		return nil, err
	case len(raw) > wire.MaxFactsBytes:
		return nil, fmt.Errorf("%w: they take %d; the boot ID has %d bytes and the system UUID %d, and each should have 36",
			errTooBig, len(raw), len(f.BootID), len(f.SystemUUID))
	}
	// The receiver checks the facts with unpack, so they must pass it here.
	if _, err := unpack(f.Node, raw); err != nil {
		return nil, err
	}
	return raw, nil
}

// unpack reads the facts of a host. It returns all of them or an error.
func unpack(node string, raw []byte) (wire.Facts, error) {
	if len(raw) > wire.MaxFactsBytes {
		return wire.Facts{}, errTooBig
	}
	var p encodedFacts
	if err := json.Unmarshal(raw, &p); err != nil {
		return wire.Facts{}, fmt.Errorf("%w: %w", errGarbled, err)
	}
	if !isID(p.BootID) || p.SystemUUID != "" && !isID(p.SystemUUID) {
		return wire.Facts{}, fmt.Errorf("%w: the boot ID or the system UUID is malformed", errGarbled)
	}
	if p.SelfFence < 0 || p.SelfFence > wire.MaxSelfFenceSeconds {
		return wire.Facts{}, fmt.Errorf("%w: it fences itself after %d s, which should be 0 to %d", errGarbled, p.SelfFence, wire.MaxSelfFenceSeconds)
	}
	f := wire.Facts{Node: node, BootID: p.BootID, SystemUUID: p.SystemUUID, SelfFenceSeconds: p.SelfFence, RestartsRuntime: p.RestartsRuntime, Revision: p.Revision}
	for _, field := range []struct {
		of     *wire.Health
		letter string
	}{{&f.Kubelet, p.Kubelet}, {&f.Runtime, p.Runtime}, {&f.API, p.API},
		{&f.Storage, p.Storage}, {&f.Memory, p.Memory}, {&f.IO, p.IO}, {&f.Shutdowns, p.Shutdowns}} {
		// An unknown letter, from a later version, is Unread.
		for value, letter := range letters {
			if letter == field.letter {
				*field.of = value
			}
		}
	}
	return f, nil
}

// isID reports whether s is short and safe to log.
func isID(s string) bool {
	if s == "" || len(s) > maxID {
		return false
	}
	for _, r := range s {
		if (r < '0' || r > '9') && (r < 'a' || r > 'z') && (r < 'A' || r > 'Z') && r != '-' {
			return false
		}
	}
	return true
}
