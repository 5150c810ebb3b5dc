// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command webhook is an admission webhook that allows everything. It stands for any server that the API server needs.
package main

import (
	"encoding/json"
	"log"
	"net/http"
	"time"
)

func main() {
	server := &http.Server{Addr: ":8443", Handler: http.HandlerFunc(allow), ReadHeaderTimeout: 10 * time.Second}
	log.Fatal(server.ListenAndServeTLS("/tls.crt", "/tls.key"))
}

func allow(w http.ResponseWriter, r *http.Request) {
	var review struct{ Request struct{ UID string } }
	if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	if err := json.NewEncoder(w).Encode(map[string]any{"apiVersion": "admission.k8s.io/v1", "kind": "AdmissionReview",
		"response": map[string]any{"uid": review.Request.UID, "allowed": true}}); err != nil {
		log.Print(err)
	}
}
