// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command lab-cloud runs one of the real controllers that own the machines of the lab's cloud site. Each gets a small
// provider over the lab's instances. The lab starts it:
//
//	lab-cloud node-lifecycle|karpenter|cluster-api LAB KUBECONFIG
package main

import (
	"fmt"
	"os"
)

var runs = map[string]func(cloud, string) error{
	"node-lifecycle": runNodeLifecycle,
	"karpenter":      runKarpenter,
	"cluster-api":    runClusterAPI,
}

func main() {
	if len(os.Args) != 4 || runs[os.Args[1]] == nil {
		fmt.Fprintln(os.Stderr, "usage: lab-cloud node-lifecycle|karpenter|cluster-api LAB KUBECONFIG")
		os.Exit(2)
	}
	if err := runs[os.Args[1]](cloud{lab: os.Args[2]}, os.Args[3]); err != nil {
		fmt.Fprintln(os.Stderr, "lab-cloud:", err)
		os.Exit(1)
	}
}
