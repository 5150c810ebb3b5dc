// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package liveread

import (
	"bytes"
	"context"
	"errors"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
	storagev1 "k8s.io/api/storage/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// The API server cannot select VolumeAttachments by host, and only a whole list is sure to have one that was made a moment ago.
// Decoding that list costs several times as much as receiving it, so this file decodes only the items that are needed.

// OnHosts is an option for a list of VolumeAttachments. A reader may leave out those of other hosts.
type OnHosts struct{ *Hosts }

// Hosts counts who needs the attachments of each host. Each is counted before it asks for a list, and until it has the result.
type Hosts struct {
	mu     sync.Mutex
	byName map[string]int
}

// Add changes the count of a host by n.
func (h *Hosts) Add(host string, n int) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.byName == nil {
		h.byName = map[string]int{}
	}
	if h.byName[host] += n; h.byName[host] == 0 {
		delete(h.byName, host)
	}
}

func (h *Hosts) has(host string) bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.byName[host] > 0
}

// ApplyToList implements client.ListOption.
func (OnHosts) ApplyToList(*client.ListOptions) {}

// Attachments is a live reader that heeds [OnHosts] if that is the first option, and then no other.
type Attachments struct {
	client.Reader
	// Storage is a client of storage.k8s.io/v1.
	Storage rest.Interface
}

var answers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// List implements client.Reader.
func (r Attachments) List(ctx context.Context, list client.ObjectList, opts ...client.ListOption) error {
	if into, is := list.(*storagev1.VolumeAttachmentList); is && len(opts) > 0 {
		if wanted, is := opts[0].(OnHosts); is {
			return r.list(ctx, into, wanted)
		}
	}
	return r.Reader.List(ctx, list, opts...)
}

func (r Attachments) list(ctx context.Context, into *storagev1.VolumeAttachmentList, wanted OnHosts) error {
	body, err := r.Storage.Get().Resource("volumeattachments").SetHeader("Accept", runtime.ContentTypeProtobuf).Stream(ctx)
	if err != nil {
		return err
	}
	defer body.Close()
	answer := answers.Get().(*bytes.Buffer)
	defer answers.Put(answer)
	answer.Reset()
	if _, err := answer.ReadFrom(body); err != nil {
		return err
	}
	envelope, isProtobuf := bytes.CutPrefix(answer.Bytes(), []byte("k8s\x00"))
	hasList := false
	if !isProtobuf || eachAt(envelope, itemsOfList[:1], func([]byte) error { hasList = true; return nil }) != nil || !hasList {
		return errors.New("the list of VolumeAttachments is cut short, or is not in the protobuf format")
	}
	into.Items = nil
	return eachAt(envelope, itemsOfList, func(item []byte) error {
		keep := false
		if err := eachAt(item, hostOfItem, func(host []byte) error { keep = wanted.has(string(host)); return nil }); err != nil || !keep {
			return err
		}
		into.Items = append(into.Items, storagev1.VolumeAttachment{})
		return into.Items[len(into.Items)-1].Unmarshal(item)
	})
}

// The numbers of the fields raw.items of a runtime.Unknown, and spec.nodeName of a VolumeAttachment.
var itemsOfList, hostOfItem = []protowire.Number{2, 2}, []protowire.Number{2, 3}

// eachAt calls do for each value at a path of nested fields.
func eachAt(message []byte, path []protowire.Number, do func([]byte) error) error {
	if len(path) == 0 {
		return do(message)
	}
	for len(message) > 0 {
		number, _, length := protowire.ConsumeField(message)
		if length < 0 {
			return protowire.ParseError(length)
		}
		if number == path[0] {
			value, _ := protowire.ConsumeBytes(message[protowire.SizeTag(number):])
			if err := eachAt(value, path[1:], do); err != nil {
				return err
			}
		}
		message = message[length:]
	}
	return nil
}
