// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"strings"
	"testing"
)

func TestAddExcludesOnlyACommonShare(t *testing.T) {
	const both = "volumes: [{name: a, persistentVolumeClaim: {claimName: NAME}}, {name: b, persistentVolumeClaim: {claimName: media}}]"
	const writes = "containers: [{volumeMounts: [{name: b}]}], "
	for name, c := range map[string]struct {
		mode, second string
		excluding    int
	}{
		"two writers":            {"Filesystem", writes + both, 2},
		"one has no other claim": {"Filesystem", writes + "volumes: [{name: b, persistentVolumeClaim: {claimName: media}}]", 1},
		"one only reads":         {"Filesystem", "containers: [{volumeMounts: [{name: b, readOnly: true}]}], " + both, 0},
		"one ends by itself":     {"Filesystem", "restartPolicy: Never, " + writes + both, 0},
		"it is a block device":   {"Block", writes + both, 0},
	} {
		t.Run(name, func(t *testing.T) {
			b := newWorkloadBench(t)
			b.put("PersistentVolumeClaim", "media", "", "spec: {accessModes: [ReadWriteMany], volumeMode: "+c.mode+"}")
			for name, pod := range map[string]string{"films": writes + both, "series": c.second} {
				b.put("Deployment", name, "", "spec: {template: {spec: {"+strings.ReplaceAll(pod, "NAME", name)+"}}}")
			}
			var warning []string
			if c.excluding > 0 {
				warning = []string{"share shop/media", "database"}
			}
			b.expect(0, "scan", warning...)
			b.expect(0, "add -n shop films series", warning...)
			if got := strings.Count(b.out, "excludeClaims:\n  - media"); got != c.excluding {
				t.Errorf("%d apps exclude the share:\n%s", got, b.out)
			}
		})
	}
}

func TestSetupOffersTheProofOfASmallCluster(t *testing.T) {
	for _, c := range []struct{ arch, providerID, driver, offer string }{
		{"amd64", "digitalocean://1", "dobs.csi.digitalocean.com", "can detach"},
		{"amd64", "hcloud://1", "csi.hetzner.cloud", "can detach"},
		{"amd64", "hcloud://1", "driver.longhorn.io", ""},
		{"amd64", "k3s://NAME", "driver.longhorn.io", "--proof watchdog"},
		{"arm64", "k3s://NAME", "driver.longhorn.io", ""},
	} {
		s := newSite(t, "kubernetes.io/arch: "+c.arch, "spec: {providerID: '"+c.providerID+"'}")
		delete(s.stored, "CSIDriver /csi.example.com")
		s.add("CSIDriver /"+c.driver, "")
		s.setUp("")
		said := strings.Join(strings.Fields(s.errOut), " ")
		for _, offer := range []string{"can detach", "--proof watchdog"} {
			if strings.Contains(said, offer) != (offer == c.offer) {
				t.Errorf("%+v, %q:\n%s", c, offer, s.errOut)
			}
		}
	}
}

func TestSetupWarnsOfAProviderThatIsNotTrusted(t *testing.T) {
	for provider, want := range map[string]bool{"linode": true, "digitalocean": true, "hcloud": false, "k3s": false} {
		s := newSite(t, "kubernetes.io/arch: amd64", "spec: {providerID: '"+provider+"://1'}")
		s.setUp("")
		if strings.Contains(s.errOut, "providers.trusted") != want {
			t.Errorf("%s:\n%s", provider, s.errOut)
		}
	}
}

func TestWorkloadAtZeroMakesNoShareCommon(t *testing.T) {
	const onShare = "containers: [{volumeMounts: [{name: a}]}], volumes: [{name: a, persistentVolumeClaim: {claimName: files}}"
	for replicas, excluded := range map[string]bool{"0": false, "1": true} {
		b := newWorkloadBench(t)
		b.put("PersistentVolumeClaim", "files", "", "spec: {accessModes: [ReadWriteMany]}")
		b.put("StatefulSet", "db", "", "spec: {template: {spec: {"+onShare+", {name: b, persistentVolumeClaim: {claimName: log}}]}}}")
		b.put("Deployment", "tools", "", "spec: {replicas: "+replicas+", template: {spec: {"+onShare+"]}}}")
		b.expect(0, "add -n shop db")
		if strings.Contains(b.out, "excludeClaims") != excluded {
			t.Errorf("beside %s other writers, the app is:\n%s", replicas, b.out)
		}
	}
}
