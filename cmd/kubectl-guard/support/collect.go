// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package support collects what a maintainer needs to find a fault, without secrets and without the names of a cluster.
package support

import (
	"context"
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
)

// File is one file of a bundle.
type File struct {
	Name    string
	Content []byte
}

// Bundle is what was collected.
type Bundle struct {
	Files []File
	// Missing says what could not be read, and why.
	Missing []string
}

// Collect reads a bundle from a cluster, with the rights of the caller. What they do not allow is left out. status is
// the text of kubectl guard status.
func Collect(ctx context.Context, c *cluster.Cluster, status string, showNames bool) (*Bundle, error) {
	out, names := &Bundle{}, newRedactor()
	objects := make([][]map[string]any, len(kinds))
	for i, k := range kinds {
		list := unstructured.UnstructuredList{}
		list.SetGroupVersionKind(k.GroupVersionKind)
		if err := c.List(ctx, &list); err != nil {
			out.Missing = append(out.Missing, fmt.Sprintf("%s: %v", k.Kind, err))
			continue
		}
		for j := range list.Items {
			o := &list.Items[j]
			if k.wants != nil && !k.wants(o) {
				continue
			}
			trimmed := k.trim(o)
			names.learnObject(k.called, o, trimmed)
			objects[i] = append(objects[i], trimmed)
		}
	}
	logs, missing := readLogs(ctx, c)
	out.Missing = append(out.Missing, missing...)
	if showNames {
		names = nil
	}
	for i, k := range kinds {
		var docs []string
		for _, o := range objects[i] {
			text, err := yaml.Marshal(names.value(o))
			if err != nil {
				return nil, fmt.Errorf("write %s: %w", k.Kind, err)
			}
			docs = append(docs, string(text))
		}
		out.Files = append(out.Files, File{k.file(), []byte(strings.Join(docs, "---\n"))})
	}
	for _, f := range append(logs, File{"status.txt", []byte(status)}) {
		out.Files = append(out.Files, File{names.text(f.Name), []byte(names.text(string(f.Content)))})
	}
	for i, m := range out.Missing {
		out.Missing[i] = names.text(m)
	}
	return out, nil
}

// Limits of the log of one container.
const (
	logLines = 20_000
	logBytes = 10 << 20
)

// managerLabels select the managers' pods. Helm and OLM install them in any namespace, which other operators may share.
var managerLabels = client.MatchingLabels(admission.ManagerLabels())

// readLogs returns the logs of the managers, and those of their containers before the last restart.
func readLogs(ctx context.Context, c *cluster.Cluster) (files []File, missing []string) {
	var pods corev1.PodList
	err := c.List(ctx, &pods, managerLabels)
	if apierrors.IsForbidden(err) { // the caller may have rights in Holdfast's namespace only
		err = c.List(ctx, &pods, managerLabels, client.InNamespace(admission.DefaultNamespace))
	}
	if err != nil {
		return nil, []string{"logs: " + err.Error()}
	}
	for _, pod := range pods.Items {
		for _, container := range pod.Status.ContainerStatuses {
			for _, previous := range []bool{false, true} {
				if previous && container.RestartCount == 0 {
					continue
				}
				name := "logs/" + pod.Name + "-" + container.Name + ".log"
				if previous {
					name = strings.TrimSuffix(name, ".log") + "-previous.log"
				}
				log, err := c.Logs(ctx, pod.Namespace, pod.Name, &corev1.PodLogOptions{Container: container.Name, Previous: previous, Timestamps: true,
					TailLines: new(int64(logLines)), LimitBytes: new(int64(logBytes))})
				if err != nil {
					missing = append(missing, fmt.Sprintf("%s: %v", name, err))
					continue
				}
				files = append(files, File{name, log})
			}
		}
	}
	return files, missing
}
