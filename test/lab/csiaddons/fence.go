// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package csiaddons

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

const finalizer = "csiaddons.openshift.io/network-fence"

// answer carries out a NetworkFence and writes its result. Deleting a fence lifts nothing. A fence whose class is
// missing or belongs to another driver gets no result.
func (c Controller) answer(ctx context.Context, name string) error {
	all := c.Client.Resource(fences)
	fence, err := all.Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return ignoreNotFound(err)
	}
	if fence.GetDeletionTimestamp() != nil {
		fence.SetFinalizers(slices.DeleteFunc(fence.GetFinalizers(), func(f string) bool { return f == finalizer }))
		_, err := all.Update(ctx, fence, metav1.UpdateOptions{})
		return ignoreNotFound(err)
	}
	class, err := c.Client.Resource(fenceClasses).Get(ctx, text(fence, "spec", "networkFenceClassName"), metav1.GetOptions{})
	if err != nil {
		return err
	}
	if driver := text(class, "spec", "provisioner"); driver != c.Driver {
		return fmt.Errorf("the driver %s of the class %s does not run: use the class %s", driver, class.GetName(), c.Class)
	}
	if !slices.Contains(fence.GetFinalizers(), finalizer) {
		fence.SetFinalizers(append(fence.GetFinalizers(), finalizer))
		if fence, err = all.Update(ctx, fence, metav1.UpdateOptions{}); err != nil {
			return err
		}
	}
	blocked := text(fence, "spec", "fenceState") == "Fenced"
	cidrs, _, _ := unstructured.NestedStringSlice(fence.Object, "spec", "cidrs") // the schema has checked its type
	result, message := "Succeeded", "unfencing operation successful"
	failure := c.block(ctx, cidrs, blocked)
	if failure != nil {
		result, message = "Failed", failure.Error()
	} else if blocked {
		message = "fencing operation successful"
	}
	fence.Object["status"] = map[string]any{"result": result, "message": message}
	_, err = all.UpdateStatus(ctx, fence, metav1.UpdateOptions{})
	return errors.Join(failure, err)
}

func (c Controller) block(ctx context.Context, cidrs []string, blocked bool) error {
	if len(cidrs) == 0 {
		return errors.New("spec.cidrs is empty: name a range of addresses")
	}
	for _, cidr := range cidrs {
		if _, err := netip.ParsePrefix(cidr); err != nil {
			return fmt.Errorf("spec.cidrs: %w: use a range such as 10.90.0.101/32", err)
		}
		if err := c.Block(ctx, cidr, blocked); err != nil {
			return err
		}
	}
	return nil
}

// text returns a field, or nothing if it is missing.
func text(object *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(object.Object, path...)
	return value
}

func ignoreNotFound(err error) error {
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
