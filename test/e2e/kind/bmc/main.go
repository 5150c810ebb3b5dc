// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command bmc is the BMC of the nodes of make demo-kind. It serves Redfish for each node on a port of its own, and kills and starts
// the node's container through the socket of Docker or podman. It runs in a container on the nodes' network.
//
//	PASSWORD=... bmc SOCKET PORT=CONTAINER_ID=SYSTEM_UUID...
package main

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/redfish"
)

// The demo copies the certificate and its key into the container.
const certificateFile, keyFile = "/bmc/bmc.crt", "/bmc/bmc.key"

func main() {
	fmt.Fprintln(os.Stderr, "bmc:", run(os.Args[1:], os.Getenv("PASSWORD")))
	os.Exit(1)
}

func run(args []string, password string) error {
	if len(args) < 2 || password == "" {
		return errors.New("usage: PASSWORD=... bmc SOCKET PORT=CONTAINER_ID=SYSTEM_UUID")
	}
	failed := make(chan error)
	for _, node := range args[1:] {
		parts := strings.Split(node, "=")
		if len(parts) != 3 {
			return fmt.Errorf("%q is not PORT=CONTAINER_ID=SYSTEM_UUID", node)
		}
		server := &http.Server{Addr: ":" + parts[0], ReadHeaderTimeout: 10 * time.Second, TLSConfig: &tls.Config{MinVersion: tls.VersionTLS12},
			Handler: &redfish.Service{UUID: parts[2], User: "admin", Password: password, Machine: newContainer(args[0], parts[1])}}
		go func() { failed <- server.ListenAndServeTLS(certificateFile, keyFile) }()
	}
	return <-failed
}
