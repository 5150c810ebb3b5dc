// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command wait is the init container of a restored pod. It ends when every volume in /restores has the file .velero/ID,
// where ID is its argument.
package main

import (
	"log"
	"os"
	"path/filepath"
	"time"
)

func main() {
	volumes, err := filepath.Glob("/restores/*")
	if err != nil || len(volumes) == 0 || len(os.Args) != 2 {
		log.Fatal("usage: wait ID, with volumes mounted in /restores")
	}
	for _, volume := range volumes {
		for range time.Tick(200 * time.Millisecond) {
			if _, err := os.Stat(filepath.Join(volume, ".velero", os.Args[1])); err == nil {
				break
			}
		}
	}
}
