// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// patience bounds each wait.
const patience = 5 * time.Minute

const app = `apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: diary, namespace: tutorial}
spec:
  workloadRef: {kind: StatefulSet, name: diary}
`

// play installs Holdfast and the diary, and breaks the diary's node twice.
func (c *cluster) play(ctx context.Context) error {
	if err := c.install(ctx); err != nil {
		return err
	}
	node, err := c.ofPod(ctx, "{.spec.nodeName}")
	if err != nil {
		return err
	}
	for _, act := range []func(context.Context, string) error{c.stopKubelet, c.cutPower, c.restorePower} {
		if err := act(ctx, node); err != nil {
			_ = c.show(ctx, "kubectl", "get", "nodes,pods,gsa,hi,fencingprofiles", "-A", "-o", "wide") // for whoever looks for the cause
			return err
		}
	}
	return nil
}

func (c *cluster) install(ctx context.Context) error {
	heading("Installing Holdfast, and guarding a diary that writes a line to its volume every second")
	if err := c.write("app.yaml", app); err != nil {
		return err
	}
	if err := c.showAll(ctx,
		"make --no-print-directory deploy REGISTRY= WITNESS_IMG= IMG="+managerImage,
		"kubectl apply -f docs/examples/diary.yaml -f "+profileFile+" -f "+stateDir+"/app.yaml",
		"kubectl -n tutorial rollout status statefulset/diary --timeout 5m", // Holdfast keeps only a pod in its Service that its kubelet has reported as Ready
		"kubectl -n tutorial wait gsa diary --for condition=Ready --timeout 5m",
		"kubectl -n tutorial get gsa"); err != nil {
		return err
	}
	volume, err := c.kubectl(ctx, "-n", "tutorial", "get", "pvc", "data-diary-0", "-o", "jsonpath={.spec.volumeName}")
	if err == nil && volume != "diary" {
		err = fmt.Errorf("the diary's claim is bound to the volume %q, and not to the one that all nodes share", volume)
	}
	return err
}

func (c *cluster) stopKubelet(ctx context.Context, node string) error {
	heading("1. The kubelet dies. The diary has to keep serving, and nobody may replace it")
	before, err := c.ofPod(ctx, "{.metadata.uid} {.status.containerStatuses[0].restartCount}")
	if err != nil {
		return err
	}
	if err := c.showAll(ctx,
		string(c.engine)+" exec "+node+" systemctl stop kubelet",
		"kubectl wait node "+node+" --for condition=Ready=Unknown --timeout 3m",
		"kubectl -n tutorial wait gsa diary --for condition=Held --timeout 1m",
		"kubectl -n tutorial get gsa"); err != nil {
		return err
	}
	fmt.Println("Kubernetes alone would have taken the pod out of its Service by now. The diary's last lines show that it serves and writes:")
	if err := c.awaitNewLine(ctx, func(writer string) bool { return writer == node }); err != nil {
		return err
	}
	fmt.Println("$ kubectl -n tutorial delete pod diary-0 --force")
	if _, err := c.kubectl(ctx, "-n", "tutorial", "delete", "pod", "diary-0", "--force"); err == nil || !strings.Contains(err.Error(), "Delete]") {
		return errors.Join(errors.New("the forced deletion was not refused by Holdfast"), err)
	}
	fmt.Println("The API server refuses that, because a second pod would write to the same volume.")
	if err := c.showAll(ctx,
		string(c.engine)+" exec "+node+" systemctl start kubelet",
		"kubectl -n tutorial wait gsa diary --for condition=Ready --timeout 3m"); err != nil {
		return err
	}
	after, err := c.ofPod(ctx, "{.metadata.uid} {.status.containerStatuses[0].restartCount}")
	if err == nil && after != before {
		err = errors.New("the diary was restarted")
	}
	return err
}

func (c *cluster) cutPower(ctx context.Context, node string) error {
	heading("2. The node loses power. The diary has to move, without a person")
	began := time.Now()
	if err := c.show(ctx, string(c.engine), "kill", node); err != nil {
		return err
	}
	if err := c.awaitNewLine(ctx, func(writer string) bool { return writer != node }); err != nil {
		return err
	}
	fmt.Printf("The diary serves on another node after %s, and has the lines of the lost one.\n", time.Since(began).Round(time.Second))
	if err := c.show(ctx, "kubectl", "get", "hostincidents"); err != nil {
		return err
	}
	proofs, err := c.kubectl(ctx, "get", "hostincidents", "-o", "jsonpath={.items[*].status.proof.strength}")
	if err == nil && proofs != "PowerOff" {
		err = fmt.Errorf("the proofs are %q, and not one reading of the BMC", proofs)
	}
	if err != nil {
		return err
	}
	writers, err := c.containers(ctx, "exec", controlPlane, "sh", "-c", "cut -d' ' -f2 "+storage+"/diary/diary | uniq")
	if err == nil && (len(strings.Fields(writers)) != 2 || strings.Fields(writers)[0] != node) {
		err = fmt.Errorf("the diary has to have the lines of %s, and then those of one other node, but has: %s", node, strings.Fields(writers))
	}
	return err
}

func (c *cluster) restorePower(ctx context.Context, node string) error {
	heading("3. The node returns. Holdfast has to clear it for new pods")
	if err := c.showAll(ctx,
		string(c.engine)+" start "+node,
		"kubectl wait hostincidents --all --for jsonpath={.status.step}=Closed --timeout 5m"); err != nil {
		return err
	}
	if err := c.await(ctx, node+" to lose its taints", func() bool {
		taints, err := c.kubectl(ctx, "get", "node", node, "-o", "jsonpath={.spec.taints}")
		return err == nil && taints == ""
	}); err != nil {
		return err
	}
	return c.showAll(ctx, "kubectl -n tutorial wait gsa diary --for condition=Ready --timeout 3m", "kubectl get nodes", "kubectl -n tutorial get gsa")
}

// awaitNewLine asks the diary's Service until it has two different last lines of such a node, and prints the diary's page.
func (c *cluster) awaitNewLine(ctx context.Context, isWriter func(node string) bool) error {
	lines := map[string]bool{}
	return c.await(ctx, "a new line of the diary", func() bool {
		page, _ := c.kubectl(ctx, "get", "--request-timeout", "2s", "--raw", "/api/v1/namespaces/tutorial/services/diary:80/proxy/") // it fails while the diary is down
		for line := range strings.Lines(page) {
			if words := strings.Fields(line); len(words) == 2 && isWriter(words[1]) {
				lines[words[0]] = true
			}
		}
		if len(lines) > 1 {
			fmt.Println(page)
		}
		return len(lines) > 1
	})
}

func (c *cluster) await(ctx context.Context, what string, reached func() bool) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	return await.Every(ctx, 500*time.Millisecond, what, func() (bool, error) { return reached(), nil })
}

func (c *cluster) ofPod(ctx context.Context, fields string) (string, error) {
	return c.kubectl(ctx, "-n", "tutorial", "get", "pod", "diary-0", "-o", "jsonpath="+fields)
}

// showAll runs commands whose arguments have no spaces.
func (c *cluster) showAll(ctx context.Context, commands ...string) error {
	for _, command := range commands {
		if err := c.show(ctx, strings.Fields(command)...); err != nil {
			return err
		}
	}
	return nil
}
