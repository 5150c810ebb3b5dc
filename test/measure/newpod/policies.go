// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// printer is a program that prints the policies for a server without MutatingAdmissionPolicy.
const printer = `package main

import (
	"encoding/json"
	"os"

	"github.com/holdfast-dev/holdfast/admission"
)

func main() { json.NewEncoder(os.Stdout).Encode(admission.Objects(admission.Identity{}, admission.Capabilities{})) }
`

// policiesOf returns the policies and bindings of a commit, by running [printer] in its source.
func policiesOf(ctx context.Context, commit string) (objects []client.Object, err error) {
	root, err := envtest.Root()
	if err != nil {
		return nil, err
	}
	source, err := os.MkdirTemp("", "holdfast-newpod-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(source)
	if err := os.WriteFile(filepath.Join(source, "printer.go"), []byte(printer), 0o600); err != nil {
		return nil, err
	}
	const script = `git -C "$0" archive -o "$PWD/source.tar" "$1" && tar -xf source.tar && go run printer.go`
	command := exec.CommandContext(ctx, "sh", "-c", script, root, commit)
	command.Dir = source
	command.Stderr = os.Stderr
	printed, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("print the policies of commit %s: %w", commit, err)
	}
	var list []*unstructured.Unstructured
	if err := json.Unmarshal(printed, &list); err != nil {
		return nil, fmt.Errorf("read the policies of commit %s: %w", commit, err)
	}
	for _, o := range list {
		objects = append(objects, o)
	}
	return objects, nil
}
