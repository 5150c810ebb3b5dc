// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package kubernetes

// difference is a case that passes without Holdfast, and that one of its rules is meant to fail.
type difference struct {
	// name is a part of the case's name.
	name string
	// rule is a rule of admission, or the reason for which a pod waits at the gate.
	rule   string
	reason string
}

// differences are the only ones allowed.
var differences = []difference{
	{"should not deadlock when a pod's predecessor fails", "RemovalGradeDelete",
		"it deletes a running pod by force, so the next one could start while that still writes"},
	{"should not delete PVCs when there is another controller", "ClaimProtection",
		"it takes the finalizer pvc-protection off a claim that is in use"},
	{"should concurrently access the single volume from pods on the same node", "Copy",
		"it runs one program twice on the same files, which needs the annotation allow-copies"},
	{"should block a second pod from using an in-use ReadWriteOncePod volume", "Copy",
		"the second pod is a copy, so the gate stops it before the kubelet can"},
	{"should preempt lower priority pods using ReadWriteOncePod volumes", "Copy",
		"the second pod is a copy, so it waits at the gate, where its priority does not count"},
	{"scheduling of a pod that uses PVC that is being deleted fails", "Copy",
		"the second pod is a copy, so the gate stops it before the scheduler can"},
}

// selected are regular expressions for the cases that run.
var selected = []string{
	`\[sig-apps\] (StatefulSet|Deployment|Job|DisruptionController) `,
	`\[sig-node\] NoExecuteTaintManager `,
	`\[sig-api-machinery\] (Garbage collector|Namespaces|OrderedNamespaceDeletion) `,
	`\[sig-storage\] PVC? Protection `,
	`External Storage .*Dynamic PV \((default fs|filesystem volmode)\).* (multiVolume|read-write-once-pod) `,
}

// beyondTheLab are those of the selected cases that the lab cannot run, with or without Holdfast.
var beyondTheLab = []string{
	// They need a cloud, or a feature that is off by default.
	`\[Provider:`,
	`\[Feature:`,
	// They ask a public registry for an image.
	`Deploy clustered applications`,
	`deployment should support (rollover|proportional scaling)`,
	// It needs symbolic links, which the array's volumes lack.
	`should provide basic identity`,
	// They start a hundred pods at once.
	`Garbage collector .*\[Serial\]`,
}
