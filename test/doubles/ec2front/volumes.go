// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2front

import (
	"bytes"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"testing"
)

// Disks is the storage behind the volumes. The double of EC2 only keeps their records.
type Disks interface {
	// Attach returns once the instance can use the volume.
	Attach(volume, instance string) error
	// Detach returns once the instance cannot use the volume any more. It runs in the background, and the volume is
	// detaching meanwhile.
	Detach(volume, instance string)
}

// volume is what the front adds to a volume of the double, which would attach it to a second instance, and detach it at once.
type volume struct {
	instance  string
	detaching bool
	// repeats counts the requests to detach it that came while it was detaching.
	repeats int
}

var volumeID = regexp.MustCompile(`<volumeId>([^<]+)`)

// CreateVolume creates a volume with this ID.
func (f *Front) CreateVolume(t testing.TB, id string) {
	t.Helper()
	answer := f.must(t, url.Values{"Action": {"CreateVolume"}, "AvailabilityZone": {Region + "a"}, "Size": {"1"}})
	f.alias(id, volumeID.FindStringSubmatch(answer)[1])
	f.volumesMu.Lock()
	defer f.volumesMu.Unlock()
	if f.volumes == nil {
		f.volumes = map[string]*volume{}
	}
	f.volumes[id] = &volume{}
}

// RepeatedDetaches returns how often a client has asked to detach the volume while it was detaching.
func (f *Front) RepeatedDetaches(id string) int {
	f.volumesMu.Lock()
	defer f.volumesMu.Unlock()
	return f.volumes[id].repeats
}

func (f *Front) attachVolume(w http.ResponseWriter, form url.Values) {
	f.volumesMu.Lock()
	defer f.volumesMu.Unlock()
	id, instance := form.Get("VolumeId"), form.Get("InstanceId")
	v := f.volumes[id]
	if v == nil {
		Refuse(w, http.StatusBadRequest, "InvalidVolume.NotFound", id+" does not exist")
		return
	}
	if v.instance != "" {
		Refuse(w, http.StatusBadRequest, "VolumeInUse", id+" is already attached to an instance")
		return
	}
	if err := f.Disks.Attach(id, instance); err != nil {
		Refuse(w, http.StatusInternalServerError, "InternalError", err.Error())
		return
	}
	v.instance = instance
	relay(w, f.Ask(form))
}

func (f *Front) detachVolume(w http.ResponseWriter, form url.Values) {
	f.volumesMu.Lock()
	defer f.volumesMu.Unlock()
	id, instance := form.Get("VolumeId"), form.Get("InstanceId")
	v := f.volumes[id]
	switch {
	case v == nil:
		Refuse(w, http.StatusBadRequest, "InvalidVolume.NotFound", id+" does not exist")
		return
	case v.instance == "":
		Refuse(w, http.StatusBadRequest, "IncorrectState", id+" is available")
		return
	case v.instance != instance:
		Refuse(w, http.StatusBadRequest, "InvalidAttachment.NotFound", id+" is not attached to "+instance)
		return
	case v.detaching:
		v.repeats++
		if f.RefusesRepeatedDetach {
			Refuse(w, http.StatusBadRequest, "IncorrectState", id+" is detaching")
			return
		}
	default:
		v.detaching = true
		go f.finishDetach(v, form)
	}
	_, _ = fmt.Fprint(w, "<DetachVolumeResponse><status>detaching</status></DetachVolumeResponse>") // the driver notices if it is lost
}

func (f *Front) finishDetach(v *volume, form url.Values) {
	f.Disks.Detach(form.Get("VolumeId"), form.Get("InstanceId"))
	f.volumesMu.Lock()
	defer f.volumesMu.Unlock()
	f.Ask(form)
	v.instance = ""
	v.detaching = false
}

// attachment matches the ID of a volume, and what follows it in its attachment up to the state.
var attachment = regexp.MustCompile(`(?s)(<attachmentSet>\s*<item>\s*<volumeId>([^<]+).*?<status>)attached`)

func (f *Front) describeVolumes(w http.ResponseWriter, form url.Values) {
	f.volumesMu.Lock()
	defer f.volumesMu.Unlock()
	answer := f.Ask(form)
	answer.Body = bytes.NewBufferString(attachment.ReplaceAllStringFunc(answer.Body.String(), func(text string) string {
		parts := attachment.FindStringSubmatch(text)
		if v := f.volumes[parts[2]]; v != nil && v.detaching {
			return parts[1] + "detaching"
		}
		return text
	}))
	relay(w, answer)
}
