// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package scan

import (
	"cmp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/internal/cluster/stateful"
)

// Find returns the workloads of arguments as kubectl takes them: NAME, TYPE/NAME, or TYPE followed by names.
// The name of a pod, or of another part, stands for its workload. A custom resource stands for itself, also below another.
func (f *Found) Find(args []string, types meta.RESTMapper) (out []*stateful.Workload, err error) {
	if first := args[0]; len(args) > 1 && !strings.Contains(strings.Join(args, ""), "/") && len(f.matches("", first, types)) == 0 && len(kindsOf(first, types)) > 0 {
		args = slices.Clone(args[1:])
		for i := range args {
			args[i] = first + "/" + args[i]
		}
	}
	for _, arg := range args {
		w, err := f.findOne(arg, types)
		if err != nil {
			return nil, err
		}
		if !slices.ContainsFunc(out, func(known *stateful.Workload) bool { return known.Ref == w.Ref }) {
			out = append(out, w)
		}
	}
	return out, nil
}

func (f *Found) findOne(arg string, types meta.RESTMapper) (*stateful.Workload, error) {
	kind, name, typed := strings.Cut(arg, "/")
	if !typed {
		kind, name = "", arg
	}
	if name == "" || typed && kind == "" || strings.Contains(name, "/") {
		return nil, cluster.Problemf(cluster.CodeUsage, "%q is not a workload: write NAME or TYPE/NAME, such as statefulset/db, and choose its namespace with -n", arg)
	}
	switch found := f.matches(kind, name, types); {
	case len(found) == 1:
		return found[0], nil
	case len(found) > 1:
		return nil, cluster.Problemf(cluster.CodeUsage, "%q may be %s or %s: write one of them", arg, found[0], found[1])
	case typed && len(kindsOf(kind, types)) == 0:
		return nil, cluster.Problemf(cluster.CodeUsage, "the cluster has no type %q: write TYPE/NAME, such as statefulset/db, and choose the namespace with -n", kind)
	default:
		return nil, cluster.Problemf(cluster.CodeNotFound, "%s has no workload %q with a PersistentVolumeClaim: kubectl guard scan lists what there is", f.Where(), arg)
	}
}

// matches returns the workloads with an object of this name. An empty kind is any.
func (f *Found) matches(kind, name string, types meta.RESTMapper) (out []*stateful.Workload) {
	kinds := kindsOf(kind, types)
	named := func(r stateful.Ref) bool {
		return r.Name == name && (kind == "" || slices.Contains(kinds, r.GroupKind()) || strings.EqualFold(kind, r.Kind) || strings.EqualFold(kind, r.GroupKind().String()))
	}
	for _, w := range f.Workloads {
		var match *stateful.Workload
		for _, p := range w.Parts {
			i := slices.IndexFunc(p.Chain, named)
			switch {
			case i < 0:
			case kind != "" && p.Chain[i].IsCustom():
				match = cmp.Or(match, &stateful.Workload{Namespace: w.Namespace, Ref: p.Chain[i]})
				match.Parts = append(match.Parts, p)
			default:
				match = w
			}
			if match == w {
				break
			}
		}
		if match != nil {
			out = append(out, match)
		}
	}
	return out
}

// kindsOf returns the kinds of a type as kubectl takes it, such as sts, statefulsets.apps or statefulsets.v1.apps.
func kindsOf(kind string, types meta.RESTMapper) (out []schema.GroupKind) {
	if kind == "" {
		return nil
	}
	versioned, resource := schema.ParseResourceArg(strings.ToLower(kind))
	for _, r := range []*schema.GroupVersionResource{versioned, new(resource.WithVersion(""))} {
		if r == nil {
			continue
		}
		kinds, _ := types.KindsFor(*r) // an unknown type has none
		for _, k := range kinds {
			out = append(out, k.GroupKind())
		}
	}
	return out
}
