// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

package admission_test

import (
	"os"
	"slices"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

const (
	guardedPods    = "holdfast-guarded-pods/"
	heldPods       = "holdfast-held-pods/"
	newGuardedPods = "holdfast-new-guarded-pods/"
	newHeldPods    = "holdfast-new-held-pods/"
	evictions      = "holdfast-evictions/"
)

const (
	failed          = `{"status":{"phase":"Failed"}}`
	succeeded       = `{"status":{"phase":"Succeeded"}}`
	terminated      = `{"status":{"containerStatuses":[{"name":"db","image":"db","imageID":"","ready":false,"restartCount":0,"state":{"terminated":{"exitCode":137}}}]}}`
	waiting         = `{"status":{"containerStatuses":[{"name":"db","image":"db","imageID":"","ready":false,"restartCount":0,"state":{"waiting":{}}}]}}`
	noContainers    = `{"status":{"containerStatuses":null}}`
	notReady        = `{"status":{"conditions":[{"type":"Ready","status":"False"}]}}`
	otherAddress    = `{"status":{"podIP":"192.0.2.9","podIPs":[{"ip":"192.0.2.9"}]}}`
	withoutApp      = `{"metadata":{"labels":{"guard.holdfast.dev/app":null}}}`
	otherApp        = `{"metadata":{"labels":{"guard.holdfast.dev/app":"other"}}}`
	withApp         = `{"metadata":{"labels":{"guard.holdfast.dev/app":"db"}}}`
	withoutHold     = `{"metadata":{"labels":{"guard.holdfast.dev/hold":null}}}`
	withHold        = `{"metadata":{"labels":{"guard.holdfast.dev/hold":"mine"}}}`
	withoutAnything = `{"metadata":{"labels":null,"finalizers":null}}`
	noFinalizers    = `{"metadata":{"finalizers":null}}`
	released        = `{"metadata":{"labels":{"guard.holdfast.dev/hold":null},"finalizers":null}}`
	withOverride    = `{"metadata":{"annotations":{"guard.holdfast.dev/override":"I know that node-1 is off"}}}`
	withoutOverride = `{"metadata":{"annotations":{"guard.holdfast.dev/override":null}}}`
	withOurs        = `{"metadata":{"annotations":{"guard.holdfast.dev/anything":"x"}}}`
	withTheirs      = `{"metadata":{"labels":{"example.com/team":"a"},"annotations":{"example.com/note":"b"}}}`
)

// guardedMessage is part of every refusal for a guarded pod that is not held.
var guardedMessage = []string{"/db-0", "guarded (app db)", "host node-1", "kubectl get hi", "guard.holdfast.dev/override"}

// keysMessage are texts that a refusal of changed keys contains. No override lifts it.
var keysMessage = []string{"/db-0", "guarded (app db)", "instead of replacing it", "Observe"}

// heldMessage is part of every refusal for a held pod.
var heldMessage = []string{"/db-0", "held by HostIncident node-1-boot", "may still serve and write on node node-1",
	"Repairing or rebooting the node ends the hold", "kubectl describe gsa db -n ", "kubectl guard override "}

// sharedKubelet has one certificate for all nodes, as in RKE1. nameMessage is part of its refusals.
var (
	sharedKubelet = identity{user: "system:node", groups: []string{"system:nodes"}}
	nameMessage   = []string{"requires the kubelet to be the user system:node:node-1", "this request is from system:node"}
)

var held, notHeld = scenario{held: true}, scenario{}

// guardedPodAttempts are requests on guarded pods.
var guardedPodAttempts = map[string]attempt{
	// a kubelet with another name
	"a misnamed kubelet cannot report an address": {notHeld, sharedKubelet, patchStatus(otherAddress), guardedPods + "PodAddress", nameMessage},
	"a misnamed kubelet cannot report the end":    {notHeld, sharedKubelet, patchStatus(failed), guardedPods + "TerminalPhase", nameMessage},
	"a misnamed kubelet cannot remove the pod":    {notHeld, sharedKubelet, forceDelete, guardedPods + "RemovalGradeDelete", nameMessage},

	// allowed requests
	"an ordinary user may delete a guarded pod gracefully while nothing is held": {notHeld, alice, deletePod, "", nil},
	"an ordinary user may delete a guarded pod within a second":                  {notHeld, alice, deletePodWithin(1), "", nil},
	"the StatefulSet controller may delete a guarded pod gracefully":             {notHeld, statefulSets, deletePod, "", nil},
	"the scheduler may preempt a guarded pod gracefully":                         {notHeld, scheduler, deletePod, "", nil},
	"the namespace controller may delete guarded pods gracefully":                {notHeld, namespaceController, deleteCollection(30), "", nil},
	"the own kubelet may remove the pod":                                         {scenario{terminating: true}, ownKubelet, forceDelete, "", nil},
	"the own kubelet may fail the pod":                                           {notHeld, ownKubelet, patchStatus(failed), "", nil},
	"the own kubelet may report terminated containers":                           {notHeld, ownKubelet, patchStatus(terminated), "", nil},
	"Holdfast may remove the pod":                                                {notHeld, holdfast, forceDelete, "", nil},
	"Holdfast may fail the pod":                                                  {notHeld, holdfast, patchStatus(failed), "", nil},
	"Holdfast may remove its labels":                                             {notHeld, holdfast, patchPod(withoutApp), "", nil},
	"anybody may delete a guarded pod that never ran":                            {scenario{unscheduled: true}, alice, forceDelete, "", nil},
	"anybody may delete a guarded pod that its kubelet declared stopped":         {scenario{stopped: true}, statefulSets, deletePod, "", nil},
	"pod GC may collect a guarded pod that its kubelet declared stopped":         {scenario{stopped: true}, podGC, forceDelete, "", nil},
	"others may change the Ready condition of a guarded pod":                     {notHeld, taintManager, patchStatus(notReady), "", nil},
	"others may change their own keys on a guarded pod":                          {notHeld, alice, patchPod(withTheirs), "", nil},
	"a pod that is not guarded may be force-deleted":                             {scenario{unguarded: true}, alice, forceDelete, "", nil},
	"a pod that is not guarded may be failed by pod GC":                          {scenario{unguarded: true}, podGC, patchStatus(failed), "", nil},
	"a pod that is not guarded may be deleted by the taint manager":              {scenario{unguarded: true}, taintManager, deletePod, "", nil},
	// removal
	"force delete refused":                                                      {notHeld, alice, forceDelete, guardedPods + "RemovalGradeDelete", guardedMessage},
	"force delete of a terminating pod refused":                                 {scenario{terminating: true}, alice, forceDelete, guardedPods + "RemovalGradeDelete", guardedMessage},
	"deletecollection with grace 0 refused":                                     {notHeld, alice, deleteCollection(0), guardedPods + "RemovalGradeDelete", guardedMessage},
	"another kubelet may not remove the pod":                                    {scenario{terminating: true}, otherKubelet, forceDelete, guardedPods + "RemovalGradeDelete", guardedMessage},
	"a user with a kubelet's name but without its group may not remove the pod": {scenario{terminating: true}, pretendedKubelet, forceDelete, guardedPods + "RemovalGradeDelete", guardedMessage},
	"the manager of another namespace may not remove the pod":                   {notHeld, otherHoldfastName, forceDelete, guardedPods + "RemovalGradeDelete", guardedMessage},
	// deletes by controllers that react to the host's state
	"the taint manager may not delete a guarded pod gracefully": {notHeld, taintManager, deletePod, guardedPods + "ControllerDelete",
		append([]string{"node-controller"}, guardedMessage...)},
	"the taint manager may not either under its newer name": {notHeld, newTaintManager, deletePod, guardedPods + "ControllerDelete", guardedMessage},
	"a device's taint evicts a guarded pod":                 {notHeld, deviceTaintManager, deletePod, "", nil},
	"a device's taint evicts no held pod":                   {scenario{held: true}, deviceTaintManager, deletePod, heldPods + "HeldDelete", nil},
	"pod GC may not delete a guarded pod gracefully":        {notHeld, podGC, deletePod, guardedPods + "ControllerDelete", guardedMessage},
	// status that means that a pod has stopped
	"pod GC may not fail the pod":                                       {notHeld, podGC, patchStatus(failed), guardedPods + "TerminalPhase", append([]string{"phase Failed"}, guardedMessage...)},
	"a user may not declare the pod succeeded":                          {notHeld, alice, patchStatus(succeeded), guardedPods + "TerminalPhase", guardedMessage},
	"another kubelet may not fail the pod":                              {notHeld, otherKubelet, patchStatus(failed), guardedPods + "TerminalPhase", guardedMessage},
	"a user may not declare containers terminated":                      {notHeld, alice, patchStatus(terminated), guardedPods + "StoppedContainers", guardedMessage},
	"a user may not declare containers of a terminating pod terminated": {scenario{terminating: true}, alice, patchStatus(terminated), guardedPods + "StoppedContainers", guardedMessage},
	"a user may not declare containers waiting":                         {notHeld, alice, patchStatus(waiting), guardedPods + "StoppedContainers", guardedMessage},
	"a user may not empty the container statuses":                       {notHeld, alice, patchStatus(noContainers), guardedPods + "StoppedContainers", guardedMessage},
	"another kubelet may not declare containers stopped":                {notHeld, otherKubelet, patchStatus(terminated), guardedPods + "StoppedContainers", guardedMessage},
	"a user may not change the address of a guarded pod":                {notHeld, alice, patchStatus(otherAddress), guardedPods + "PodAddress", []string{"/db-0", "guarded (app db)", "only its own kubelet"}},
	"another kubelet may not change the address":                        {notHeld, otherKubelet, patchStatus(otherAddress), guardedPods + "PodAddress", []string{"/db-0", "guarded (app db)", "only its own kubelet"}},
	"the own kubelet may change the address":                            {notHeld, ownKubelet, patchStatus(otherAddress), "", nil},
	// keys
	"the label cannot be stripped through pods/status":     {notHeld, alice, patchStatus(withoutApp), guardedPods + "PodKeys", keysMessage},
	"the own kubelet cannot strip the label":               {notHeld, ownKubelet, patchStatus(withoutApp), guardedPods + "PodKeys", keysMessage},
	"the label cannot be changed":                          {notHeld, alice, patchPod(otherApp), guardedPods + "PodKeys", keysMessage},
	"another pod cannot be made guarded":                   {scenario{unguarded: true}, alice, patchPod(withApp), guardedPods + "PodKeys", []string{"+ label guard.holdfast.dev/app=db"}},
	"a guarded pod cannot be given other keys of Holdfast": {notHeld, alice, patchPod(withOurs), guardedPods + "PodKeys", []string{"+ annotation guard.holdfast.dev/anything=x"}},
	// override
	"an override cannot be set without the verb":           {notHeld, alice, patchPod(withOverride), guardedPods + "OverrideKey", []string{"verb override on guardedstatefulapps db", "alice does not have"}},
	"an override cannot be set through pods/status either": {notHeld, alice, patchStatus(withOverride), guardedPods + "OverrideKey", nil},
	"an override can be set with the verb":                 {notHeld, overrider, patchPod(withOverride), "", nil},
	"an override cannot be removed without the verb":       {scenario{override: "off"}, alice, patchPod(withoutOverride), guardedPods + "OverrideKey", nil},
	"force delete works with verb and annotation":          {scenario{override: "off"}, overrider, forceDelete, "", nil},
	"force delete does not work with the verb alone":       {notHeld, overrider, forceDelete, guardedPods + "RemovalGradeDelete", guardedMessage},
	"force delete does not work with the annotation alone": {scenario{override: "off"}, alice, forceDelete, guardedPods + "RemovalGradeDelete", guardedMessage},
	"an override does not help the taint manager":          {scenario{override: "off"}, taintManager, deletePod, guardedPods + "ControllerDelete", nil},
	"an override does not help pod GC":                     {scenario{override: "off"}, podGC, patchStatus(failed), guardedPods + "TerminalPhase", nil},
	"with an override a user may fail the pod":             {scenario{override: "off"}, overrider, patchStatus(failed), "", nil},
	"with an override a user may end containers":           {scenario{override: "off"}, overrider, patchStatus(noContainers), "", nil},
	"an override does not allow removing the app label":    {scenario{override: "off"}, overrider, patchPod(withoutApp), guardedPods + "PodKeys", nil},
}

// heldPodAttempts are requests on held pods.
var heldPodAttempts = map[string]attempt{
	"an evictable pod can be deleted gracefully":                         {scenario{held: true, evictable: incident}, alice, deletePodWithin(1), "", nil},
	"the taint controller can delete an evictable pod":                   {scenario{held: true, evictable: incident}, newTaintManager, deletePod, "", nil},
	"an evictable pod can be deleted again":                              {scenario{held: true, terminating: true, evictable: incident}, alice, deletePodWithin(1), "", nil},
	"an evictable pod cannot be removed":                                 {scenario{held: true, unguarded: true, evictable: incident}, podGC, forceDelete, heldPods + "HeldDelete", nil},
	"nor can one that has stopped":                                       {scenario{held: true, stopped: true, evictable: incident}, alice, deletePod, heldPods + "HeldDelete", nil},
	"another incident's permission does not count":                       {scenario{held: true, evictable: "earlier"}, alice, deletePod, heldPods + "HeldDelete", nil},
	"a user cannot make a pod evictable":                                 {scenario{held: true, unguarded: true}, alice, patchPod(`{"metadata":{"annotations":{"guard.holdfast.dev/evictable":"node-1-boot"}}}`), heldPods + "PodKeys", nil},
	"a held pod cannot be deleted gracefully":                            {held, alice, deletePod, heldPods + "HeldDelete", heldMessage},
	"the StatefulSet controller cannot delete a held pod":                {held, statefulSets, deletePod, heldPods + "HeldDelete", heldMessage},
	"the namespace controller cannot delete held pods":                   {held, namespaceController, deleteCollection(30), heldPods + "HeldDelete", heldMessage},
	"the own kubelet cannot begin to delete a held pod":                  {held, ownKubelet, deletePod, heldPods + "HeldDelete", heldMessage},
	"the own kubelet may complete a deletion":                            {scenario{held: true, terminating: true}, ownKubelet, forceDelete, "", nil},
	"another kubelet may not complete a deletion":                        {scenario{held: true, terminating: true, unguarded: true}, otherKubelet, forceDelete, heldPods + "HeldDelete", nil},
	"a held pod that its kubelet declared stopped stays":                 {scenario{held: true, stopped: true}, statefulSets, deletePod, heldPods + "HeldDelete", heldMessage},
	"a held pod cannot be force-deleted even without the guard":          {scenario{held: true, unguarded: true}, alice, forceDelete, heldPods + "HeldDelete", []string{"held by HostIncident node-1-boot"}},
	"Holdfast may delete a held pod":                                     {held, holdfast, forceDelete, "", nil},
	"Holdfast may remove the hold":                                       {held, holdfast, patchPod(released), "", nil},
	"the hold cannot be stripped":                                        {scenario{held: true, unguarded: true}, alice, patchPod(withoutHold), heldPods + "PodKeys", []string{"- label guard.holdfast.dev/hold=node-1-boot"}},
	"the finalizer cannot be stripped":                                   {scenario{held: true, unguarded: true}, alice, patchPod(noFinalizers), heldPods + "PodKeys", []string{"- finalizer guard.holdfast.dev/hold"}},
	"the finalizer cannot be stripped through pods/status":               {scenario{held: true, unguarded: true}, podGC, patchStatus(noFinalizers), heldPods + "PodKeys", nil},
	"the own kubelet cannot strip label and finalizer":                   {scenario{held: true, unguarded: true}, ownKubelet, patchStatus(withoutAnything), heldPods + "PodKeys", nil},
	"a pod cannot be held by others":                                     {scenario{unguarded: true}, alice, patchPod(withHold), heldPods + "PodKeys", []string{"+ label guard.holdfast.dev/hold=mine"}},
	"a held pod cannot be deleted with the verb alone":                   {held, overrider, deletePod, heldPods + "HeldDelete", heldMessage},
	"a held pod cannot be deleted with the annotation alone":             {scenario{held: true, override: "off"}, alice, deletePod, heldPods + "HeldDelete", heldMessage},
	"a held pod can be deleted with verb and annotation":                 {scenario{held: true, override: "off"}, overrider, deletePod, "", nil},
	"a held pod can be force-deleted with verb and annotation":           {scenario{held: true, override: "off"}, overrider, forceDelete, "", nil},
	"a hold can be removed with verb and annotation":                     {scenario{held: true, override: "off"}, overrider, patchPod(released), "", nil},
	"an override does not allow adding a hold":                           {scenario{unguarded: true, override: "off"}, overrider, patchPod(withHold), heldPods + "PodKeys", nil},
	"force delete of a guarded and held pod names the incident":          {held, alice, forceDelete, guardedPods + "RemovalGradeDelete|" + heldPods + "HeldDelete", heldMessage},
	"pod GC may not fail a held pod, and the refusal names the incident": {held, podGC, patchStatus(failed), guardedPods + "TerminalPhase", heldMessage},
	"a user may not end a held pod's containers":                         {held, alice, patchStatus(noContainers), guardedPods + "StoppedContainers", heldMessage},
	"an override of a held pod cannot be set without the verb":           {held, alice, patchPod(withOverride), guardedPods + "OverrideKey|" + heldPods + "OverrideKey", nil},
	"an override of an unguarded held pod needs the verb as well":        {scenario{held: true, unguarded: true}, alice, patchPod(withOverride), heldPods + "OverrideKey", nil},
}

var (
	noGrace   = int64(0)
	appLabel  = map[string]string{"guard.holdfast.dev/app": "db"}
	holdLabel = map[string]string{"guard.holdfast.dev/hold": "mine"}
)

// creationAttempts are requests that create pods.
var creationAttempts = map[string]attempt{
	"a pod on a guarded claim is created":                                                {scenario{claims: "db=data-db-*"}, alice, createPod([]string{"data-db-1"}, nil, nil), "", nil},
	"a pod on a guarded claim may have the label already":                                {scenario{claims: "db=data-db-*"}, alice, createPod([]string{"data-db-1"}, appLabel, nil), "", nil},
	"a pod on a guarded claim with another app's label gets the right one":               {scenario{claims: "db=data-db-*"}, alice, createPod([]string{"data-db-1"}, map[string]string{"guard.holdfast.dev/app": "other"}, nil), "", nil},
	"a pod may not be created with an unknown finalizer of Holdfast":                     {notHeld, alice, createWaitingPod(withUnknownFinalizer), newGuardedPods + "BornGuarded", []string{"finalizer guard.holdfast.dev/anything", "pod template"}},
	"a pod that keeps its keys may not be created with a hold":                           {notHeld, alice, createCanary(holdLabel), newHeldPods + "BornHeld", []string{"only Holdfast holds pods"}},
	"the canary may not have the label without a guarded claim":                          {notHeld, alice, createCanary(appLabel), newGuardedPods + "BornGuarded", []string{"label guard.holdfast.dev/app=db", "names no guarded claim"}},
	"a guarded pod may not be created with an override":                                  {scenario{claims: "db=data-db-*"}, alice, createPod([]string{"data-db-1"}, nil, map[string]string{"guard.holdfast.dev/override": "x"}), newGuardedPods + "OverrideKey", []string{"verb override"}},
	"a user with the verb may create a guarded pod with an override":                     {scenario{claims: "db=data-db-*"}, overrider, createPod([]string{"data-db-1"}, nil, map[string]string{"guard.holdfast.dev/override": "x"}), "", nil},
	"Holdfast may create a pod with its keys":                                            {notHeld, holdfast, createPod(nil, appLabel, nil), "", nil},
	"a pod without Holdfast's keys may be created in a namespace without guarded claims": {notHeld, alice, createPod([]string{"scratch"}, nil, nil), "", nil},
}

// evictionAttempts are evictions.
var evictionAttempts = map[string]attempt{
	"a guarded pod may be evicted gracefully":                  {scenario{claims: "db=data-db-*"}, alice, evict(nil), "", nil},
	"eviction within a second is graceful":                     {scenario{claims: "db=data-db-*"}, alice, evictWithin(1), "", nil},
	"eviction grace 0 works where nothing is guarded":          {scenario{unguarded: true}, alice, evictWithin(0), "", nil},
	"an empty list of claims guards nothing":                   {scenario{unguarded: true, claims: " , "}, alice, evictWithin(0), "", nil},
	"Holdfast may evict with grace 0":                          {scenario{claims: "db=data-db-*"}, holdfast, evictWithin(0), "", nil},
	"a held pod cannot be evicted":                             {scenario{heldNames: "db-1=other, db-0=node-1-boot"}, alice, evict(nil), evictions + "HeldEviction", []string{"/db-0", "held by HostIncident node-1-boot", "rebooting the node", "kubectl describe gsa -n ", "cannot be overridden"}},
	"a held pod cannot be evicted with grace 0":                {scenario{heldNames: "db-0=node-1-boot", claims: "db=data-db-*"}, alice, evict(&metav1.DeleteOptions{GracePeriodSeconds: &noGrace}), evictions + "HeldEviction", []string{"held by HostIncident node-1-boot"}},
	"a held pod whose incident is missing cannot be evicted":   {scenario{heldNames: "db-0"}, alice, evict(nil), evictions + "HeldEviction", nil},
	"a held pod cannot be evicted with verb and annotation":    {scenario{heldNames: "db-0=node-1-boot", override: "off"}, overrider, evict(nil), evictions + "HeldEviction", []string{"kubectl guard override"}},
	"a pod whose name begins like a held pod's may be evicted": {scenario{heldNames: "db-01=node-1-boot,db=x"}, alice, evict(nil), "", nil},
	"Holdfast may evict a held pod":                            {scenario{heldNames: "db-0=node-1-boot"}, holdfast, evict(nil), "", nil},
}

func TestGuardedPods(t *testing.T) { runAll(t, guardedPodAttempts) }
func TestHeldPods(t *testing.T)    { runAll(t, heldPodAttempts) }
func TestPodCreation(t *testing.T) { runAll(t, creationAttempts) }
func TestEvictions(t *testing.T)   { runAll(t, evictionAttempts) }

func TestRefusalForAHeldPodEndsWithTheOverride(t *testing.T) {
	for name, a := range map[string]attempt{
		"delete":                            {scenario: held, request: deletePod},
		"force delete":                      {scenario: held, request: forceDelete},
		"force delete of a terminating pod": {scenario: scenario{held: true, terminating: true}, request: forceDelete},
		"a terminal phase":                  {scenario: held, request: patchStatus(failed)},
		"stopped containers":                {scenario: held, request: patchStatus(noContainers)},
	} {
		t.Run(name, func(t *testing.T) {
			s := a.scenario.create(t.Context(), t)
			err := a.request(t.Context(), alice.client(t), s)
			end := strings.ReplaceAll("kubectl describe gsa db -n NS. Last resort, if you know that the pod has stopped: "+
				"kubectl guard override NS/db-0 --reason TEXT -n NS", "NS", s.namespace)
			if err == nil || !strings.HasSuffix(err.Error(), end) {
				t.Errorf("the refusal does not end with %q: %v", end, err)
			}
		})
	}
}

func runAll(t *testing.T, attempts map[string]attempt) {
	ctx := withPolicies(t)
	for name, a := range attempts {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a.run(ctx, t)
		})
	}
}

func TestOverrideReasonInAuditLog(t *testing.T) {
	ctx := withPolicies(t)
	s := scenario{held: true, override: "node-1 was shredded"}.create(ctx, t)
	must(t, forceDelete(ctx, overrider.client(t), s))
	eventually(t, "line in the audit log", func() bool {
		log, err := os.ReadFile(auditLog)
		return err == nil && slices.ContainsFunc(strings.Split(string(log), "\n"), func(line string) bool {
			return strings.Contains(line, `"username":"breaker"`) && strings.Contains(line, s.namespace) &&
				strings.Contains(line, `"holdfast-held-pods/override":"node-1 was shredded"`) && strings.Contains(line, `"code":200`)
		})
	})
}
