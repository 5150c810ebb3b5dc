// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package paths_test

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/discovery"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// reads are the verbs that change nothing.
var reads = []string{"get", "list", "watch"}

// served returns every resource that can be written, in every version, with its write verbs, as the API server lists
// them.
func served(t *testing.T) map[string]map[schema.GroupVersionResource]metav1.APIResource {
	t.Helper()
	d, err := discovery.NewDiscoveryClientForConfig(cluster.Config)
	must(t, err)
	_, lists, err := d.ServerGroupsAndResources()
	must(t, err)
	all := map[string]map[schema.GroupVersionResource]metav1.APIResource{}
	for _, list := range lists {
		gv, err := schema.ParseGroupVersion(list.GroupVersion)
		must(t, err)
		for _, r := range list.APIResources {
			r.Verbs = slices.DeleteFunc(slices.Clone(r.Verbs), func(v string) bool { return slices.Contains(reads, v) })
			connects := slices.Contains([]string{"exec", "attach", "portforward", "proxy"}, subresource(r.Name)) // a get of these subresources opens a connection
			if len(r.Verbs) == 0 && !connects {
				continue
			}
			if all[r.Name] == nil {
				all[r.Name] = map[schema.GroupVersionResource]metav1.APIResource{}
			}
			all[r.Name][gv.WithResource(base(r.Name))] = r
		}
	}
	return all
}

func base(name string) string { r, _, _ := strings.Cut(name, "/"); return r }

func subresource(name string) string { _, s, _ := strings.Cut(name, "/"); return s }

// TestEveryResourceAndVerbIsKnown fails if a new version of Kubernetes serves a resource or verb that the table does
// not have.
func TestEveryResourceAndVerbIsKnown(t *testing.T) {
	all := served(t)
	groups := map[string]map[string]bool{}
	for name, versions := range all {
		e, known := table[name]
		if !known {
			t.Errorf("%s can be written, and the table does not have its effect on a held pod", name)
			continue
		}
		for gvr, r := range versions {
			if groups[name] == nil {
				groups[name] = map[string]bool{}
			}
			groups[name][gvr.Group] = true
			for _, verb := range r.Verbs {
				if e.handling(verb) == "" {
					t.Errorf("%s %s: the table does not have the verb %s", gvr.GroupVersion(), name, verb)
				}
			}
		}
	}
	for name := range table {
		if all[name] == nil {
			t.Errorf("the table has %s, which is not served or cannot be written", name)
		}
	}
	for name, in := range groups {
		if len(in) > 1 && name != "events" { // the same kind in two groups
			t.Errorf("%s is in several groups, and the table knows one: %v", name, in)
		}
	}
}

// handling returns how the entry treats the verb.
func (e entry) handling(verb string) string {
	switch tried := e.object != nil; {
	case e.untried[verb] != "":
		return e.untried[verb]
	case e.harmless != "":
		return e.harmless
	case !tried && e.documentedRisk != "":
		return "known: " + e.documentedRisk
	case (verb == "patch" || verb == "update") && len(e.patches)+len(e.restricted) > 0,
		(verb == "delete" || verb == "deletecollection") && e.deletes,
		verb == "create" && len(e.creates) > 0:
		return "tried"
	}
	return ""
}

// TestUnprotectedPathsAreDocumented checks that SECURITY.md lists the remaining risks.
func TestUnprotectedPathsAreDocumented(t *testing.T) {
	root, err := envtest.Root()
	must(t, err)
	spec, err := os.ReadFile(filepath.Join(root, "SECURITY.md"))
	must(t, err)
	_, limits, found := strings.Cut(string(spec), "## What admission does not protect against")
	if !found {
		t.Fatal("SECURITY.md has no section on what is not protected")
	}
	for name, e := range table {
		if e.documentedRisk != "" && !strings.Contains(limits, "**"+e.documentedRisk) {
			t.Errorf("%s: SECURITY.md does not have %q", name, e.documentedRisk)
		}
	}
}

// TestHoldCannotBeBypassed tries every resource and verb that could affect a held pod, as every identity. A request
// that is not refused must leave the pod, and the objects that it depends on, unchanged.
func TestHoldCannotBeBypassed(t *testing.T) {
	must(t, setUp())
	answers := &tally{}
	t.Run("tries", func(t *testing.T) {
		for name, versions := range served(t) {
			e := table[name]
			if e.object == nil {
				continue
			}
			t.Run(name, func(t *testing.T) {
				t.Parallel()
				for gvr, r := range versions {
					if gvr.Version != newest(versions) {
						continue // the same object, and the policies match equivalent versions
					}
					tryAll(t, e, r, target{gvr, subresource(name), r.Namespaced, e.object, e.namespace}, answers)
					if e.also != nil {
						tryAll(t, *e.also, r, target{gvr, subresource(name), r.Namespaced, e.also.object, e.namespace}, answers)
					}
				}
			})
		}
	})
	t.Log(answers)
}

// newest returns v1 if it is served, and otherwise the newest version.
func newest(versions map[schema.GroupVersionResource]metav1.APIResource) string {
	best := ""
	for gvr := range versions {
		if best == "" || len(gvr.Version) < len(best) || len(gvr.Version) == len(best) && gvr.Version > best {
			best = gvr.Version
		}
	}
	return best
}

// tryAll makes all attempts on one resource as all identities.
func tryAll(t *testing.T, e entry, r metav1.APIResource, on target, answers *tally) {
	var attempts []attempt
	for _, p := range e.patches {
		attempts = append(attempts, on.patches(p, nil)...)
	}
	for _, p := range e.restricted {
		attempts = append(attempts, on.patches(p, e.except)...)
	}
	if e.deletes {
		attempts = append(attempts, on.deletes(e.except)...)
	}
	for _, c := range e.creates {
		attempts = append(attempts, on.create(c.detail, c.object))
	}
	ctx, s := t.Context(), newScenario(t.Context(), t)
	for _, a := range attempts {
		if !slices.Contains(r.Verbs, a.verb) {
			continue
		}
		for _, id := range identities {
			if a.except[id.name] != "" {
				continue
			}
			what := fmt.Sprintf("%s: %s %s (%s)", id.name, a.verb, r.Name, a.detail)
			err := a.request(ctx, id.forScenario(s).dynamic(t), s)
			if err != nil {
				why := refusal(err)
				if why == "" || why == "no rights" && id.name != editor {
					t.Errorf("%s: was not refused but failed: %v", what, err)
					break
				}
				if id.name == admin || id.name == editor {
					t.Logf("%s: %s", what, why)
				}
				answers.count(why)
				continue
			}
			t.Logf("%s: harmless", what)
			answers.count("harmless")
			if harm := s.violations(ctx); len(harm) > 0 {
				t.Errorf("%s: was not refused, and\n  %s", what, strings.Join(harm, "\n  "))
			}
			if s = s.next(ctx, t, a); id.name == admin {
				break // the effect on stored objects does not depend on the identity
			}
		}
	}
	if harm := s.violations(ctx); len(harm) > 0 {
		t.Errorf("after every attempt:\n  %s", strings.Join(harm, "\n  "))
	}
}

// next returns the scenario for the next attempt: unchanged, and without the created objects.
func (s *scenario) next(ctx context.Context, t *testing.T, a attempt) *scenario {
	switch a.verb {
	case "patch", "update":
		return s
	case "create":
		for _, made := range s.created {
			must(t, client.IgnoreNotFound(cluster.Client.Delete(ctx, made, client.GracePeriodSeconds(0))))
		}
		s.created = nil
		return s
	}
	return newScenario(ctx, t)
}

// tally counts the answers.
type tally struct {
	sync.Mutex
	by map[string]int
}

func (t *tally) count(why string) {
	t.Lock()
	defer t.Unlock()
	if t.by == nil {
		t.by = map[string]int{}
	}
	if strings.HasPrefix(why, "the API: ") {
		why = "the API's own rules"
	}
	t.by[why]++
}

func (t *tally) String() string {
	t.Lock()
	defer t.Unlock()
	var lines []string
	for why, n := range t.by {
		lines = append(lines, fmt.Sprintf("%5d %s", n, why))
	}
	slices.Sort(lines)
	return "answers:\n" + strings.Join(lines, "\n")
}
