// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package drill

import (
	"context"
	"errors"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

func TestVerifiedDevicesOfDeletedNodes(t *testing.T) {
	away := errors.New("the API server is away")
	failGet := func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, _ ...client.GetOption) error {
		if _, isNode := o.(*corev1.Node); !isNode {
			return c.Get(ctx, key, o)
		}
		return away
	}
	failList := func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error { return away }
	emptyList := func(context.Context, client.WithWatch, client.ObjectList, ...client.ListOption) error { return nil }
	incident := func(node string, step v1alpha1.IncidentStep) client.Object {
		return &v1alpha1.HostIncident{ObjectMeta: metav1.ObjectMeta{Name: "incident"}, Spec: v1alpha1.HostIncidentSpec{NodeName: node}, Status: v1alpha1.HostIncidentStatus{Step: step}}
	}
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "c"}} // the profile does not select it
	for name, c := range map[string]struct {
		object      client.Object
		cache, live interceptor.Funcs
		kept, fails bool
	}{
		"they are dropped":                                  {},
		"they are dropped when the incident is over":        {object: incident("c", v1alpha1.StepRetired)},
		"they are dropped during another host's incident":   {object: incident("a", v1alpha1.StepHolding)},
		"they stay during the host's incident":              {object: incident("c", v1alpha1.StepFencing), kept: true},
		"they stay if only the API server has the incident": {object: incident("c", ""), cache: interceptor.Funcs{List: emptyList}, kept: true},
		"they stay if the Node is only not selected":        {object: node, kept: true},
		"they stay if only the cache lacks the Node":        {object: node, cache: interceptor.Funcs{List: emptyList}, kept: true},
		"they stay if the cache fails":                      {cache: interceptor.Funcs{List: failList}, kept: true, fails: true},
		"they stay if the Node cannot be read":              {live: interceptor.Funcs{Get: failGet}, kept: true},
		"they stay if incidents cannot be listed":           {live: interceptor.Funcs{List: failList}, kept: true, fails: true},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRack(t, [2]string{"pdu-a", "pdu-b"})
			r.edit(func(p *v1alpha1.FencingProfile) { p.Annotations = nil })
			api, p, key := r.Client.(client.WithWatch), &v1alpha1.FencingProfile{}, client.ObjectKey{Name: "rack"}
			r.Client, r.Live = interceptor.NewClient(api, c.cache), interceptor.NewClient(api, c.live)
			want := []v1alpha1.VerifiedDevice{{NodeName: "a", Method: "bmc"}, {NodeName: "c", Method: "bmc"}, {NodeName: "c", Method: "pdu"}}
			err := api.Get(t.Context(), key, p)
			p.Status.Verified = slices.Clone(want)
			if c.object != nil {
				err = errors.Join(err, api.Create(t.Context(), c.object.DeepCopyObject().(client.Object)))
			}
			if err := errors.Join(err, api.Status().Update(t.Context(), p)); err != nil {
				t.Fatal(err)
			}
			if _, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: key}); (err != nil) != c.fails {
				t.Errorf("error %v, want one: %v", err, c.fails)
			}
			if !c.kept {
				want = want[:1]
			}
			if err := api.Get(t.Context(), key, p); err != nil || !slices.Equal(p.Status.Verified, want) {
				t.Errorf("verified %+v (%v), want %+v", p.Status.Verified, err, want)
			}
		})
	}
}
