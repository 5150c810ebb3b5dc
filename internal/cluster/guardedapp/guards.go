// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package guardedapp

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/internal/cluster/podfacts"
	"github.com/holdfast-dev/holdfast/internal/cluster/storage"
)

// GuardingApps has the apps that guard a claim, by the claim's name or by its volume.
type GuardingApps struct {
	byClaim map[string][]*App
	claims  *storage.ClaimIndex
}

// FindGuardingApps finds the apps that guard the volumes of these pods, and these PersistentVolumes. It uses the lists
// of guarded claims in the namespaces and the pods' labels. The apps are read from specs, which has to trim them, without their
// workloads and pods. Nobody may change them. If it returns an error, the result has what was found before.
func FindGuardingApps(ctx context.Context, c, specs client.Reader, pods []corev1.Pod, persistentVolumes ...string) (GuardingApps, error) {
	var named []string
	for i := range pods {
		named = append(named, podfacts.ClaimKeysOf(&pods[i])...)
	}
	claims, err := storage.ReadClaimIndex(ctx, c, named, persistentVolumes...)
	if err != nil {
		return GuardingApps{claims: &storage.ClaimIndex{}}, err
	}
	s := guardSearch{cache: c, specs: specs, claimLists: map[string][]admission.Claim{}, apps: map[types.NamespacedName]*App{}, found: GuardingApps{byClaim: map[string][]*App{}, claims: claims}}
	named = append(named, claims.WithVolume()...)
	for _, claim := range named {
		if err := s.addListed(ctx, claim); err != nil {
			return s.found, err
		}
	}
	for i := range pods {
		p := &pods[i]
		for _, claim := range podfacts.ClaimKeysOf(p) {
			if err := s.addGuard(ctx, claim, p.Namespace, p.Labels[v1alpha1.LabelApp], false); err != nil {
				return s.found, err
			}
		}
	}
	return s.found, nil
}

// ReadClaimList returns a Namespace's list of guarded claims, for [admission.ParseClaims]. It is empty if the Namespace is gone.
func ReadClaimList(ctx context.Context, c client.Reader, namespace string) (string, error) {
	var ns corev1.Namespace
	if err := c.Get(ctx, types.NamespacedName{Name: namespace}, &ns, client.UnsafeDisableDeepCopy); client.IgnoreNotFound(err) != nil {
		return "", fmt.Errorf("get namespace %s: %w", namespace, err)
	}
	return ns.Annotations[v1alpha1.AnnotationClaims], nil
}

// guardSearch has what FindGuardingApps has read so far.
type guardSearch struct {
	cache, specs client.Reader
	claimLists   map[string][]admission.Claim
	apps         map[types.NamespacedName]*App
	found        GuardingApps
}

// addListed adds the apps that the namespace's list has for a claim.
func (s *guardSearch) addListed(ctx context.Context, claim string) error {
	namespace, name, _ := strings.Cut(claim, "/")
	list, read := s.claimLists[namespace]
	if !read {
		text, err := ReadClaimList(ctx, s.cache, namespace)
		if err != nil {
			return err
		}
		list = admission.ParseClaims(text)
		s.claimLists[namespace] = list
	}
	for _, e := range list {
		if e.Covers(name) {
			if err := s.addGuard(ctx, claim, namespace, e.App, true); err != nil {
				return err
			}
		}
	}
	return nil
}

// addGuard adds an app that guards a claim, and thereby every claim of the same volume. An app that does not exist or
// was never accepted guards nothing. A claim that the app excludes is guarded as long as it is listed.
func (s *guardSearch) addGuard(ctx context.Context, claim, namespace, name string, listed bool) error {
	if name == "" {
		return nil
	}
	key := types.NamespacedName{Namespace: namespace, Name: name}
	app, read := s.apps[key]
	if !read {
		var g v1alpha1.GuardedStatefulApp
		err := s.specs.Get(ctx, key, &g, client.UnsafeDisableDeepCopy)
		if client.IgnoreNotFound(err) != nil {
			return fmt.Errorf("get GuardedStatefulApp %s: %w", key, err)
		}
		if err == nil && Guards(&g) {
			app = &App{GuardedStatefulApp: g, Claims: map[string]bool{}}
		}
		s.apps[key] = app
	}
	claimed, claimName, _ := strings.Cut(claim, "/")
	if app == nil || !listed && Excludes(&app.GuardedStatefulApp, claimName) {
		return nil
	}
	if claimed == namespace {
		app.Claims[claimName] = true
	}
	s.found.add(claim, app)
	return nil
}

// add adds an app for a claim and for all claims of the same volume.
func (g GuardingApps) add(claim string, app *App) {
	for _, same := range g.claims.SameVolume(claim) {
		if slices.Contains(g.byClaim[same], app) {
			continue
		}
		for _, other := range g.byClaim[same] {
			app.SharesWith = append(app.SharesWith, other.Key())
		}
		g.byClaim[same] = append(g.byClaim[same], app)
	}
}

// NewGuardingApps returns the GuardingApps of apps with resolved claims.
func NewGuardingApps(apps []App, claims *storage.ClaimIndex) GuardingApps {
	g := GuardingApps{byClaim: map[string][]*App{}, claims: claims}
	for i := range apps {
		for claim := range apps[i].Claims {
			g.add(apps[i].Namespace+"/"+claim, &apps[i])
		}
	}
	return g
}

// Claims returns the index of the claims and volumes that were looked up.
func (g GuardingApps) Claims() *storage.ClaimIndex { return g.claims }

// Apps returns all apps that guard one of the claims, sorted by key.
func (g GuardingApps) Apps() []*App {
	var out []*App
	for _, apps := range g.byClaim {
		for _, app := range apps {
			if !slices.Contains(out, app) {
				out = append(out, app)
			}
		}
	}
	slices.SortFunc(out, func(a, b *App) int { return strings.Compare(a.Key(), b.Key()) })
	return out
}

// OfClaim returns the apps that guard a claim, which is given as "namespace/claim".
func (g GuardingApps) OfClaim(claim string) []*App { return g.byClaim[claim] }

// OfVolume returns the apps that guard the volume of a PersistentVolume.
func (g GuardingApps) OfVolume(pv string) []*App {
	for _, claim := range g.claims.ClaimsOn(pv) {
		if apps := g.byClaim[claim]; len(apps) > 0 {
			return apps // an app guards all claims of the volume
		}
	}
	return nil
}

// OfPod returns the apps that guard a volume of the pod, whatever its owner and labels (invariant I10).
func (g GuardingApps) OfPod(p *corev1.Pod) []*App {
	var out []*App
	for _, claim := range podfacts.ClaimKeysOf(p) {
		for _, app := range g.byClaim[claim] {
			if !slices.Contains(out, app) {
				out = append(out, app)
			}
		}
	}
	return out
}
