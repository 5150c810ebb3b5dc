// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package compat

import (
	"encoding/json"
	"errors"
	"os"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/placement"
)

func TestMarksOnStoredPodsKeepTheirMeaning(t *testing.T) {
	stored := func(name string) (p *corev1.Pod) {
		text, err := os.ReadFile("testdata/d41ea796/" + name)
		if err := errors.Join(err, json.Unmarshal(text, &p)); err != nil {
			t.Fatal(err)
		}
		return p
	}
	if p := stored("copy-pod.json"); !placement.WaitsAsCopy(p) || placement.CopyOf(p) != "shop/ledger" {
		t.Errorf("the waiting copy is not recognised: %v", p.Status.Conditions)
	}
	if p := stored("pinned-pod.json"); evidence.PinOf(p.Annotations[v1alpha1.AnnotationPinnedBy], "a new leader") != evidence.PinStale {
		t.Errorf("the pin is not recognised: %v", p.Annotations)
	}
}
