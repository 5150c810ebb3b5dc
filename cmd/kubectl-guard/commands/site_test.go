// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package commands

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
	"sigs.k8s.io/yaml"
)

type (
	object = unstructured.Unstructured
	fields = map[string]any
)

// site is a cluster for setup, which serves every kind. test/integration/setup shows that an API server accepts what setup writes.
type site struct {
	*bench
	stored map[string]*object
	// applied are the keys of the objects of the last file.
	applied   []string
	forbidden string
}

func keyOf(o *object) string { return o.GetKind() + " " + o.GetNamespace() + "/" + o.GetName() }

// newSite returns a cluster with Holdfast, storage and three Nodes. Those have further labels and fields, in which NAME is their name.
func newSite(t *testing.T, labels, more string) *site {
	s := &site{bench: &bench{t: t}, stored: map[string]*object{}}
	s.client = interceptor.NewClient(nil, interceptor.Funcs{Get: s.get, List: s.list})
	for i := range 3 {
		s.addNode(i+1, labels, more)
	}
	s.add("GuardConfig /cluster", "spec: {fenceBudget: {count: 2}}")
	s.add("ServiceAccount holdfast-witness/holdfast-witness", "")
	s.add("CSIDriver /csi.example.com", "")
	return s
}

func (s *site) addNode(n int, labels, more string) {
	name := fmt.Sprint("node-", n)
	s.add("Node /"+name, strings.ReplaceAll("metadata: {labels: {kubernetes.io/os: linux, kubernetes.io/hostname: NAME, "+labels+"}}, "+more, "NAME", name))
}

// add stores an object, whose key is "Kind namespace/name".
func (s *site) add(key, body string) {
	o := &object{Object: s.parse("{" + body + "}")}
	kind, name, _ := strings.Cut(key, " ")
	namespace, name, _ := strings.Cut(name, "/")
	o.SetKind(kind)
	o.SetNamespace(namespace)
	o.SetName(name)
	s.store(o)
}

func (s *site) parse(text string) (out fields) {
	s.t.Helper()
	if err := yaml.Unmarshal([]byte(text), &out); err != nil {
		s.t.Fatalf("%v in:\n%s", err, text)
	}
	return out
}

// store fills in some of the API's defaults, among them those that differ from the zero value.
func (s *site) store(o *object) {
	defaults := func(of any, text string) {
		for key, value := range s.parse(text) {
			if _, has := of.(fields)[key]; !has {
				of.(fields)[key] = value
			}
		}
	}
	switch o.GetKind() {
	case "GuardConfig":
		defaults(o.Object["spec"], "{fenceBudget: {count: 2}, witness: {}, providers: {trusted: [aws, gce], minNodeAgeSeconds: 600}}")
		defaults(at(o.Object, "spec", "witness"), "{enabled: false, announceShutdowns: true, port: 7947}")
	case "FencingProfile":
		defaults(o.Object["spec"], "{awaitRebootSeconds: 600, minimumProof: PowerOff, floors: {confirmAfterSeconds: 5}}")
		for _, m := range methodsIn(o) {
			defaults(m, "{timeoutSeconds: 5, settleSeconds: 20}")
		}
	}
	s.stored[keyOf(o)] = o
}

// at follows a path of keys and indexes. It returns nil if a key is missing.
func at(value any, path ...any) any {
	for _, step := range path {
		if key, is := step.(string); is {
			object, _ := value.(fields)
			value = object[key]
		} else {
			value = value.([]any)[step.(int)]
		}
	}
	return value
}

func methodsIn(profile *object) (methods []fields) {
	for _, level := range at(profile.Object, "spec", "levels").([]any) {
		for _, m := range at(level, "methods").([]any) {
			methods = append(methods, m.(fields))
		}
	}
	return methods
}

// grant gives a ServiceAccount a rule in the whole cluster.
func (s *site) grant(namespace, account, rule string) {
	name := namespace + "-" + account
	s.add("ClusterRole /"+name, "rules: ["+rule+"]")
	s.add("ClusterRoleBinding /"+name, fmt.Sprintf("roleRef: {name: %s}, subjects: [{kind: ServiceAccount, namespace: %s, name: %s}]", name, namespace, account))
}

const (
	ofManager    = "{apiGroups: [guard.holdfast.dev], resources: [guardconfigs/status], verbs: [update]}"
	ofAttacher   = "{apiGroups: [storage.k8s.io], resources: [volumeattachments], verbs: [patch]}"
	ofPrometheus = "{apiGroups: [''], resources: [nodes/metrics], verbs: [get]}"
)

func kindOf(o client.Object) string {
	if kind := o.GetObjectKind().GroupVersionKind().Kind; kind != "" {
		return kind
	}
	return reflect.TypeOf(o).Elem().Name()
}

// answer copies stored values into an object or a list.
func answer(values fields, into any) error {
	text, err := json.Marshal(values)
	if err != nil {
		return err
	}
	return json.Unmarshal(text, into)
}

func (s *site) get(_ context.Context, _ client.WithWatch, key client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	if kindOf(into) == s.forbidden {
		return apierrors.NewForbidden(schema.GroupResource{}, key.Name, nil)
	}
	o := s.stored[kindOf(into)+" "+key.String()]
	if o == nil {
		return apierrors.NewNotFound(schema.GroupResource{}, key.Name)
	}
	served := maps.Clone(o.Object)
	served["apiVersion"] = into.GetObjectKind().GroupVersionKind().GroupVersion().String()
	return answer(served, into)
}

func (s *site) list(_ context.Context, _ client.WithWatch, into client.ObjectList, options ...client.ListOption) error {
	kind := into.GetObjectKind().GroupVersionKind()
	if kind.Empty() {
		kind.Kind = reflect.TypeOf(into).Elem().Name()
	}
	if kind.Kind == s.forbidden+"List" {
		return apierrors.NewForbidden(schema.GroupResource{}, "", nil)
	}
	asked, items := (&client.ListOptions{}).ApplyOptions(options), []fields{}
	for _, key := range slices.Sorted(maps.Keys(s.stored)) {
		o := s.stored[key]
		if o.GetKind()+"List" != kind.Kind || asked.Namespace != "" && asked.Namespace != o.GetNamespace() {
			continue
		}
		if asked.LabelSelector == nil || asked.LabelSelector.Matches(labels.Set(o.GetLabels())) {
			items = append(items, maps.Clone(o.Object))
			items[len(items)-1]["apiVersion"] = kind.GroupVersion().String()
		}
	}
	return answer(fields{"kind": kind.Kind, "items": items}, into)
}

// file writes a list of BMCs, and returns the flag for it.
func (s *site) file(rows string) string {
	path := filepath.Join(s.t.TempDir(), "servers.csv")
	if err := os.WriteFile(path, []byte(rows), 0o600); err != nil {
		s.t.Fatal(err)
	}
	return " --bmcs " + path
}

// setUp runs setup, which must succeed, and returns the objects that it prints.
func (s *site) setUp(flags string) map[string]*object {
	s.t.Helper()
	if code := s.run(strings.Fields("setup " + flags)...); code != 0 {
		s.t.Fatalf("setup %s ends with %d: %s", flags, code, s.errOut)
	}
	printed := map[string]*object{}
	for document := range strings.SplitSeq("\n"+s.out, "\n---\n") {
		if o := (&object{Object: s.parse(document)}); o.Object != nil {
			if printed[keyOf(o)] != nil {
				s.t.Fatalf("%s is printed twice", keyOf(o))
			}
			printed[keyOf(o)] = o
		}
	}
	return printed
}

// sync applies the output of setup in the harshest way: it replaces each object, and prunes those that only the last file had.
func (s *site) sync(flags string) {
	s.t.Helper()
	printed := s.setUp(flags)
	for _, key := range s.applied {
		delete(s.stored, key)
	}
	for _, o := range printed {
		s.store(o)
	}
	s.applied = slices.Collect(maps.Keys(printed))
}

var wrapping = regexp.MustCompile(`\n#  +`)

// says checks that the last output has all words in this order, and none of those that begin with "no: ".
func (s *site) says(words ...string) {
	s.t.Helper()
	all := wrapping.ReplaceAllString(s.out, " ")
	rest := all
	for _, word := range words {
		if word, absent := strings.CutPrefix(word, "no: "); absent {
			if strings.Contains(all, word) {
				s.t.Errorf("the output has %q:\n%s", word, s.out)
			}
		} else if _, after, found := strings.Cut(rest, word); found {
			rest = after
		} else {
			s.t.Errorf("the output lacks %q in its place:\n%s", word, s.out)
		}
	}
}
