// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2_test

import (
	"fmt"
	"net/http"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/test/doubles/ec2front"
)

// TestMain leaves the AWS library nothing of this machine to find.
func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "AWS_") {
			os.Unsetenv(name)
		}
	}
	os.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	os.Setenv("AWS_CONFIG_FILE", os.DevNull)
	os.Setenv("AWS_SHARED_CREDENTIALS_FILE", os.DevNull)
	os.Exit(m.Run())
}

// played is as much of EC2 as the driver uses.
type played struct {
	mu     sync.Mutex
	states map[string]string
	// fields is XML that every instance has beside its ID and state.
	fields string
	// instead answers the actions that it has.
	instead map[string]http.HandlerFunc
	// calls has the actions so far.
	calls []string
}

func (p *played) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	p.mu.Lock()
	defer p.mu.Unlock()
	action, id := r.FormValue("Action"), r.FormValue("InstanceId.1")
	p.calls = append(p.calls, action)
	switch {
	case p.instead[action] != nil:
		p.instead[action](w, r)
	case action == "RunInstances":
		id = fmt.Sprintf("i-07c3e9a15b2d4f6%02x", len(p.states))
		p.states[id] = "running"
		fmt.Fprintf(w, "<instanceId>%s</instanceId>", id)
	case p.states[id] == "":
		ec2front.Refuse(w, http.StatusBadRequest, "InvalidInstanceID.NotFound", "no instance "+id)
	case r.FormValue("DryRun") == "true":
		ec2front.Refuse(w, http.StatusPreconditionFailed, "DryRunOperation", "it would have worked")
	case action == "DescribeInstances":
		fmt.Fprintf(w, `<DescribeInstancesResponse><reservationSet><item><ownerId>111122223333</ownerId><instancesSet><item>
			<instanceId>%s</instanceId><instanceState><name>%s</name></instanceState>%s</item></instancesSet></item></reservationSet></DescribeInstancesResponse>`, id, p.states[id], p.fields)
	case action == "RebootInstances":
		fmt.Fprint(w, "<RebootInstancesResponse/>")
	default:
		p.states[id] = map[string]string{"StartInstances": "running", "StopInstances": "stopped", "TerminateInstances": "terminated"}[action]
		fmt.Fprintf(w, "<%sResponse/>", action)
	}
}

// oneInstance serves p with an instance in this state, and returns its target.
func oneInstance(t *testing.T, p *played, state string) fencing.Target {
	p.states = map[string]string{id: state}
	target := (&ec2front.Front{EC2: p}).Serve(t, nil)
	target.ProviderID = "aws:///" + ec2front.Region + "b/" + id
	return target
}

const id = "i-0f1e2d3c4b5a69788"

func refuses(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { ec2front.Refuse(w, status, code, "no") }
}

func answers(status int, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(status); fmt.Fprint(w, body) }
}
