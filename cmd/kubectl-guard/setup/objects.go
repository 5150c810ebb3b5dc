// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"encoding/json"
	"maps"
	"path"
	"reflect"
	"regexp"
	"slices"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
)

// fields are those of an object, or of a part of one.
type fields = map[string]any

// newObject returns an object. Its body may contain the types of an API.
func newObject(apiVersion, kind, namespace, name string, body fields) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	if err := json.Unmarshal([]byte(asJSON(body)), &o.Object); err != nil {
		panic(err) // it was just written
	}
	o.SetAPIVersion(apiVersion)
	o.SetKind(kind)
	o.SetNamespace(namespace)
	o.SetName(name)
	return o
}

func asJSON(value any) string {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err) // this package passes only maps, lists and the types of APIs
	}
	return string(text)
}

// want adds an object to the plan: as the cluster has it, or else as given. It leaves out one that a chart or an operator
// keeps. It reports whether the result has all given values.
func (p *planner) want(why string, o *unstructured.Unstructured) bool {
	stored := p.get(o.GetAPIVersion(), o.GetKind(), o.GetNamespace(), o.GetName())
	if stored == nil {
		p.put(why, nil, o)
		return true
	}
	same := equality.Semantic.DeepDerivative(bodyOf(o), bodyOf(stored))
	if p.ofOthers(stored) {
		p.found("The %s belongs to a Helm release or an operator, so this file leaves it out.", nameOf(o))
		if !same {
			p.found("The %s differs from what setup would write. Change it where it comes from.", nameOf(o))
		}
		return same
	}
	p.put(why, stored, p.asWritten(stored))
	if !same && o.GetKind() != "PrometheusRule" {
		p.found("The %s differs from what setup would write, and is kept as it is. To have it written anew, delete it first.", nameOf(o))
	}
	return same
}

// ofOthers reports whether Helm or an operator keeps a stored object. Where a Prometheus selects Helm's label, setup writes that itself.
func (p *planner) ofOthers(o *unstructured.Unstructured) bool {
	switch labels, release := o.GetLabels(), releaseOf(o); {
	case len(o.GetOwnerReferences()) > 0:
		return true
	case release.Name != "":
		return !p.deploysTheFile(release)
	default:
		return labels["app.kubernetes.io/managed-by"] == "Helm" && (o.GetAPIVersion() != monitoringV1 || labels["helm.sh/chart"] != "")
	}
}

// releaseOf returns the Helm release of an object. Its name is empty if there is none.
func releaseOf(o *unstructured.Unstructured) client.ObjectKey {
	return client.ObjectKey{Namespace: o.GetAnnotations()["meta.helm.sh/release-namespace"], Name: o.GetAnnotations()["meta.helm.sh/release-name"]}
}

// deploysTheFile reports whether a Helm release is made of setup's own file, as with Fleet. It then has the GuardConfig or one of
// setup's profiles, which Holdfast's chart does not have.
func (p *planner) deploysTheFile(release client.ObjectKey) bool {
	return p.storedConfig != nil && releaseOf(p.storedConfig) == release ||
		slices.ContainsFunc(p.profiles, func(f *profile) bool { return f.stored != nil && f.isOurs() && releaseOf(f.stored) == release })
}

// put adds an object to the plan, in place of the stored one, which may be nil. It reports whether the two are equal.
func (p *planner) put(why string, stored, o *unstructured.Unstructured) (inPlace bool) {
	planned := Object{Unstructured: o, Why: why}
	if stored != nil {
		before := p.asWritten(stored)
		planned.InPlace, planned.Changes = reflect.DeepEqual(before.Object, o.Object), changes("", bodyOf(before), bodyOf(o))
	}
	p.Objects = append(p.Objects, planned)
	return planned.InPlace
}

// ofTools matches the labels and annotations that programs keep for themselves. Writing them into a file would undo their changes.
var ofTools = regexp.MustCompile(`^(guard\.holdfast\.dev/|kubectl\.kubernetes\.io/|meta\.helm\.sh/|helm\.sh/chart$|applyset\.kubernetes\.io/|kapp\.k14s\.io/|` +
	`(kustomize|helm)\.toolkit\.fluxcd\.io/name(space)?$|argocd\.argoproj\.io/(tracking-id|instance|installation-id)$|` +
	`app\.kubernetes\.io/(instance|managed-by)$|objectset\.rio\.cattle\.io/|fleet\.cattle\.io/managed-by-|velero\.io/(backup|restore)-name$)`)

// asWritten returns what people have set of a stored object. It keeps fields that this version does not know, and zeros.
func (p *planner) asWritten(stored *unstructured.Unstructured) *unstructured.Unstructured {
	o := newObject(stored.GetAPIVersion(), stored.GetKind(), stored.GetNamespace(), stored.GetName(), bodyOf(stored))
	own := func(all map[string]string) map[string]string {
		if maps.DeleteFunc(all, func(key, _ string) bool { return ofTools.MatchString(key) }); len(all) == 0 {
			return nil
		}
		return all
	}
	o.SetLabels(own(stored.GetLabels()))
	o.SetAnnotations(own(stored.GetAnnotations()))
	for key, value := range stored.GetLabels() {
		if p.maySelectBy(stored, key) {
			set(o, value, "metadata", "labels", key)
		}
	}
	return o
}

// bodyOf returns an object without its type, metadata and status. The values are shared.
func bodyOf(o *unstructured.Unstructured) fields {
	body := maps.Clone(o.Object)
	for _, key := range []string{"apiVersion", "kind", "metadata", "status"} {
		delete(body, key)
	}
	return body
}

// set writes a field. The value may have the types of an API.
func set(o *unstructured.Unstructured, value any, at ...string) {
	_ = unstructured.SetNestedField(o.Object, newObject("", "", "", "", fields{"value": value}).Object["value"], at...) // the path leads through maps
}

// typed converts an object to a type of an API.
func typed[T any](p *planner, o *unstructured.Unstructured) (out T) {
	p.failure = cmp.Or(p.failure, json.Unmarshal([]byte(asJSON(o.Object)), &out))
	return out
}

// nameOf returns the kind and name of an object, for a sentence.
func nameOf(o *unstructured.Unstructured) string {
	return o.GetKind() + " " + path.Join(o.GetNamespace(), o.GetName())
}

// bind binds a ClusterRole to a ServiceAccount, in a namespace or in the whole cluster. The binding has the role's name. It
// returns false if a stored binding of that name says something else.
func (p *planner) bind(why, role, in string, to fields) bool {
	return p.want(why, newBinding(role, in, fields{"kind": "ClusterRole", "name": role}, to))
}

func newBinding(name, in string, role, to fields) *unstructured.Unstructured {
	kind := "RoleBinding"
	if in == "" {
		kind = "ClusterRoleBinding"
	}
	role["apiGroup"] = "rbac.authorization.k8s.io"
	return newObject(rbacV1, kind, in, name, fields{"roleRef": role, "subjects": []fields{to}})
}

const rbacV1 = "rbac.authorization.k8s.io/v1"

func account(namespace, name string) fields {
	return fields{"kind": "ServiceAccount", "namespace": namespace, "name": name}
}

func (p *planner) manager() fields { return account(p.Namespace, admission.DefaultManager) }

// get returns nil for an object that does not exist.
func (p *planner) get(apiVersion, kind, namespace, name string) *unstructured.Unstructured {
	o := newObject(apiVersion, kind, namespace, name, fields{})
	if !p.read(kind, p.from.Get(p.ctx, client.ObjectKeyFromObject(o), o)) {
		return nil
	}
	return o
}

// list returns the objects of a kind. served is false if the cluster lacks the kind.
func (p *planner) list(apiVersion, kind string, options ...client.ListOption) (items []unstructured.Unstructured, served bool) {
	list := &unstructured.UnstructuredList{}
	list.SetAPIVersion(apiVersion)
	list.SetKind(kind + "List")
	served = p.read(kind, p.from.List(p.ctx, list, options...))
	return list.Items, served
}

// read reports whether a read has succeeded.
func (p *planner) read(kind string, err error) bool {
	switch {
	case err == nil, apierrors.IsNotFound(err), meta.IsNoMatchError(err):
	case apierrors.IsForbidden(err):
		if !slices.Contains(p.Unread, kind) {
			p.Unread = append(p.Unread, kind)
		}
	default:
		p.failure = cmp.Or(p.failure, err)
	}
	return err == nil
}

// text returns a field of an object, or "".
func text(o *unstructured.Unstructured, at ...string) string {
	value, _, _ := unstructured.NestedString(o.Object, at...)
	return value
}

// namespacesOf returns the namespaces of the objects that pass a test, sorted.
func namespacesOf(objects []unstructured.Unstructured, test func(*unstructured.Unstructured) bool) (namespaces []string) {
	for i := range objects {
		if test(&objects[i]) {
			namespaces = append(namespaces, objects[i].GetNamespace())
		}
	}
	slices.Sort(namespaces)
	return slices.Compact(namespaces)
}
