// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package plan

import (
	"time"

	"github.com/holdfast-dev/holdfast/engine/evidence"
	"github.com/holdfast-dev/holdfast/engine/verdict"
)

// planTraffic puts back the endpoints of applications that serve while no kubelet can report it, and removes those of
// applications that are lost.
func (p *planner) planTraffic() {
	for _, a := range p.seen.Apps {
		step := Action{Target: a.PodUID}
		switch {
		case p.policy.Of(a.App).Paused:
			continue
		case a.RoleTakenBy != "" && a.EndpointReady && p.leaseLate() && p.found.Class != verdict.Healthy:
			step.Kind, step.Because = StopServing, a.RoleTakenBy+" has taken the role "+a.Role+" of "+a.Pod
		case p.keepsEndpoint(a) && p.appServes(a) && !a.EndpointReady:
			step.Kind, step.Because = KeepServing, a.Pod+" answers its probes"
		case a.EndpointReady && (p.found.Class == verdict.Lost || p.stopsTraffic() && p.appFails(a) || p.onlyKernelAccepts(a) || p.roleUnheard(a)):
			step.Kind, step.Because = StopServing, p.because()
		default:
			continue
		}
		if p.policy.Of(a.App).Shadow {
			p.out.ShadowActions = append(p.out.ShadowActions, step)
			continue
		}
		p.add(step)
	}
	p.endTrafficOfEvicted()
}

// probesKnownAfter is how long a new leader may need until its probes say whether an application serves.
const probesKnownAfter = 30 * time.Second

// endTrafficOfEvicted takes a pod out of its Services when Kubernetes would have evicted it, unless it is known to serve. The
// admission policies refuse that eviction in mode Shadow too.
func (p *planner) endTrafficOfEvicted() {
	if p.kubeletEndsPods() {
		return
	}
	for _, w := range p.seen.Writers {
		evicted := w.EvictionDue || w.Expulsion.Over()
		probed := p.seen.Journal.OpenFor >= probesKnownAfter || p.anyProbe(w, func(a evidence.App) bool { return a.Serving != evidence.ServingUnread })
		stop := Action{Kind: StopServing, Target: w.UID, Because: "Kubernetes would have evicted the pod by now, and it is not known to serve"}
		if evicted && probed && w.InService && !p.anyProbe(w, p.appServes) && !p.policy.Of(w.App).Paused && !p.out.Has(stop) {
			p.add(stop)
		}
	}
}

// keepsEndpoint reports whether the endpoint of an application that serves is put back: either no kubelet can report
// that the pod is ready, or the kubelet is back and has not reported it yet. A deposed primary answers too, so a pod
// whose role is taken stays out.
func (p *planner) keepsEndpoint(a evidence.App) bool {
	if !p.policy.Of(a.App).KeepTraffic || a.RoleTakenBy != "" {
		return false
	}
	switch p.found.Class {
	case verdict.KubeletDown, verdict.RuntimeDown, verdict.Blind, verdict.Isolated:
		return a.WasReady
	case verdict.Healthy:
		return a.EndpointShouldBeReady
	default:
		return false
	}
}

// appServes reports whether an application answers the manager. On a host whose kubelet does not report, an answer to a
// peer counts too, but not for a pod with a role: its operator fails over only while the pod is not Ready, and may not
// reach it either.
func (p *planner) appServes(a evidence.App) bool {
	_, there := p.seen.AppAnswersPeer(a.PodUID)
	return p.seen.AppServes(a) || a.Exclusive && !a.TCPOnly && there && a.Role == "" && p.found.Class != verdict.Healthy
}

// appFails reports whether an application that answered before now answers neither the manager nor the peers. For the
// manager, the probe's failure threshold counts, or the latest probe alone if most peers report the host dead.
func (p *planner) appFails(a evidence.App) bool {
	ours := p.seen.AppFails(a, p.leaseLate()) || (a.Serving == evidence.ServingYes && a.FailingFor > 0 && p.seen.PeersReportDead())
	return a.Exclusive && ours && p.seen.AppFailsForPeers(a.PodUID)
}

// onlyKernelAccepts reports whether the probes pass only because the kernel of a hung host accepts connections. They
// then never fail, and cannot tell whether the application serves. So the endpoint goes when Kubernetes would remove it,
// even if the pod shares its address: no answer to a probe is relied on here.
func (p *planner) onlyKernelAccepts(a evidence.App) bool {
	return p.found.Class == verdict.Hung && a.TCPOnly && a.Serving == evidence.ServingYes && p.seen.Node.Ready == evidence.ReadyUnknown
}

// roleUnheard reports whether a pod with a role fails the manager's probes, at a time when Kubernetes would have removed
// its endpoint.
func (p *planner) roleUnheard(a evidence.App) bool {
	return a.Role != "" && p.found.Class != verdict.Healthy && p.found.Class != verdict.Blind && p.seen.AppFails(a, p.leaseLate()) && p.seen.Node.Ready == evidence.ReadyUnknown
}

func (p *planner) leaseLate() bool { return p.policy.LeaseLate(p.seen.Lease) }

// stopsTraffic reports whether failing probes take a pod out of its Services. A manager that doubts its own view does so
// only where Kubernetes would have done it too, so that it never keeps an endpoint that it put back earlier.
func (p *planner) stopsTraffic() bool {
	c := p.found.Class
	return c == verdict.Silent || c == verdict.Hung || c == verdict.KubeletDown || c == verdict.RuntimeDown ||
		c == verdict.Blind && p.seen.Node.Ready == evidence.ReadyUnknown
}
