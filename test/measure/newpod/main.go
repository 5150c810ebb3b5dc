// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// Command newpod measures the CPU time that an API server without MutatingAdmissionPolicy needs for a new pod in a namespace full
// of guarded apps, whose volumes need no attachment. One server has the policies of this checkout, and lists the claims as exposed.
// Another has those of an earlier commit. The command fails if a pod costs the first more than a tenth of what it costs the second.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// largestShare is what a pod may cost, as a part of its cost with the earlier policies.
const largestShare = 0.1

func main() {
	against := flag.String("against", "69e5ab5a", "the commit whose policies are compared")
	apps := flag.Int("apps", 500, "the number of guarded apps, each with one running pod")
	rounds := flag.Int("rounds", 10, "how often each pod is created on each server")
	flag.Parse()
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	err := run(ctx, *against, *apps, *rounds)
	stop()
	if err != nil {
		fmt.Fprintln(os.Stderr, "newpod:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, against string, apps, rounds int) (err error) {
	if apps < 2 || rounds < 1 {
		return errors.New("-apps must be at least 2, and -rounds at least 1")
	}
	earlier, err := policiesOf(ctx, against)
	if err != nil {
		return err
	}
	var claims, exposed []admission.Claim
	for i := range apps {
		app := appName(i)
		claims = append(claims, admission.Claim{App: app, Name: admission.OrdinalClaims("data", app), ExpectedPod: admission.OrdinalPods(app)})
		exposed = append(exposed, admission.Claim{App: app, Name: admission.OrdinalClaims("data", app), ExpectedPod: admission.Nobody})
	}
	lists := map[string]string{v1alpha1.AnnotationClaims: admission.FormatClaims(claims)}
	before, err := start(ctx, apps, lists, earlier)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, before.Stop()) }()
	lists = map[string]string{v1alpha1.AnnotationClaims: admission.FormatClaims(claims), v1alpha1.AnnotationShared: admission.FormatClaims(exposed)}
	now, err := start(ctx, apps, lists, admission.Objects(admission.Identity{}, admission.Capabilities{}))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, now.Stop()) }()
	fmt.Printf("| new pod beside %d apps | %s | this checkout | share |\n|---|---|---|---|\n", apps, against)
	return compare(ctx, before, now, rounds)
}

// compare prints a row for each kind of pod.
func compare(ctx context.Context, before, now *server, rounds int) error {
	var tooCostly []error
	for _, c := range []struct {
		name string
		pod  *corev1.Pod
	}{
		{"on a claim that is not guarded", podOn("report", "data-unguarded-reporting-postgres-0")},
		{"a further replica of an app", podOn(appName(1)+"-1", "data-"+appName(1)+"-1")},
		{"a second writer of a guarded claim", podOn("backup", "data-"+appName(1)+"-0")},
	} {
		was, err := before.cost(ctx, c.pod, rounds)
		if err != nil {
			return err
		}
		is, err := now.cost(ctx, c.pod, rounds)
		if err != nil {
			return err
		}
		share := float64(is.cpu) / float64(was.cpu)
		fmt.Printf("| %s | %s | %s | %.1f%% |\n", c.name, was, is, 100*share)
		if share > largestShare {
			tooCostly = append(tooCostly, fmt.Errorf("%s: the pod costs more than %.0f%%", c.name, 100*largestShare))
		}
	}
	return errors.Join(tooCostly...)
}

// cost is what one creation takes.
type cost struct {
	cpu     time.Duration
	refused bool
}

func (c cost) String() string {
	if c.refused {
		return fmt.Sprintf("%d ms, refused", c.cpu.Milliseconds())
	}
	return fmt.Sprintf("%d ms", c.cpu.Milliseconds())
}

// appName returns a name of 25 characters.
func appName(i int) string { return fmt.Sprintf("customer-%05d-postgresql", i) }
