// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package storage

import (
	"context"
	"encoding/json"
	"net/http"
	"strings"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/bmc"
	"github.com/holdfast-dev/holdfast/test/lab/fault"
)

// The host lives and still reaches Ceph, whose attachments enforce nothing. Only the blocklist stands between two writers.
func TestBlocklistStopsAWriterWhoseDeviceSaysOff(t *testing.T) {
	s := newStage(t, &shared.withBMC)
	a := s.startLedger(lab.CephClass, "")
	old, err := a.CurrentPod(s.Wait())
	s.Must(err)
	s.Must(s.AwaitBannable(s.Wait(), s.host))
	s.Must(s.host.SetBMCMode(s.Wait(), bmc.LieOff))
	s.Must(s.host.Cut(s.Wait(), fault.Peers, fault.Both))
	s.Must(s.host.Cut(s.Wait(), fault.API, fault.Both))
	s.awaitMove(a)
	if !s.host.Powered() {
		t.Fatal("the host has no power, so the BMC's reading is true")
	}
	s.WantBanned(s.host)
	s.Poll("Ceph to refuse the old writer", func(context.Context) (bool, error) {
		failure, err := s.lastError(old)
		return strings.Contains(failure, syscall.ESHUTDOWN.Error()), err // Ceph's EBLOCKLISTED
	})
	s.Must(a.AwaitServed(s.Wait()))
	s.checkWriters(a, 2)

	s.reboot()
	s.WantBanned()
	_, err = a.SendHome(s.Wait(), s.host)
	s.Must(err)
	s.checkWriters(a, 3)
}

// lastError asks a ledger, from outside the hosts, why its last append failed.
func (s *stage) lastError(pod *corev1.Pod) (string, error) {
	request, err := http.NewRequestWithContext(s.Wait(), http.MethodGet, "http://"+pod.Status.PodIP+":8080/status", nil)
	if err != nil {
		return "", err
	}
	response, err := (&http.Client{Transport: &http.Transport{DialContext: s.Lab.Dialer("client"), DisableKeepAlives: true}}).Do(request)
	if err != nil {
		return "", err
	}
	defer response.Body.Close()
	var status struct{ Error string }
	err = json.NewDecoder(response.Body).Decode(&status)
	return status.Error, err
}
