// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package advice

import (
	"context"
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"text/template"

	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
	"github.com/holdfast-dev/holdfast/test/lab/mono"
)

const gitOpsPage = "docs/guides/gitops.md"

// The Kustomizations of the guide, and that of the ledger.
const (
	syncInstall  = "holdfast"
	syncSettings = "holdfast-settings"
	syncApp      = "shop"
)

// TestFlux follows the guide to GitOps on a lab of its own, which has the ledger and no Holdfast.
func TestFlux(t *testing.T) {
	var own cluster.Shared
	o := cluster.Options{Lab: fmt.Sprint("flux-", os.Getpid()), WithoutHoldfast: true, Agents: true}
	t.Cleanup(func() {
		if err := cluster.TearDown(context.Background(), own.Cluster, o.Lab); err != nil {
			t.Error(err)
		}
	})
	s := newStageOn(t, &own, func(ctx context.Context) (err error) {
		own.Cluster, err = cluster.SetUp(ctx, o)
		return err
	}, components.Flux)
	s.Must(s.InstallPlugin(s.Ctx))
	git := s.startFlux()
	s.step("the installation", git.install)
	s.step("settings with pinned certificates", git.addSettings)
	s.step("an app beside its workload", git.addApp)
	s.step("a sync during a hold", git.syncDuringHold)
	s.step("a sync during a failover", git.syncDuringFailover)
	s.step("pruning", git.prune)
}

// addKustomization applies a copy of the guide's Kustomization, in which ending replaces the field wait.
func (s *stage) addKustomization(name, path, ending string) {
	changes := strings.NewReplacer("name: holdfast,", "name: "+name+",", "holdfast/install", path, "wait: true", ending)
	s.Must(s.Apply(s.Ctx, []byte(changes.Replace(s.Block(gitOpsPage, "yaml", "sourceRef")))))
}

var remoteBase = regexp.MustCompile(`https://\S+//(config/\w+)\S+`)

func (r *repository) install(s *stage) {
	for _, name := range []string{"manager", "witness"} { // in place of make push
		s.load(mkimage.Image{Reference: "registry.example.com/holdfast/" + name + ":COMMIT", Entrypoint: []string{"/" + name}, User: "65532:65532",
			Files: []mkimage.File{{Source: s.path("build", name), Target: "/" + name, Mode: 0o755}}})
	}
	s.shell("mkdir -p git/holdfast/install git/holdfast/settings git/shop\ncp -rL " + s.Lab.Root() + "/config git")
	s.write("git/holdfast/install/kustomization.yaml", remoteBase.ReplaceAllString(s.Block(gitOpsPage, "yaml", "?ref=COMMIT"), "../../$1"))
	s.addKustomization(syncInstall, "holdfast/install", "wait: true")
	r.push(s, syncInstall)
	s.shell("kubectl -n holdfast-system wait deployment holdfast-manager --for=condition=Available --timeout=0")
	s.eventually("kubectl wait guardconfig cluster --for=condition=PoliciesEffective")
}

func (r *repository) addSettings(s *stage) {
	list := "node,address,username,password\n"
	for _, h := range s.Lab.Hosts() {
		list += fmt.Sprintf("%s,%s,admin,lab-%[1]s\n", h.Name(), h.BMCAddress())
	}
	s.write("servers.csv", list)
	s.shell("cd git\n" + strings.Replace(s.Block(gitOpsPage, "sh", "on-call.yaml"), "setup >", "setup --bmcs ../servers.csv >", 1))
	s.write("git/holdfast/settings/kustomization.yaml", s.Block(gitOpsPage, "yaml", "on-call.yaml"))
	s.shell(`kubectl guard setup --bmcs servers.csv --secrets | kubectl apply --server-side -f -
		kubectl apply --server-side --force-conflicts -f git/holdfast/settings/holdfast.yaml`)
	const ready = "kubectl wait fencingprofile bmcs --for=condition=Ready --timeout=10s"
	s.eventually("kubectl guard pin-certificates bmcs --yes || true\n" + ready)
	s.shell("kubectl guard setup > git/holdfast/settings/holdfast.yaml")
	s.addKustomization(syncSettings, "holdfast/settings", "dependsOn: [{name: "+syncInstall+"}]")
	r.push(s, syncSettings)
	// What setup writes now has to have the same objects, although Flux manages them.
	s.shell(`kubectl guard setup > again.yaml
		diff <(grep ^kind: again.yaml) <(grep ^kind: git/holdfast/settings/holdfast.yaml)
		mv again.yaml git/holdfast/settings/holdfast.yaml`)
	r.push(s, syncSettings)
	s.shell("kubectl get fencingprofile bmcs -o jsonpath='{.spec}' | grep certificateSHA256 | grep '\"preventFence\":\"Deny\"'")
	s.eventually(ready)
	s.Must(s.AwaitAgents(s.Wait()))
	s.shell("kubectl get daemonsets -A -o wide | grep registry.example.com/holdfast/witness:COMMIT")
}

func (r *repository) addApp(s *stage) {
	var workload strings.Builder
	s.Must(template.Must(template.ParseFiles(s.Lab.Root()+"/test/e2e/manifests/statefulset.yaml.tmpl")).Execute(&workload, s.App.AppSpec))
	s.write("git/shop/ledger.yaml", workload.String())
	s.shell(`kubectl create namespace shop --dry-run=client -o yaml > git/shop/namespace.yaml
		kubectl guard add statefulset/ledger -n shop > git/shop/guard.yaml`)
	s.addKustomization(syncApp, "shop", "wait: true\n  timeout: 30s\n  retryInterval: 3s\n  dependsOn: [{name: "+syncSettings+"}]")
	r.push(s, syncApp)
	s.shell("sed -i 's/mode: Observe/mode: Enforce/' git/shop/guard.yaml")
	r.push(s, syncApp)
	s.shell("kubectl -n shop wait gsa ledger --for=condition=Protected --timeout=0")
}

// touchApp changes every object of the app, and waits until Flux has written them. It does not wait for their health.
func (r *repository) touchApp(s *stage) {
	mark := fmt.Sprint("commit-", r.commits)
	s.write("git/shop/kustomization.yaml", "resources: [namespace.yaml, ledger.yaml, guard.yaml]\nlabels: [{pairs: {touched: "+mark+"}}]")
	r.push(s, syncInstall, syncSettings)
	s.shell("kubectl -n shop wait namespace/shop statefulset/ledger gsa/ledger --timeout=3m --for=jsonpath='{.metadata.labels.touched}=" + mark + "'")
}

func (r *repository) syncDuringHold(s *stage) {
	h := s.ledgerHost()
	died := mono.Nanoseconds()
	restart := s.killKubelet(h)
	const refusedDeletion = "kubectl -n shop delete pod ledger-0 --dry-run=server"
	s.expectRefusal(refusedDeletion, "holdfast")
	r.touchApp(s)
	s.eventually("kubectl -n flux-system get kustomization " + syncApp + " | grep 'health check failed.*GuardedStatefulApp'")
	s.expectRefusal(refusedDeletion, "holdfast")
	s.Must(s.AwaitServed(s.Wait()))
	restart()
	r.awaitApplied(s, syncApp)
	writers, err := s.Writers(s.Ctx, died, mono.Nanoseconds())
	if s.Must(err); len(writers) != 1 {
		s.T.Errorf("the writers were %+v", writers)
	}
}

func (r *repository) syncDuringFailover(s *stage) {
	h := s.ledgerHost()
	lost := mono.Nanoseconds()
	s.Must(h.Hang(s.Ctx, lab.HangDead))
	for moved := false; !moved; {
		r.touchApp(s)
		pod, err := s.CurrentPod(s.Ctx)
		moved = err == nil && pod.Spec.NodeName != h.Name()
	}
	_, err := s.AwaitAckElsewhere(s.Wait(), h.Name(), lost)
	s.Must(err)
	s.WantOneWriter(s.App)
	s.Must(s.AwaitNoOpenIncident(s.Wait()))
	r.awaitApplied(s, syncApp)
}

func (r *repository) prune(s *stage) {
	before, err := s.CurrentPod(s.Ctx)
	s.Must(err)
	s.shell("sed -i 's/, guard.yaml//' git/shop/kustomization.yaml")
	r.push(s, syncApp)
	s.shell("kubectl -n shop wait gsa ledger --for=delete --timeout=3m")
	const kept = "kubectl get guardconfig/cluster namespace/holdfast-system crd/hostincidents.guard.holdfast.dev " +
		"-o jsonpath='{.items[*].metadata.uid}{.items[*].metadata.deletionTimestamp}'"
	want := s.shell(kept)
	s.shell("kubectl -n flux-system delete kustomization " + syncSettings + "\nkubectl wait fencingprofile bmcs --for=delete --timeout=3m")
	s.shell("kubectl -n flux-system delete kustomization " + syncInstall + "\nkubectl -n holdfast-system wait deployment holdfast-manager --for=delete --timeout=3m")
	after, err := s.CurrentPod(s.Ctx)
	if s.Must(err); after.UID != before.UID || s.shell(kept) != want {
		s.T.Error("pruning has deleted the ledger's pod, the GuardConfig, Holdfast's namespace or a CRD")
	}
}
