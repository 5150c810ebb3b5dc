// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package report

import (
	"regexp"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// Tenants are the namespaces whose pods, claims or apps the texts of an incident may name.
type Tenants map[string]bool

// TenantsOf returns those that an incident's status shows.
func TenantsOf(s *v1alpha1.HostIncidentStatus) Tenants {
	all := Tenants{}
	for _, p := range s.Pods {
		all[p.Namespace] = true
	}
	for _, o := range s.Outages {
		all.Add(o.App)
	}
	for _, v := range s.HeldVolumes {
		all.Add(v.Claim)
	}
	for _, e := range s.Evidence {
		if pod, isProbe := strings.CutPrefix(e.Source, SourceApplication); isProbe {
			all.Add(pod)
		}
	}
	for _, setting := range s.Settings {
		for _, app := range setting.By {
			all.Add(app)
		}
	}
	return all
}

// Add adds the namespace of "namespace/name".
func (t Tenants) Add(key string) {
	if namespace, _, found := strings.Cut(key, "/"); found {
		t[namespace] = true
	}
}

const ofAnother = "(of another namespace)"

// keys matches "namespace/name", with all of a longer first part such as a domain, and with the kind that may stand before it.
var keys = regexp.MustCompile(`\b((?:pod|claim|app|volume) )?([a-z0-9.-]+)/[a-z0-9.-]*[a-z0-9]`)

// TextFor returns a text as one namespace may read it: without the names of the others. A name that follows its kind is hidden
// even if the incident shows nothing else of its namespace. The text ends at the first colon after a hidden name, because what
// follows quotes that object's errors, or advises its owner.
func (t Tenants) TextFor(namespace, text string) string {
	text = keys.ReplaceAllStringFunc(text, func(key string) string {
		parts := keys.FindStringSubmatch(key)
		kind, owner := parts[1], parts[2]
		isTenant := t[owner] || kind != "" && !strings.Contains(owner, ".")
		if isTenant && owner != namespace {
			return kind + ofAnother
		}
		return key
	})
	before, after, hidden := strings.Cut(text, ofAnother)
	if !hidden {
		return text
	}
	after, _, _ = strings.Cut(after, ": ")
	return before + ofAnother + after
}

// EvidenceFor returns a record as the owners of a namespace may read it.
func (t Tenants) EvidenceFor(namespace string, e v1alpha1.EvidenceRecord) v1alpha1.EvidenceRecord {
	return v1alpha1.EvidenceRecord{Source: e.Source, Reading: t.TextFor(namespace, e.Reading), Rank: e.Rank, ObservedAt: e.ObservedAt}
}
