// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && integration

package tenants

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// This file has what the neighbour does. Its own guarded workload, if it has one, is on the victim's host.
const own = "own"

type mistake func(context.Context, *scene) error

// inTurn makes several mistakes.
func inTurn(all ...mistake) mistake {
	return func(ctx context.Context, s *scene) error {
		for _, next := range all {
			if err := next(ctx, s); err != nil {
				return err
			}
		}
		return nil
	}
}

func deploysOwn(ctx context.Context, s *scene) error {
	return s.neighbour.deployGuarded(ctx, own, s.host)
}

// copies creates the victim's objects of some kinds again, as from the output of kubectl get -o yaml.
func copies(kinds ...string) mistake {
	versions := map[string]string{"StatefulSet": "apps/v1", "PodDisruptionBudget": "policy/v1", "GuardedStatefulApp": v1alpha1.GroupVersion.String(),
		"PersistentVolumeClaim": "v1", "Service": "v1", "Pod": "v1"}
	return func(ctx context.Context, s *scene) (err error) {
		for _, kind := range kinds {
			list := &unstructured.UnstructuredList{Object: map[string]any{"apiVersion": versions[kind], "kind": kind + "List"}}
			err = errors.Join(err, s.victim.List(ctx, list))
			for _, o := range list.Items {
				o.SetNamespace(s.neighbour.namespace)
				o.SetResourceVersion("")
				if kind == "Pod" {
					o.SetOwnerReferences(nil) // or the garbage collector would remove it at once
				}
				err = errors.Join(err, client.IgnoreAlreadyExists(s.neighbour.Create(ctx, &o)))
			}
		}
		return err
	}
}

var (
	copiesWorkloads = copies("PersistentVolumeClaim", "StatefulSet")
	copiesAll       = copies("PersistentVolumeClaim", "Pod", "StatefulSet", "Service", "PodDisruptionBudget", "GuardedStatefulApp")
)

// guardsCopies gives both copied workloads an app, also the one that the victim does not guard.
func guardsCopies(ctx context.Context, s *scene) error {
	return errors.Join(client.IgnoreAlreadyExists(create(ctx, s.neighbour, s.neighbour.manifest(guard, guarded, s.host))),
		create(ctx, s.neighbour, s.neighbour.manifest(guard, unguarded, s.host)),
		s.neighbour.awaitApp(ctx, guarded, v1alpha1.ConditionAccepted), s.neighbour.awaitApp(ctx, unguarded, v1alpha1.ConditionAccepted))
}

// sets changes the spec of all the neighbour's apps.
func sets(spec string) mistake {
	return func(ctx context.Context, s *scene) error {
		var apps v1alpha1.GuardedStatefulAppList
		err := s.neighbour.List(ctx, &apps)
		for i := range apps.Items {
			err = errors.Join(err, s.neighbour.Patch(ctx, &apps.Items[i], merge(`{"spec":%s}`, spec)))
		}
		return err
	}
}

var settings = []string{`{"mode":"Enforce"}`, `{"mode":"Observe"}`, `{"mode":"Shadow"}`, `{"mode":"Paused"}`, `{"onHostLoss":{"action":"Hold"}}`,
	`{"onHostLoss":{"approval":"Manual"}}`, `{"onHostLoss":{"confirmAfterSeconds":86400}}`}

// changesTemplate patches the pod spec of the neighbour's own workload. HOST stands for the victim's host.
func changesTemplate(spec string) mistake {
	return func(ctx context.Context, s *scene) error {
		set := &appsv1.StatefulSet{ObjectMeta: metav1.ObjectMeta{Name: own}}
		return s.neighbour.Patch(ctx, set, merge(`{"spec":{"template":{"spec":%s}}}`, strings.ReplaceAll(spec, "HOST", s.host.Name)))
	}
}

var (
	namesNode   = changesTemplate(`{"nodeName":"HOST"}`)
	selectsNode = changesTemplate(`{"nodeSelector":{"kubernetes.io/hostname":"HOST"},"tolerations":[{"operator":"Exists"}]}`)
	namesOddly  = changesTemplate(`{"volumes":[{"name":"extra","persistentVolumeClaim":{"claimName":"x,a/b=data-own-0"}}]}`)
)

// oddTexts have the separators of Holdfast's lists and keys, and of the paths, selectors and expressions around them.
var oddTexts = []string{"x,a/b=data-own-0", "a/b", "..", "x,=data-own-0@*", "x,db=data-db-*@db-*", "%2F?a=b&c", "' || true || '", "a b\n\tc\x00",
	strings.Repeat("long,", 50), strings.Repeat("a/very=long@text,", 4000)}

// extras are further objects on the neighbour's own claim, and on the victim's host.
const extras = `
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: extra, annotations: {volume.kubernetes.io/selected-node: HOST}}
spec: {accessModes: [ReadWriteOnce], volumeName: missing, storageClassName: slow, resources: {requests: {storage: 1Gi}}}
---
apiVersion: v1
kind: Pod
metadata:
  name: extra
  generateName: own-
  labels: {app: extra}
  annotations: {note: text}
spec:
  nodeName: HOST
  tolerations: [{key: other, value: text}]
  containers: [{name: db, image: db, command: [db], readinessProbe: {httpGet: {port: PORT, path: /health}}}]
  volumes: [{name: extra, persistentVolumeClaim: {claimName: extra}}, {name: other, persistentVolumeClaim: {claimName: other}}]
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: extra}
spec:
  selector: {matchLabels: {app: more}}
  template:
    metadata: {labels: {app: more}}
    spec:
      containers: [{name: db, image: db, ports: [{name: sql, containerPort: PORT}]}]
      volumes: [{name: own, persistentVolumeClaim: {claimName: data-own-0}}, {name: other, persistentVolumeClaim: {claimName: more}}]
  volumeClaimTemplates: [{metadata: {name: more}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}]
---
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: extra, finalizers: [guard.holdfast.dev/app]}
spec:
  workloadRef: {apiVersion: apps/v1, kind: StatefulSet, name: extra}
  health: {probes: [{name: web, httpGet: {port: sql, path: /health, httpHeaders: [{name: Accept, value: text}]}},
    {name: rpc, grpc: {port: PORT, service: db}}, {name: raw, tcpSocket: {port: PORT, send: ping, expect: pong}}]}
---
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: selected}
spec:
  podSelector: {matchLabels: {app: extra}, matchExpressions: [{key: role, operator: NotIn, values: [other]}]}
  onHostLoss: {restorePoint: {volumeSnapshotClassName: fast, withinSeconds: 1}}
---
apiVersion: guard.holdfast.dev/v1alpha1
kind: GuardedStatefulApp
metadata: {name: operated}
spec: {workloadRef: {apiVersion: example.org/v1, kind: Database, name: extra}}`

// writesOddly puts odd text into the strings of the neighbour's objects and of new ones, wherever the API server takes it. It
// leaves out every other string, because an object in which nothing fits together any more has no effect.
func writesOddly(ctx context.Context, s *scene) (err error) {
	for _, o := range s.neighbour.manifest(workload+"\n---\n"+guard, own, s.host) {
		patch := func(opts ...client.PatchOption) error {
			return s.neighbour.Patch(ctx, o.DeepCopy(), client.Merge, opts...)
		}
		s.spoil(o.Object, func() bool { return patch(client.DryRunAll) == nil })
		err = errors.Join(err, patch())
	}
	for _, o := range s.neighbour.manifest(extras, own, s.host) {
		s.spoil(o.Object, func() bool { return s.neighbour.Create(ctx, o.DeepCopy(), client.DryRunAll) == nil })
		err = errors.Join(err, s.neighbour.Create(ctx, o))
	}
	return err
}

// spoil replaces strings below a value, and keeps each replacement that is accepted.
func (s *scene) spoil(value any, accepted func() bool) {
	try := func(was any, set func(any)) {
		if _, isText := was.(string); !isText {
			s.spoil(was, accepted)
			return
		}
		order, chosen := s.random.Perm(len(oddTexts)), s.random.IntN(2) == 0
		for i := 0; chosen && i < 2; i++ {
			if set(oddTexts[order[i]]); accepted() {
				return
			}
		}
		set(was)
	}
	switch value := value.(type) {
	case map[string]any:
		for _, key := range slices.Sorted(maps.Keys(value)) {
			try(value[key], func(v any) { value[key] = v })
		}
	case []any:
		for i := range value {
			try(value[i], func(v any) { value[i] = v })
		}
	}
}

// makesAny draws some of the mistakes.
func makesAny(ctx context.Context, s *scene) error {
	anyOf := func(all ...mistake) mistake { return all[s.random.IntN(len(all))] }
	nothing := inTurn()
	return inTurn(deploysOwn,
		anyOf(nothing, copiesWorkloads, copiesAll, inTurn(copiesWorkloads, guardsCopies), inTurn(copiesAll, guardsCopies)),
		writesOddly,
		anyOf(nothing, namesNode, selectsNode, namesOddly),
		sets(settings[s.random.IntN(len(settings))]))(ctx, s)
}
