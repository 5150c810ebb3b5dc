// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package runbooks

import (
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/controllers/guardconfig"
	"github.com/holdfast-dev/holdfast/internal/manager/monotonic"
	"github.com/holdfast-dev/holdfast/test/integration/envtest"
	"github.com/holdfast-dev/holdfast/test/lab/ports"
)

// deadServer returns a client for a port of this machine on which nothing listens.
func deadServer(t *testing.T) client.Client {
	c, err := client.New(&rest.Config{Host: "https://" + ports.Reserve(t).String(), QPS: -1}, client.Options{Scheme: envtest.Scheme(), Mapper: cluster.Client.RESTMapper()})
	must(t, err)
	return c
}

func TestOverrideCountsWhileAListedAPIServerIsDown(t *testing.T) {
	installPolicies(t)
	policiesEffective(t, "", v1alpha1.ReasonPoliciesEffective)
	manager, canary, dead := as(t, admission.DefaultManager), as(t, "holdfast-canary"), deadServer(t)
	config := &v1alpha1.GuardConfig{ObjectMeta: metav1.ObjectMeta{Name: v1alpha1.GuardConfigName}}
	expect := func(when string, first, second client.Client, counts bool) *metav1.Condition {
		t.Helper()
		// Each test is made by a new leader, which knows only the status.
		r := &guardconfig.Reconciler{Client: manager, Direct: manager, Clock: monotonic.NewClock(clock.RealClock{}), Self: when,
			Servers: []admission.Server{{Name: "first", Probe: first}, {Name: "second", Probe: second}}}
		_, err := r.Reconcile(t.Context(), ctrl.Request{})
		must(t, err)
		must(t, manager.Get(t.Context(), client.ObjectKeyFromObject(config), config))
		c := meta.FindStatusCondition(config.Status.Conditions, v1alpha1.ConditionPoliciesEffective)
		if admission.CheckedOverride(config.Status, time.Now().Add(time.Second)) != counts {
			t.Errorf("%s, an override should count: %t, but the condition is %+v", when, counts, c)
		}
		return c
	}
	expect("with a listed server that has never answered", canary, dead, false)
	expect("when both have passed", canary, canary, true)
	if c := expect("with one server down", canary, dead, true); !strings.HasSuffix(c.Message, "do not answer: second") {
		t.Errorf("the condition does not name the server: %s", c.Message)
	}
	expect("while a server allows what it must refuse", canary, manager, false)
	expect("when that server has fallen silent", canary, dead, false)
	expect("when it has passed again", canary, canary, true)
	must(t, manager.Status().Patch(t.Context(), config, client.RawPatch(types.MergePatchType, []byte(`{"status":{"policyVersion":"1-old"}}`))))
	expect("with rules that the silent server has never shown", canary, dead, false)
	expect("when it has shown them", canary, canary, true)
}
