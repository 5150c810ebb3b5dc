// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package admission defines the rules that the API server enforces for guarded pods: which requests are refused, for
// whom, and with which message. It installs them, keeps the newest version in place, and proves with a second identity
// that every API server enforces them.
//
// The rules are ValidatingAdmissionPolicies. They depend only on the request, labels, annotations of the namespace, the
// caller, and in a few cases stored objects, so they also work while no Holdfast process runs. The comment on
// each rule goes into docs/reference/names.md, under the name that the rule has in its message. controllers/podgate lets
// waiting pods start.
//
// # The list of guarded claims
//
// The policies learn which pods have to wait (docs/workloads/shared-volumes.md) from the namespace's
// annotation guard.holdfast.dev/claims:
//
//	orders-db=data-orders-db-*@orders-db-*
//
// The annotation is a list of entries app=claim[@pod], separated by commas. A * stands for the ordinal of a
// StatefulSet. @pod names the one pod that need not wait. In the example, the pod orders-db-0 may use the claim
// data-orders-db-0 at once, and every other pod on that claim waits.
//
// The pod that need not wait is chosen as follows:
//
//   - For a StatefulSet, the names of pods and claims follow from the StatefulSet's spec.
//   - For the pods of an operator, Holdfast takes the name of the last pod that was the claim's only user. If that name
//     was generated, every new pod waits.
//
// The named pod can safely skip the wait, because two pods can never have the same name. The new pod can exist only
// after the old pod was removed, and a guarded pod is removed only after it has stopped or its node is proven to be
// down.
//
// While a pod with another name uses the claim, or has been allowed to start on it, Holdfast adds a second entry for
// the claim, without @pod. The named pod then waits too.
package admission
