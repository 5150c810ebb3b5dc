// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
)

// Secrets has the passwords of a list.
type Secrets struct {
	Objects []*unstructured.Unstructured
	// Remarks say where they go, and which are left out.
	Remarks []string
	// NamespaceUnknown is true if the caller may not read where Holdfast is installed.
	NamespaceUnknown bool
}

func ownSecret(node string) string { return "bmc-" + node }

// storedSecret returns the name of the Secret of a node's BMC, or "".
func (m *merger) storedSecret(node string) string {
	if entries := m.stored[node]; len(entries) > 0 {
		return entries[0].secret()
	}
	return ""
}

func oneAccount(rows []bmclist.BMC) bool {
	return !slices.ContainsFunc(rows, func(b bmclist.BMC) bool { return !b.SameAccount(rows[0]) })
}

// chooseSecrets returns the name of the Secret for each row. A BMC keeps its Secret, unless the list names another, or gives
// different passwords to BMCs that share the Secret bmcs.
func (m *merger) chooseSecrets() map[string]string {
	names := map[string]string{}
	var sharing, added []bmclist.BMC
	for _, b := range m.BMCs.BMCs {
		switch names[b.Node] = cmp.Or(b.Secret, m.storedSecret(b.Node)); {
		case b.Secret != "":
		case names[b.Node] == bmcProfile:
			sharing = append(sharing, b)
		case names[b.Node] == "":
			added = append(added, b)
		}
	}
	common := ""
	switch {
	case m.BMCs.BMCs[0].Password == "" && len(m.stored) > 0:
		sharing, common = nil, m.commonSecret()
	case oneAccount(slices.Concat(sharing, added)) && (len(sharing) > 0 || len(m.stored) == 0):
		sharing, common = nil, bmcProfile
	case oneAccount(sharing):
		sharing = nil
	}
	for _, b := range slices.Concat(sharing, added) {
		names[b.Node] = cmp.Or(common, ownSecret(b.Node))
	}
	return names
}

// commonSecret returns the Secret that a stored method has for all its BMCs and that one of them uses, or "".
func (m *merger) commonSecret() string {
	for _, node := range slices.Sorted(maps.Keys(m.stored)) {
		if e := m.stored[node][0]; e.secret() == e.in.secret {
			return e.secret()
		}
	}
	return ""
}

// planSecrets writes the Secrets, and lists the step that creates those of the taken rows, unless all exist. It reads only their names.
func (m *merger) planSecrets(taken []bmclist.BMC) {
	stored := &metav1.PartialObjectMetadataList{TypeMeta: metav1.TypeMeta{APIVersion: "v1", Kind: "SecretList"}}
	if err := m.from.List(m.ctx, stored, client.InNamespace(m.Namespace)); err != nil {
		m.found("The Secrets in %s cannot be listed, so they are taken for missing.", m.Namespace)
	}
	exists := map[string]bool{}
	for _, s := range stored.Items {
		exists[s.Name] = true
	}
	printed := m.writeSecrets(exists)
	var byFlag, byHand []string
	var sample bmclist.BMC
	for _, b := range taken {
		switch name := m.secrets[b.Node]; {
		case exists[name]:
		case printed[name]:
			byFlag = append(byFlag, name)
		default:
			exists[name], byHand, sample = true, append(byHand, name), cmp.Or(sample, b)
		}
	}
	if len(byFlag) > 0 {
		list := "--bmcs " + Quote(m.BMCFile)
		if m.Driver != "" {
			list += " --driver " + Quote(m.Driver)
		}
		m.Before = append(m.Before, Step{"Store the passwords of the list in Secrets. They are not in this file, and do not belong in git.",
			[]string{"kubectl guard setup -n " + Quote(m.Namespace) + " " + list + " --secrets | kubectl apply --server-side -f -"}})
	}
	if len(byHand) > 0 {
		m.Before = append(m.Before, Step{"Store the accounts of the BMCs, which need the role Operator, in these Secrets: " + some(byHand) +
			". Replace FILE with a file that has the password.", []string{"kubectl -n " + Quote(m.Namespace) + " create secret generic " + Quote(byHand[0]) +
			" --from-literal=username=" + Quote(cmp.Or(sample.Username, "USER")) + " --from-file=password=FILE"}})
	}
}

// writeSecrets returns the names of the Secrets that it has written. It overwrites none that the list does not fully account for.
func (m *merger) writeSecrets(exists map[string]bool) map[string]bool {
	servesOthers := map[string]bool{}
	for node := range m.stored {
		if m.secrets[node] == "" && m.linuxNodes[node] != nil {
			servesOthers[m.storedSecret(node)] = true
		}
	}
	printed, leftOut := map[string]bool{}, map[string]bool{}
	for _, b := range m.BMCs.BMCs {
		name := m.secrets[b.Node]
		setByHand := b.Secret == "" && name != bmcProfile && name != ownSecret(b.Node)
		switch {
		case b.Password == "" || printed[name]:
		case setByHand, exists[name] && servesOthers[name]:
			leftOut[name] = true
		default:
			printed[name] = true
			m.Secrets.Objects = append(m.Secrets.Objects,
				newObject("v1", "Secret", m.Namespace, name, fields{"data": map[string][]byte{"username": []byte(b.Username), "password": []byte(b.Password)}}))
		}
	}
	if len(leftOut) > 0 {
		m.Secrets.Remarks = append(m.Secrets.Remarks, fmt.Sprintf("These Secrets are left out, because you have chosen them yourself, or they also serve BMCs that the list lacks: %s.",
			some(slices.Sorted(maps.Keys(leftOut)))))
	}
	return printed
}
