// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command lab-csi-fence is the part of the lab's CSI driver that csi-addons calls. It is apart from lab-csi, so that only labs
// with Ceph build it. See docs/contributing/lab.md, "Ceph".
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"

	"github.com/holdfast-dev/holdfast/test/lab/storage/cephfence"
)

func main() {
	var ceph cephfence.Cluster
	flag.StringVar(&ceph.Monitor, "monitor", "", "host:port of a monitor of Ceph")
	flag.StringVar(&ceph.FSID, "fsid", "", "the ID of its cluster")
	dir := flag.String("dir", "", "directory for the sockets node.sock and controller.sock")
	flag.Parse()
	if ceph.Monitor == "" || ceph.FSID == "" || *dir == "" {
		fmt.Fprintln(os.Stderr, "usage: lab-csi-fence --monitor HOST:PORT --fsid FSID --dir DIR")
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM, syscall.SIGINT)
	defer stop()
	if err := ceph.Serve(ctx, *dir); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "lab-csi-fence:", err)
		os.Exit(1)
	}
}
