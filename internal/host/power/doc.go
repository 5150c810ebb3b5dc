// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package power is the only part of the manager that reads and commands fence devices. It finds the devices of a host,
// runs one session at a time with each, limits every call, checks identity and leadership before a command, and keeps
// the readings. It decides nothing: the plans of incidents and drills do.
//
// # How often Holdfast reads a device
//
// Some BMCs stop answering when they are asked too often. During an incident, Holdfast therefore reads a device only
//
//   - when the next step needs a new reading;
//   - every 5 s while the node is suspected to be lost;
//   - every 30 s while the node is known to run and its pods are held.
//
// If a device fails a request that came soon after the previous one, Holdfast leaves 5 s between its requests to that
// device. Outside incidents, checkEverySeconds of the FencingProfile sets how often devices are read.
//
// # Incidents come first
//
// The check of a profile and the readings of a drill are routine sessions, which routine.go makes give way. A check
// that gives way repeats its previous result, and a drill waits.
//
//   - At the incident's own device, commands come first, then the incident's readings, then routine sessions. The
//     incident waits for at most the session that is already open. If that session reads the same node, its answer
//     serves the incident too.
//   - At a device that several nodes share, such as a PDU or a hypervisor, no routine session begins while an incident
//     commands the device or reads it every 5 s. Open ones are interrupted, except at a cloud or a hypervisor. Because
//     an incident can last for days, a check that has given way for two minutes takes its turn between commands. So
//     does the first check after a node's boot.
//   - Of the six fence agents that can run at a time, routine sessions use at most four.
//
// A drill does not begin while an incident is open. The commands of a drill that has begun rank with those of
// incidents, so that its node is powered on again.
package power
