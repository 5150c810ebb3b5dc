// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package fencingprofile

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"

	"k8s.io/apimachinery/pkg/types"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The real client empties an object before it decodes the answer to a write into it. A check that is slow meets that moment here.
func TestSlowCheckSeesTheWholeProfileWhileAStatusIsWritten(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r, _, clock := newReconciler(t, [2]string{uuidA, uuidB}, [2]string{uuidA, uuidB}, func(_, b *v1alpha1.HostDevice) {
			b.CredentialsSecretRef = &v1alpha1.SecretReference{Name: "other"} // synctest cannot wait for two checks that share a read
		})
		device := readiness(t, r)["a"].Device
		p := storedProfile(t, r)
		p.Status.Refuted = []v1alpha1.RefutedDevice{{NodeName: "a", Method: "bmc", Device: device}}
		if err := r.Client.Status().Update(t.Context(), p); err != nil {
			t.Fatal(err)
		}

		secretArrives, answerArrives := make(chan struct{}), make(chan struct{})
		var first sync.Once
		api := r.Client.(client.WithWatch)
		r.Devices.Secrets = interceptor.NewClient(api, interceptor.Funcs{
			Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
				<-secretArrives
				return c.Get(ctx, key, into)
			},
		})
		r.Client = interceptor.NewClient(api, interceptor.Funcs{
			SubResourceUpdate: func(ctx context.Context, c client.Client, _ string, o client.Object, _ ...client.SubResourceUpdateOption) error {
				first.Do(func() {
					written := o.(*v1alpha1.FencingProfile)
					sent := written.DeepCopy()
					*written = v1alpha1.FencingProfile{}
					<-answerArrives
					*written = *sent
				})
				return c.Status().Update(ctx, o)
			},
		})
		ended := make(chan error)
		go func() {
			_, err := r.Reconcile(t.Context(), ctrl.Request{NamespacedName: types.NamespacedName{Name: "rack"}})
			ended <- err
		}()
		for _, next := range []func(){func() { clock.Step(r.CallDeadline) }, func() { close(secretArrives) }, func() { close(answerArrives) }} {
			synctest.Wait()
			next()
		}
		if err := <-ended; err != nil {
			t.Fatal(err)
		}
		if a := storedProfile(t, r).Status.Readiness[0]; a.Reason != v1alpha1.ReasonDeviceRefuted {
			t.Errorf("the device that a drill has refuted is %+v", a)
		}
	})
}
