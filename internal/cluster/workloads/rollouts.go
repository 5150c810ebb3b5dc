// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package workloads

import (
	"encoding/json"
	"fmt"
	"strings"
)

// RolloutWaits says why a Deployment that keeps its old pods cannot roll out on a guarded claim for one node.
func (w *Workload) RolloutWaits(claim string) string {
	return fmt.Sprintf("a rollout of Deployment %s does not end by itself under guard: its new pod waits until the old one has left claim %s, "+
		"and its maxUnavailable lets the old one stop only when the new one is ready, or when you delete its ReplicaSet", w.Name, claim)
}

// StopFirst is the remedy for that, in words.
const StopFirst = "set spec.strategy.rollingUpdate.maxUnavailable to 100%"

// StopFirstStrategy is that remedy as a patch of spec.strategy.
func StopFirstStrategy() map[string]any {
	return map[string]any{"rollingUpdate": map[string]any{"maxUnavailable": "100%"}}
}

// PatchCommand returns a kubectl command that patches an object. It can be pasted into a shell as it is. The type is
// strategic, merge or json.
func PatchCommand(namespace, kind, name, patchType string, patch any) string {
	body, err := json.Marshal(patch)
	if err != nil {
		return "" // only patches of plain values are built here
	}
	return fmt.Sprintf("kubectl -n %s patch %s %s --type %s -p %s", namespace, kind, name, patchType, shellQuote(string(body)))
}

// shellQuote quotes a word for a POSIX shell.
func shellQuote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }
