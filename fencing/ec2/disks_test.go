// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2_test

import (
	"net/http"
	"slices"
	"testing"

	"github.com/holdfast-dev/holdfast/fencing/ec2"
)

const describeTypes = "DescribeInstanceTypes"

func hasStore(answer string) http.HandlerFunc {
	return answers(http.StatusOK, "<DescribeInstanceTypesResponse><instanceTypeSet><item><instanceStorageSupported>"+answer+
		"</instanceStorageSupported></item></instanceTypeSet></DescribeInstanceTypesResponse>")
}

func TestWhatAStopErases(t *testing.T) {
	const store, all = "the instance store", "the instance store and the root volume"
	for name, test := range map[string]struct {
		tag    string
		answer http.HandlerFunc
		want   string
	}{
		"only EBS":                 {"Name", hasStore("false"), ""},
		"an instance store":        {"Name", hasStore("true"), store},
		"an empty answer":          {"Name", hasStore(""), store},
		"no right to ask":          {"Name", refuses(http.StatusForbidden, "UnauthorizedOperation"), store},
		"in an Auto Scaling group": {"aws:autoscaling:groupName", hasStore("false"), all},
		"of Karpenter":             {"karpenter.sh/nodepool", hasStore("false"), all},
	} {
		p := &played{fields: "<instanceType>m7i.large</instanceType><tagSet><item><key>" + test.tag + "</key></item></tagSet>"}
		p.instead = map[string]http.HandlerFunc{describeTypes: test.answer}
		driver, target := ec2.New(), oneInstance(t, p, "running")
		for range 3 {
			if _, err := driver.Observe(t.Context(), target); err != nil {
				t.Fatalf("%s: %v", name, err)
			}
		}
		if got := driver.Erases(target); got != test.want {
			t.Errorf("%s: a stop erases %q, want %q", name, got, test.want)
		}
		if slices.Contains(p.calls[2:], describeTypes) {
			t.Errorf("%s: the type is asked for again: %v", name, p.calls)
		}
	}
}

func TestAnotherTypeIsAskedForAgain(t *testing.T) {
	p, driver := &played{}, ec2.New()
	target := oneInstance(t, p, "running")
	for _, step := range []struct{ instanceType, hasStore, want string }{{"m7i.large", "false", ""}, {"m6id.large", "true", "the instance store"}} {
		p.mu.Lock()
		p.fields = "<instanceType>" + step.instanceType + "</instanceType>"
		p.instead = map[string]http.HandlerFunc{describeTypes: hasStore(step.hasStore)}
		p.mu.Unlock()
		if _, err := driver.Observe(t.Context(), target); err != nil || driver.Erases(target) != step.want {
			t.Errorf("as %s, a stop erases %q: %v", step.instanceType, driver.Erases(target), err)
		}
	}
}
