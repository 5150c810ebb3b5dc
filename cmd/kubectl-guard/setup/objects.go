// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"encoding/json"
	"fmt"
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

// want adds an object to the plan, and reports whether the cluster has it.
func (p *planner) want(why string, o *unstructured.Unstructured) (inPlace bool) {
	if stored := p.get(o.GetAPIVersion(), o.GetKind(), o.GetNamespace(), o.GetName()); stored != nil {
		// Both take the same way through JSON, so that their numbers have the same type.
		has := newObject(o.GetAPIVersion(), o.GetKind(), o.GetNamespace(), o.GetName(), stored.Object)
		inPlace = equality.Semantic.DeepDerivative(o.Object, has.Object)
	}
	p.Objects = append(p.Objects, Object{o, why, inPlace})
	return inPlace
}

// bind binds a ClusterRole to a ServiceAccount, in a namespace or in the whole cluster. The binding has the role's name.
func (p *planner) bind(why, role, in string, to fields) {
	p.bindAs(why, role, in, "ClusterRole", role, to)
}

func (p *planner) bindAs(why, name, in, kind, role string, to fields) {
	binding := "RoleBinding"
	if in == "" {
		binding = "ClusterRoleBinding"
	}
	p.want(why, newObject(rbacV1, binding, in, name, fields{
		"roleRef": fields{"apiGroup": "rbac.authorization.k8s.io", "kind": kind, "name": role}, "subjects": []fields{to}}))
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
		if says := fmt.Sprintf("You may not read the kind %s, so this plan may be incomplete: run the command as an administrator.", kind); !slices.Contains(p.Found, says) {
			p.Found = append(p.Found, says)
		}
	default:
		p.failure = cmp.Or(p.failure, err)
	}
	return err == nil
}

// text returns a field of an object, or "".
func text(o *unstructured.Unstructured, path ...string) string {
	value, _, _ := unstructured.NestedString(o.Object, path...)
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
