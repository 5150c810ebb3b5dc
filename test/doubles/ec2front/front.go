// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package ec2front stands between the clients of EC2 and a double of it. It checks signatures, injects faults, counts commands,
// and lets instances take time to stop, and volumes to detach.
package ec2front

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"regexp"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	signer "github.com/aws/aws-sdk-go-v2/aws/signer/v4"

	"github.com/holdfast-dev/holdfast/fencing/conformance"
)

// The only access key that the front takes, and its region.
const (
	AccessKeyID     = "AKIDOFTHEFRONT"
	SecretAccessKey = "the-secret-of-the-front" //nolint:gosec // of a test
	Region          = "eu-west-1"
)

// Front implements http.Handler.
type Front struct {
	// EC2 is the double behind it.
	EC2 http.Handler
	// OnStop, if set, makes stops slow: the instance is stopping until OnStop, which runs in the background, has returned.
	OnStop func(id string)
	// Disks is needed to attach volumes.
	Disks Disks
	// RefusesRepeatedDetach answers IncorrectState to a request to detach a volume that is detaching.
	RefusesRepeatedDetach bool

	mu        sync.Mutex
	instances map[string]*instance
	// aliases has the double's own IDs, which it draws at random, by those that clients see.
	aliases map[string]string

	volumesMu sync.Mutex
	volumes   map[string]*volume
}

// instance is what the front adds to an instance of the double.
type instance struct {
	fault    conformance.Fault
	stopping bool
	commands conformance.Commands
}

// change calls do with the instance locked, and returns a copy of it.
func (f *Front) change(id string, do func(*instance)) instance {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.instances == nil {
		f.instances = map[string]*instance{}
	}
	if f.instances[id] == nil {
		f.instances[id] = &instance{}
	}
	do(f.instances[id])
	return *f.instances[id]
}

// ServeHTTP implements http.Handler.
func (f *Front) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	body, _ := io.ReadAll(r.Body)           // a part fails the signature
	form, _ := url.ParseQuery(string(body)) // the double refuses what is missing
	i := f.change(form.Get("InstanceId.1"), func(*instance) {})
	switch {
	case i.fault == conformance.FaultDead, i.fault == conformance.FaultSlow:
		<-r.Context().Done()
		panic(http.ErrAbortHandler) // a return would send an empty 200, which the leaving client may still read
	case i.fault == conformance.FaultWrongPassword, !signed(r, body):
		Refuse(w, http.StatusUnauthorized, "AuthFailure", "the signature of "+AccessKeyID+" is not valid")
	case form.Get("Action") == "DescribeInstances":
		f.describe(w, form, i)
	case form.Get("DryRun") == "true", form.Get("Action") == "DescribeInstanceTypes":
		relay(w, f.Ask(form))
	case form.Get("Action") == "AttachVolume":
		f.attachVolume(w, form)
	case form.Get("Action") == "DetachVolume":
		f.detachVolume(w, form)
	case form.Get("Action") == "DescribeVolumes":
		f.describeVolumes(w, form)
	case i.fault == conformance.FaultUnanswered:
		f.command(httptest.NewRecorder(), form, i)
		<-r.Context().Done()
		panic(http.ErrAbortHandler)
	default:
		f.command(w, form, i)
	}
}

// signed reports whether the request arrived as it was signed, for the front's key and region.
func signed(r *http.Request, body []byte) bool {
	at, err := time.Parse("20060102T150405Z", r.Header.Get("X-Amz-Date"))
	if err != nil {
		return false
	}
	again, err := http.NewRequestWithContext(r.Context(), r.Method, "https://"+r.Host+r.URL.RequestURI(), bytes.NewReader(body))
	if err != nil {
		return false
	}
	again.Header.Set("Content-Type", r.Header.Get("Content-Type"))
	for name, values := range r.Header {
		if strings.HasPrefix(name, "Amz-Sdk-") { // the SDK of AWS signs its own headers too
			again.Header[name] = values
		}
	}
	sum := sha256.Sum256(body)
	key := aws.Credentials{AccessKeyID: AccessKeyID, SecretAccessKey: SecretAccessKey, SessionToken: r.Header.Get("X-Amz-Security-Token")}
	err = signer.NewSigner().SignHTTP(r.Context(), key, again, hex.EncodeToString(sum[:]), "ec2", Region, at)
	return err == nil && again.Header.Get("Authorization") == r.Header.Get("Authorization")
}

var stateName = regexp.MustCompile(`(?s)(<instanceState>.*?<name>)([^<]*)`)

func (f *Front) describe(w http.ResponseWriter, form url.Values, i instance) {
	answer := f.Ask(form)
	text := answer.Body.String()
	says := func(state string) string { return stateName.ReplaceAllString(text, "${1}"+state) }
	switch {
	case i.fault == conformance.FaultGarbage:
		text = "<html>" + text[:len(text)/2]
	case i.fault == conformance.FaultUnreadable:
		text = says("migrating")
	case i.fault == conformance.FaultLieOff:
		text = says("stopped")
	case i.fault == conformance.FaultWrongIdentity:
		text = strings.ReplaceAll(text, form.Get("InstanceId.1"), "i-0aaaabbbbccccdddd")
	case i.stopping:
		text = says("stopping")
	}
	answer.Body = bytes.NewBufferString(text)
	relay(w, answer)
}

func (f *Front) command(w http.ResponseWriter, form url.Values, before instance) {
	id, action := form.Get("InstanceId.1"), form.Get("Action")
	hard := form.Get("Force") == "true" && form.Get("SkipOsShutdown") == "true"
	slow, begins := f.OnStop != nil && action == "StopInstances", false
	f.change(id, func(i *instance) {
		switch {
		case action == "StartInstances":
			i.commands.On++
		case hard:
			i.commands.Off++
		default:
			i.commands.Other++
		}
		begins, i.stopping = slow && !i.stopping, i.stopping || slow
	})
	if begins {
		go func() {
			f.OnStop(id)
			f.Ask(form)
			f.change(id, func(i *instance) { i.stopping = false })
		}()
	}
	if slow || before.fault == conformance.FaultIgnore || before.fault == conformance.FaultLieOff {
		_, _ = fmt.Fprint(w, "<StopInstancesResponse/>") // the driver notices if it is lost
		return
	}
	relay(w, f.Ask(form))
}

// alias makes clients see an instance or a volume of the double under another ID.
func (f *Front) alias(seen, own string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.aliases == nil {
		f.aliases = map[string]string{}
	}
	f.aliases[seen] = own
}

// translations returns what replaces the aliases in a request, and what puts them into an answer.
func (f *Front) translations() (request, answer *strings.Replacer) {
	f.mu.Lock()
	defer f.mu.Unlock()
	var there, back []string
	for seen, own := range f.aliases {
		there = append(there, seen, own)
		back = append(back, own, seen)
	}
	return strings.NewReplacer(there...), strings.NewReplacer(back...)
}

// Ask sends a request to the double itself.
func (f *Front) Ask(form url.Values) *httptest.ResponseRecorder {
	form.Set("Version", cmp.Or(form.Get("Version"), "2016-11-15"))
	there, back := f.translations()
	r := httptest.NewRequest(http.MethodPost, "/", strings.NewReader(there.Replace(form.Encode()))) //nolint:noctx // a command outlives its caller
	r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	// moto finds service and region in the scope of the signature.
	r.Header.Set("Authorization", "AWS4-HMAC-SHA256 Credential="+AccessKeyID+"/20260101/"+Region+"/ec2/aws4_request, SignedHeaders=host, Signature=0")
	answer := httptest.NewRecorder()
	f.EC2.ServeHTTP(answer, r)
	answer.Body = bytes.NewBufferString(back.Replace(answer.Body.String()))
	return answer
}

func relay(w http.ResponseWriter, answer *httptest.ResponseRecorder) {
	w.WriteHeader(answer.Code)
	_, _ = w.Write(answer.Body.Bytes()) // the driver may have given up
}

// Refuse answers with an error in the form of EC2.
func Refuse(w http.ResponseWriter, status int, code, message string) {
	w.WriteHeader(status)
	_, _ = fmt.Fprintf(w, "<Response><Errors><Error><Code>%s</Code><Message>%s</Message></Error></Errors></Response>", code, message) // the driver may have given up
}
