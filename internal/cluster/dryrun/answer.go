// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package dryrun

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/equality"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/klog/v2"
	"sigs.k8s.io/controller-runtime/pkg/client"
	logf "sigs.k8s.io/controller-runtime/pkg/log"

	"github.com/holdfast-dev/holdfast/admission"
	"github.com/holdfast-dev/holdfast/engine/forecast"
	"github.com/holdfast-dev/holdfast/internal/cluster/dryrun/webhooks"
)

// answer is the result of one dry run. The zero value means that nothing speaks against the write.
type answer struct {
	refusal *forecast.Refusal
	// unclear is true if the answer says nothing about the real write, as after a timeout or a conflict.
	unclear bool
	err     error
}

// try sends one dry run.
func (t *Tester) try(ctx context.Context, of target, within time.Duration) answer {
	ctx, cancel := context.WithTimeout(ctx, within)
	defer cancel()
	request, err := t.request(ctx, of)
	if err != nil {
		return answer{unclear: true, err: err}
	}
	stored, err := t.send(ctx, of.write, request)
	got := classify(err)
	if err == nil && stored != nil && isUndone(of.write, stored) {
		got.refusal = &forecast.Refusal{Cause: forecast.Mutated}
	}
	if got.refusal == nil {
		return got
	}
	if got.refusal.Write = of.write; got.refusal.Cause == forecast.Mutated {
		if of.write == forecast.RemoveGate {
			return answer{} // the next pod gets the same mutation when it is created, so its update is valid
		}
		got.refusal.By = cmp.Or(strings.Join(t.currentConfig().Mutators(request), " or "), "a mutating webhook or policy")
	}
	return got
}

// isUndone reports whether the object that would be stored lacks the change.
func isUndone(write forecast.Write, stored client.Object) bool {
	again := stored.DeepCopyObject().(client.Object)
	apply(write, again)
	return !equality.Semantic.DeepEqual(again, stored)
}

// The API server names who refuses only in its message. See the packages below k8s.io/apiserver/pkg/admission/plugin.
var (
	deniedByWebhook = regexp.MustCompile(`^admission webhook "([^"]+)" denied the request`)
	deniedByPolicy  = regexp.MustCompile(`(ValidatingAdmissionPolicy|policy) ['"]([^'"]+)['"](?: with binding \S+)? denied request`)
	failedWebhook   = regexp.MustCompile(`(?:failed calling|admission) webhook "([^"]+)"`)
	unauthorized    = regexp.MustCompile(`User "[^"]+" cannot \w+ resource`)
	// notAsked matches the answers of an API server that is starting, and of a webhook from before admissionregistration/v1.
	notAsked = regexp.MustCompile(`not yet ready to handle request|does not support dry run`)
)

// classify tells who has refused a request, and how.
func classify(err error) answer {
	var status apierrors.APIStatus
	if !errors.As(err, &status) {
		return answer{unclear: err != nil, err: err}
	}
	refused := func(cause forecast.Cause, by string) answer {
		return answer{refusal: &forecast.Refusal{Cause: cause, By: by}, err: err}
	}
	message, code := status.Status().Message, status.Status().Code
	passing := code >= http.StatusInternalServerError || code == http.StatusTooManyRequests
	webhook, policy := deniedByWebhook.FindStringSubmatch(message), deniedByPolicy.FindStringSubmatch(message)
	switch failed := failedWebhook.FindStringSubmatch(message); {
	case passing && failed != nil:
		return refused(forecast.WebhookFails, webhooks.Named(failed[1]))
	case webhook != nil:
		return refused(forecast.Denied, webhooks.Named(webhook[1]))
	case passing, notAsked.MatchString(message):
		return answer{unclear: true, err: err}
	case policy != nil && admission.IsOwnPolicy(policy[2]): // the GuardConfig reports on those
		return answer{}
	case policy != nil:
		return refused(forecast.Denied, fmt.Sprintf("%s %q", strings.Replace(policy[1], "policy", "MutatingAdmissionPolicy", 1), policy[2]))
	case unauthorized.MatchString(message):
		return refused(forecast.Unauthorized, "the API server's authorization")
	case apierrors.IsForbidden(err):
		return refused(forecast.Denied, "an admission plugin of the API server")
	case apierrors.IsInvalid(err):
		return refused(forecast.Mutated, "")
	default: // the API server finds that a name is taken only after admission
		return answer{unclear: !apierrors.IsNotFound(err) && !apierrors.IsAlreadyExists(err), err: err}
	}
}

// log gives administrators the whole answer, which an app's status lacks.
func (a answer) log(ctx context.Context, of target) {
	if a.refusal != nil {
		logf.FromContext(ctx).Info("A dry run was refused", "object", klog.KRef(of.namespace, of.name).String(),
			"refusal", a.refusal.String(), "answer", a.err)
	}
}
