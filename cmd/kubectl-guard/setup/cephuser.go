// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"encoding/json"
	"strings"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
)

// The results of the manager's test whether the bans of a class can be lifted. The package that writes them would link gRPC into the
// plugin. TestSetupNamesTheRightsOfTheCephUser has that package write them.
const (
	liftWorks      = "Works"
	liftFails      = "Fails"
	liftUnanswered = "Unanswered"
)

// liftOf returns that result as the Nodes record it, or "".
func (p *planner) liftOf(class string) (result string) {
	for i := range p.nodes {
		var record struct {
			Clients []struct{ Class, Lift string }
		}
		_ = json.Unmarshal([]byte(p.nodes[i].Annotations[v1alpha1.AnnotationStorageClients]), &record) // it is empty then
		for _, c := range record.Clients {
			if c.Class == class && (c.Lift == liftFails || result == "") {
				result = c.Lift
			}
		}
	}
	return result
}

// checkCephUser names the rights of a class's Ceph user, unless Rook has made that user or the manager has seen them work. It returns
// false if Holdfast is known to set no ban.
func (p *planner) checkCephUser(c fenceClass) bool {
	lift := p.liftOf(c.name)
	if lift == liftWorks || lift == "" && strings.HasPrefix(c.secret, "rook-csi-") {
		return true
	}
	if lift == liftUnanswered {
		p.step("Repair csi-addons, which does not answer Holdfast's test of the NetworkFenceClass " + c.name + ". Until then, no node is banned.")
		return false
	}
	rights := `mon 'allow command "osd blocklist"'`
	if !isRBD(c.driver) {
		rights += ` and mds 'allow *'`
	}
	user, tested := "the Ceph user of the NetworkFenceClass "+c.name, "It tests that while an app is in mode Enforce."
	if c.secret != "" {
		user += " (in the Secret " + c.secretNamespace + "/" + c.secret + ")"
	}
	if lift == liftFails {
		tested = "Its last test has failed."
	}
	p.step("Add " + rights + " to the rights of " + user + ". Holdfast sets no ban that it cannot lift. " + tested +
		" See " + manual("guides/ceph.md#the-rights-of-the-ceph-user") + ".")
	return lift != liftFails
}
