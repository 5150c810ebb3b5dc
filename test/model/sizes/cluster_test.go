// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Package sizes gives the controllers and the plugin large objects, and counts what they cost.
package sizes

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	goruntime "runtime"
	"strings"
	"sync"
	"testing"

	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	toolscache "k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/indexers"
	"github.com/holdfast-dev/holdfast/internal/cluster/trim"
	"github.com/holdfast-dev/holdfast/internal/host/power"
)

const (
	kib, mib = 1 << 10, 1 << 20
	// etcdLimit is the default of etcd's --max-request-bytes.
	etcdLimit = 1536 * kib
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// allocated returns the bytes that do allocates. The tests of this package run one at a time.
func allocated(do func()) int {
	var before, after goruntime.MemStats
	goruntime.ReadMemStats(&before)
	do()
	goruntime.ReadMemStats(&after)
	return int(after.TotalAlloc - before.TotalAlloc)
}

func uuid(n int) string { return fmt.Sprintf("4c4c4544-0042-3510-8052-b4c0%08x", n) }

func nodeName(n int) string { return fmt.Sprintf("worker-%04d.dc1.example.com", n) }

func newNode(n int) *corev1.Node {
	return &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: nodeName(n), Labels: map[string]string{corev1.LabelHostname: nodeName(n), corev1.LabelOSStable: "linux"}},
		Status: corev1.NodeStatus{NodeInfo: corev1.NodeSystemInfo{SystemUUID: uuid(n), BootID: uuid(n)},
			Conditions: []corev1.NodeCondition{{Type: corev1.NodeReady, Status: corev1.ConditionTrue}}}}
}

// store reads as the manager's cache does, with its indexes. The fake client decodes JSON for every read, and so cannot show costs.
type store struct {
	client.Client
	mu     sync.Mutex
	byKind map[string]toolscache.Indexer
	// read counts the objects that were returned, by kind.
	read map[string]int
}

func kindOf(o runtime.Object) string {
	return strings.TrimSuffix(reflect.TypeOf(o).Elem().Name(), "List")
}

func newStore(t *testing.T) *store {
	s := &store{byKind: map[string]toolscache.Indexer{}, read: map[string]int{}}
	for _, index := range append(indexers.All(), power.MachineIndex) {
		must(t, s.of(index.Object).AddIndexers(toolscache.Indexers{index.Name: func(o any) (keys []string, _ error) {
			for _, value := range index.Values(o.(client.Object)) {
				keys = append(keys, "/"+value, o.(client.Object).GetNamespace()+"/"+value)
			}
			return keys, nil
		}}))
	}
	return s
}

func (s *store) of(o runtime.Object) toolscache.Indexer {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.byKind[kindOf(o)] == nil {
		s.byKind[kindOf(o)] = toolscache.NewIndexer(toolscache.MetaNamespaceKeyFunc, toolscache.Indexers{"namespace": toolscache.MetaNamespaceIndexFunc})
	}
	return s.byKind[kindOf(o)]
}

func (s *store) count(o runtime.Object, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.read[kindOf(o)] += n
}

func (s *store) Get(_ context.Context, key client.ObjectKey, into client.Object, opts ...client.GetOption) error {
	found, there, _ := s.of(into).GetByKey(strings.TrimPrefix(key.String(), "/"))
	if s.count(into, 1); !there {
		return apierrors.NewNotFound(schema.GroupResource{Resource: kindOf(into)}, key.Name)
	}
	if !ptr.Deref((&client.GetOptions{}).ApplyOptions(opts).UnsafeDisableDeepCopy, false) {
		found = found.(runtime.Object).DeepCopyObject()
	}
	reflect.ValueOf(into).Elem().Set(reflect.ValueOf(found).Elem())
	return nil
}

func (s *store) List(_ context.Context, list client.ObjectList, opts ...client.ListOption) error {
	o := (&client.ListOptions{}).ApplyOptions(opts)
	var found []any
	switch all := s.of(list); {
	case o.FieldSelector != nil:
		r := o.FieldSelector.Requirements()[0]
		found, _ = all.ByIndex(r.Field, o.Namespace+"/"+r.Value)
	case o.Namespace != "":
		found, _ = all.ByIndex("namespace", o.Namespace)
	default:
		found = all.List()
	}
	items := make([]runtime.Object, 0, len(found))
	for _, f := range found {
		switch item := f.(client.Object); {
		case o.LabelSelector != nil && !o.LabelSelector.Matches(labels.Set(item.GetLabels())):
		case ptr.Deref(o.UnsafeDisableDeepCopy, false):
			items = append(items, item)
		default:
			items = append(items, item.DeepCopyObject())
		}
	}
	s.count(list, len(found))
	return meta.SetList(list, items)
}

// cluster is the manager's client. Its own store is the cache, and api has the objects whole.
type cluster struct {
	*store
	api    *store
	scheme *runtime.Scheme
}

func newCluster(t *testing.T, objects ...client.Object) *cluster {
	c := &cluster{store: newStore(t), api: newStore(t), scheme: runtime.NewScheme()}
	must(t, errors.Join(clientgoscheme.AddToScheme(c.scheme), v1alpha1.AddToScheme(c.scheme)))
	for _, o := range objects {
		o.SetResourceVersion("1")
		must(t, c.put(o))
	}
	return c
}

func (c *cluster) put(o client.Object) error {
	cached := o.DeepCopyObject().(client.Object)
	trim.ForCache(cached)
	return errors.Join(c.api.of(o).Update(o.DeepCopyObject()), c.of(o).Update(cached))
}

func (c *cluster) Scheme() *runtime.Scheme { return c.scheme }

func (c *cluster) RESTMapper() meta.RESTMapper {
	mapper := meta.NewDefaultRESTMapper(nil)
	mapper.Add(admissionv1.SchemeGroupVersion.WithKind("MutatingAdmissionPolicy"), meta.RESTScopeRoot)
	return mapper
}

func (c *cluster) Create(_ context.Context, o client.Object, _ ...client.CreateOption) error {
	if o.GetName() == "" { // a review
		return nil
	}
	return c.put(o)
}

// Patch stores the labels, annotations and finalizers that an object has. test/integration/crash sends real patches.
func (c *cluster) Patch(ctx context.Context, o client.Object, _ client.Patch, _ ...client.PatchOption) error {
	labels, annotations, finalizers := o.GetLabels(), o.GetAnnotations(), o.GetFinalizers()
	if err := c.api.Get(ctx, client.ObjectKeyFromObject(o), o); err != nil {
		return err
	}
	if _, app := o.(*v1alpha1.GuardedStatefulApp); !app {
		o.SetLabels(labels)
		o.SetAnnotations(annotations)
	}
	o.SetFinalizers(finalizers)
	return c.put(o)
}

func (c *cluster) Status() client.SubResourceWriter { return statusWriter{c: c} }

type statusWriter struct {
	client.SubResourceWriter
	c *cluster
}

func (w statusWriter) Update(_ context.Context, o client.Object, _ ...client.SubResourceUpdateOption) error {
	if g, app := o.(*v1alpha1.GuardedStatefulApp); app && trim.IsTrimmed(g) {
		return errors.New("a trimmed app is sent back")
	}
	return w.c.put(o)
}

// Patch takes the JSON patch of an app's status.
func (w statusWriter) Patch(ctx context.Context, o client.Object, patch client.Patch, _ ...client.SubResourcePatchOption) error {
	text, err := patch.Data(o)
	var steps []struct {
		Path  string
		Value json.RawMessage
	}
	if err := errors.Join(err, json.Unmarshal(text, &steps), w.c.api.Get(ctx, client.ObjectKeyFromObject(o), o)); err != nil || patch.Type() != types.JSONPatchType {
		return fmt.Errorf("a patch of type %s: %w", patch.Type(), err)
	}
	g := o.(*v1alpha1.GuardedStatefulApp)
	g.Status = v1alpha1.GuardedStatefulAppStatus{}
	return errors.Join(json.Unmarshal(steps[len(steps)-1].Value, &g.Status), w.c.put(g))
}
