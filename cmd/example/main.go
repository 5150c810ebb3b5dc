// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command example shows what Holdfast does, without a cluster. It prints the same recording as kubectl guard simulate --example, and
// compiles in a fraction of the plugin's time.
package main

import (
	"fmt"
	"os"

	"github.com/holdfast-dev/holdfast/cmd/example/recording"
)

func main() {
	if len(os.Args) > 1 {
		fmt.Fprintln(os.Stderr, "example: this command takes no arguments. To simulate a node of your cluster, use kubectl guard simulate")
		os.Exit(2)
	}
	example, err := recording.Read()
	if err != nil {
		fmt.Fprintln(os.Stderr, "example:", err)
		os.Exit(1)
	}
	fmt.Print(example)
}
