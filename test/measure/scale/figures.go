// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package main

import (
	"slices"
	"strconv"

	"github.com/holdfast-dev/holdfast/test/measure/campaign"
	"github.com/holdfast-dev/holdfast/test/measure/results"
	"github.com/holdfast-dev/holdfast/test/measure/scale/cluster"
)

// measure is the name of a measured value.
type measure string

// The measured values.
const (
	leaderMemory    measure = "memory_mib"
	idleMemory      measure = "resident_mib"
	fileMemory      measure = "resident_files_mib"
	idleCPU         measure = "cpu_cores"
	idleWrites      measure = "writes_per_second"
	probeCPU        measure = "probes_cpu_cores"
	startTime       measure = "start_s"
	guardTime       measure = "guard_all_s"
	gateDelay       measure = "gate_late_s"
	holdDelay       measure = "hold_late_s"
	singleHoldDelay measure = "hold_alone_s"
	otherCPU        measure = "others_cpu_cores"

	fewRequests  measure = "failover_11_requests_per_app"
	manyRequests measure = "failover_110_requests_per_app"
	fewCPU       measure = "failover_11_cpu_ms_per_app"
	manyCPU      measure = "failover_110_cpu_ms_per_app"

	anonymousMemory measure = "resident_anonymous_mib"

	outageRequests measure = "outage_requests_per_second"
	outageCPU      measure = "outage_cpu_cores"
	agentsRequests measure = "outage_agents_requests_per_second"
	agentsCPU      measure = "outage_agents_cpu_cores"
	darkRequests   measure = "outage_dead_bmcs_requests_per_second"
	darkCPU        measure = "outage_dead_bmcs_cpu_cores"
	outageReturn   measure = "outage_return_s"

	plainFailoverCPU measure = "failover_cpu_ms"
	tenthFailoverCPU measure = "failover_1000_attachments_cpu_ms"
	fullFailoverCPU  measure = "failover_10000_attachments_cpu_ms"
	deletionLists    measure = "deletion_list_requests"

	ruleTime   measure = "rule_enforce_all_s"
	ruleMemory measure = "rule_resident_mib"
	ruleCPU    measure = "rule_cpu_cores"

	bundleCPU    measure = "bundle_cpu_s"
	bundleMemory measure = "bundle_memory_mib"
	scanCPU      measure = "scan_cpu_s"
	scanMemory   measure = "scan_memory_mib"

	kcmMemory measure = "kcm_memory_mib"
	kcmCPU    measure = "kcm_cpu_cores"
)

// tableRow is a line of the table. most has the targets for [sizes], and is empty for a value without a target.
type tableRow struct {
	measure measure
	label   string
	targets []float64
}

var tableRows = []tableRow{
	{leaderMemory, "memory of the leader at its peak, MiB", []float64{80, 120, 350}},
	{idleMemory, "memory at rest, MiB", nil},
	{fileMemory, "of that, pages of the program's file, MiB", nil},
	{anonymousMemory, "of that, anonymous memory, MiB", nil},
	{idleCPU, "processor at rest, cores", []float64{0.03, 0.08, 0.3}},
	{probeCPU, "of that, the probes of applications", nil},
	{idleWrites, "writes at rest beside the leader's lease, a second", []float64{0.1, 0.1, 0.5}},
	{startTime, "start until every guarded host was looked at, s", []float64{3, 8, 30}},
	{holdDelay, "5 % of hosts lost: latest hold, later than of one host alone, s", []float64{1, 3, 15}},
	{singleHoldDelay, "one host lost: hold, after its third probe has failed, s", nil},
	{guardTime, "all apps put under guard at once, s", []float64{5, 20, 180}},
	{gateDelay, "a waiting pod, after its way is free and the 3 s that it has to wait, s", []float64{1, 1, 2}},
	{fewRequests, "a host with 11 apps fails over: requests for each app", nil},
	{manyRequests, "the same with 110 apps, at most 1.5 times as many", nil},
	{fewCPU, "a host with 11 apps fails over: processor time for each app, ms", nil},
	{manyCPU, "the same with 110 apps", nil},
	{outageRequests, "a third of the hosts stays lost: requests a second", nil},
	{outageCPU, "processor meanwhile, cores", nil},
	{agentsRequests, "the same beside witness agents: requests a second", nil},
	{agentsCPU, "processor meanwhile, cores", nil},
	{darkRequests, "the same with dead BMCs and no agents: requests a second", nil},
	{darkCPU, "processor meanwhile, cores", nil},
	{outageReturn, "those hosts return: until the last hold ends, s", nil},
	{plainFailoverCPU, "one app fails over: processor time, ms", nil},
	{tenthFailoverCPU, "the same beside 1,000 attachments that no app guards", nil},
	{fullFailoverCPU, "the same beside 10,000", nil},
	{deletionLists, "an app is deleted: requests that list its neighbours", nil},
	{ruleTime, "one rule guards all workloads: until the last is enforced, s", nil},
	{ruleMemory, "memory at rest afterwards, MiB", nil},
	{ruleCPU, "processor at rest afterwards, cores", nil},
	{bundleCPU, "kubectl guard support-bundle: processor time, s", nil},
	{bundleMemory, "its memory at the peak, MiB", nil},
	{scanCPU, "kubectl guard scan: processor time, s", nil},
	{scanMemory, "its memory at the peak, MiB", nil},
	{kcmMemory, "kube-controller-manager beside it: memory at its peak, MiB", nil},
	{kcmCPU, "kube-controller-manager beside it: processor at rest, cores", nil},
	{otherCPU, "processor that others on this machine used at rest, cores", nil},
}

var header = []string{"commit", "run", "hosts", "pods", "apps", "measure", "value", "target"}

func (l tableRow) target(size cluster.Size) (most float64, ok bool) {
	i := slices.Index(sizes, size)
	if i < 0 || l.targets == nil {
		return 0, false
	}
	return l.targets[i], true
}

// record appends a row.
func (s *session) record(m measure, value float64) error {
	target := ""
	if i := slices.IndexFunc(tableRows, func(l tableRow) bool { return l.measure == m }); i >= 0 {
		if most, ok := tableRows[i].target(s.Size); ok {
			target = number(most)
		}
	}
	campaign.Logf("%s %s (target %s)", m, number(value), target)
	return results.Append(s.o.Rows, header, []string{s.o.Commit, s.o.Run, strconv.Itoa(s.Size.Hosts), strconv.Itoa(s.Pods), strconv.Itoa(s.Apps), string(m), number(value), target})
}

// recordAll appends rows in the order of the table.
func (s *session) recordAll(values map[measure]float64) error {
	for _, l := range tableRows {
		if value, ok := values[l.measure]; ok {
			if err := s.record(l.measure, value); err != nil {
				return err
			}
		}
	}
	return nil
}

func number(v float64) string { return strconv.FormatFloat(v, 'g', 3, 64) }
