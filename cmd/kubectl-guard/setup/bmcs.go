// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"regexp"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/cluster"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/show"
	"github.com/holdfast-dev/holdfast/fencing/redfish"
)

const (
	// bmcProfile is the name of the profile for a list of BMCs, and of the Secret for all of them.
	bmcProfile = "bmcs"
	// bmcPart begins the names of further profiles, which end in 2, 3 and so on.
	bmcPart = bmcProfile + "-part-"
	// bmcsPerProfile leaves a profile room for a fingerprint, a message and the result of a drill for each node.
	bmcsPerProfile = 1000
	// bmcTimeoutSeconds allows for BMCs that need seconds for a session.
	bmcTimeoutSeconds = 15
)

var bmcProfileName = regexp.MustCompile(`^(` + bmcProfile + `|` + bmcPart + `\d+)$`)

func isBMCProfile(f *profile) bool { return bmcProfileName.MatchString(f.Name) }

// takesBMCs reports whether setup adds BMCs to this profile. That includes the profile for the blocklist, whose nodes therefore stay
// in it. Moving them to a profile for BMCs could leave it without nodes, and a selector with an empty list of names is invalid.
func takesBMCs(f *profile) bool { return isBMCProfile(f) || f.Name == blocklistProfile }

// bmcProfiles returns the profiles that take BMCs, that for the blocklist last.
func (p *planner) bmcProfiles() []*profile {
	all := slices.DeleteFunc(slices.Clone(p.profiles), func(f *profile) bool { return !takesBMCs(f) })
	slices.SortStableFunc(all, func(a, b *profile) int { return falseFirst(!isBMCProfile(a), !isBMCProfile(b)) })
	return all
}

// merger works the rows of a list into the stored profiles. A row changes only what it says.
type merger struct {
	*planner
	// stored has the entries of each node, the first level first. secrets has the name of each row's Secret.
	stored  map[string][]entry
	secrets map[string]string
	// members has the nodes that each profile lists.
	members map[*profile][]string
	// leaving counts those of them that are former nodes.
	leaving map[*profile]int
	// usual is the driver of a new BMC that names none.
	usual string
	// sources counts the rows by their driver and its source, and webPages those of IPMI that are URLs.
	sources  map[string]int
	webPages int
}

// planBMCs gives the nodes of the list their BMCs, unless another profile or Metal3 has them.
func (p *planner) planBMCs() {
	if len(p.BMCs.BMCs) == 0 {
		return
	}
	m := p.newMerger()
	var taken []bmclist.BMC
	leftOut := map[string][]string{} // the nodes by the reason
	for _, b := range p.BMCs.BMCs {
		e, listed := m.entryFor(b)
		if !listed {
			if why := m.whyNotOurs(b.Node); why != "" {
				leftOut[why] = append(leftOut[why], b.Node)
				continue
			}
			e.of = m.profileFor(p.linuxNodes[b.Node])
		}
		m.merge(b, e)
		taken = append(taken, b)
	}
	m.removeFormerNodes()
	for _, f := range p.bmcProfiles() {
		if f.dropEmptyMethods(); f.stored == nil {
			f.Spec.NodeSelector = p.selectorOf(m.members[f])
		}
		f.setSelector(f.Spec.NodeSelector)
	}
	m.describe(leftOut)
	m.planSecrets(taken)
}

func (p *planner) newMerger() *merger {
	m := &merger{planner: p, stored: map[string][]entry{}, members: map[*profile][]string{}, leaving: map[*profile]int{},
		sources: map[string]int{}, usual: bmclist.Redfish}
	uses := map[string]int{}
	for _, e := range entriesOf(p.bmcProfiles()...) {
		m.stored[e.NodeName] = append(m.stored[e.NodeName], e)
		if len(m.stored[e.NodeName]) > 1 {
			continue
		}
		m.members[e.of] = append(m.members[e.of], e.NodeName)
		if m.isFormer(e.NodeName) {
			m.leaving[e.of]++
		}
		uses[e.in.driver]++
		if uses[e.in.driver] > uses[m.usual] {
			m.usual = e.in.driver
		}
	}
	m.secrets = m.chooseSecrets()
	return m
}

// entryFor returns the entry that a row is about. A node may have one for each driver.
func (m *merger) entryFor(b bmclist.BMC) (e entry, listed bool) {
	all := m.stored[b.Node]
	if len(all) == 0 {
		return entry{HostDevice: v1alpha1.HostDevice{NodeName: b.Node}}, false
	}
	i := slices.IndexFunc(all, func(e entry) bool { return e.in.driver == cmp.Or(b.Driver, m.Driver) })
	if i < 0 {
		i = slices.IndexFunc(all, func(e entry) bool { return bmclist.HostOf(e.Address) == bmclist.HostOf(b.Address) })
	}
	return all[max(i, 0)], true
}

// whyNotOurs says why a node that no profile lists is not the list's to fence. It is empty if it is.
func (m *merger) whyNotOurs(node string) string {
	n := m.linuxNodes[node]
	switch {
	case n == nil:
		return "Holdfast fences only nodes that run Linux"
	case m.byMetal3[node]:
		return "Metal3 manages the power"
	}
	for _, f := range m.profilesOf(n) {
		if !takesBMCs(f) {
			return "the FencingProfile " + f.Name + " already does the fencing"
		}
	}
	return ""
}

// profileFor returns the profile for a node that none lists, and has it select the node.
// A listed node never leaves its profile, however large that is, because the status has the results of its drills.
func (m *merger) profileFor(n *corev1.Node) *profile {
	f := cmp.Or(m.profilesOf(n)...)
	if f != nil && m.sizeOf(f) >= bmcsPerProfile && reflect.DeepEqual(f.Spec.NodeSelector, allLinux()) {
		f.setSelector(m.byName(m.members[f]))
		f = nil
	}
	if f == nil {
		if f = m.profileWithRoom(); f.stored != nil {
			named := &f.Spec.NodeSelector.MatchExpressions[0]
			named.Values = append(named.Values, hostnameOf(n))
		}
	}
	m.members[f] = append(m.members[f], n.Name)
	return f
}

// profileWithRoom returns one that selects its nodes by name. A new one has the settings of the first, such as the rights of apps.
func (m *merger) profileWithRoom() *profile {
	all := m.bmcProfiles()
	for _, f := range all {
		if isBMCProfile(f) && m.sizeOf(f) < bmcsPerProfile && (f.stored == nil || selectsByName(f.Spec.NodeSelector)) {
			return f
		}
	}
	var spec v1alpha1.FencingProfileSpec
	if len(all) > 0 {
		spec = *all[0].Spec.DeepCopy()
	}
	spec.NodeSelector = metav1.LabelSelector{} // until its nodes are known
	for _, method := range bmcMethodsOf(&spec) {
		*method.hosts = nil
	}
	name := bmcProfile
	for n := 2; m.profileNamed(name) != nil; n++ {
		name = fmt.Sprint(bmcPart, n)
	}
	return m.addProfile(name, spec)
}

// sizeOf counts the nodes that a profile keeps.
func (m *merger) sizeOf(f *profile) int { return len(m.members[f]) - m.leaving[f] }

func selectsByName(s metav1.LabelSelector) bool {
	return len(s.MatchLabels) == 0 && len(s.MatchExpressions) == 1 &&
		s.MatchExpressions[0].Key == corev1.LabelHostname && s.MatchExpressions[0].Operator == metav1.LabelSelectorOpIn
}

// merge writes a row into its entry, which has no method yet if it is new.
func (m *merger) merge(b bmclist.BMC, e entry) {
	driver, secret, isNew := m.driverOf(b, e), m.secrets[b.Node], e.in.hosts == nil
	if err := b.CheckDriver(driver); err != nil && !m.OnlySecrets {
		m.failure = cmp.Or(m.failure, cluster.Problemf(cluster.CodeUsage, "cannot use --bmcs %s with the driver %s: %v", m.BMCFile, driver, err))
	}
	if driver == bmclist.IPMI && b.IsWebPage() {
		m.webPages++
	}
	if !isNew && secret == m.stored[b.Node][0].secret() {
		secret = e.secret()
	}
	sameBMC, saysOnlyHost := bmclist.HostOf(e.Address) == bmclist.HostOf(b.Address), b.Address == bmclist.HostOf(b.Address)
	if !sameBMC { // what vouched for another device must not vouch for this one
		delete(e.Options, redfish.OptionCertificateSHA256)
		e.IdentityCheck = ""
	}
	if !sameBMC || !saysOnlyHost || driver != e.in.driver {
		e.Address = b.Address
	}
	if driver != e.in.driver {
		if !isNew {
			e.remove()
		} else if secret == bmcProfile {
			e.in.secret = secret
		}
		e.in, e.Options = e.of.methodFor(driver, e.in), nil // each driver has options of its own
	}
	if e.secret() != secret {
		e.CredentialsSecretRef = &v1alpha1.SecretReference{Name: secret}
	}
	e.write()
}

// driverOf returns the driver of a row, and counts where that comes from.
func (m *merger) driverOf(b bmclist.BMC, e entry) string {
	for _, source := range [][2]string{
		{b.Driver, "the list names it in a column, a scheme or a port"}, {m.Driver, "--driver says so"}, {e.in.driver, "the stored profile has it"},
	} {
		if source[0] != "" {
			m.sources[source[0]+", because "+source[1]]++
			return source[0]
		}
	}
	why := ", because that is the default and --driver names no other"
	if len(m.stored) > 0 {
		why = ", because most stored BMCs have it and --driver names no other"
	}
	m.sources[m.usual+why]++
	return m.usual
}

// isFormer reports whether a stored BMC has neither a Node nor a row.
func (m *merger) isFormer(node string) bool {
	return m.linuxNodes[node] == nil && !m.BMCs.Mentions(node)
}

// removeFormerNodes removes the BMCs of former nodes. A list of only some nodes leaves the others as they are.
func (m *merger) removeFormerNodes() {
	for node, entries := range m.stored {
		for _, e := range entries {
			// A profile cannot be without a device.
			if m.isFormer(node) && m.sizeOf(e.of) > 0 {
				e.remove()
			}
		}
	}
}

// describe says how the list was understood.
func (m *merger) describe(leftOut map[string][]string) {
	var columns []string
	for _, h := range m.BMCs.Headings {
		columns = append(columns, fmt.Sprintf("%s from %q", h.Column, h.Text))
	}
	m.found("The list has %s. These columns are read: %s.", show.Plural(len(m.BMCs.BMCs), "BMC"), strings.Join(columns, ", "))
	for _, heading := range m.BMCs.OtherPorts {
		m.found("The column %q is not read, because it may be about a switch or an outlet. To give the BMCs' TCP or UDP ports, name their column \"BMC port\".", heading)
	}
	for _, source := range slices.Sorted(maps.Keys(m.sources)) {
		m.found("For %s, the driver is %s.", show.Plural(m.sources[source], "BMC"), source)
	}
	if m.webPages > 0 {
		m.found("For %s, the address is that of a web page. IPMI uses its host, with the port 623.", show.Plural(m.webPages, "BMC"))
	}
	if m.BMCs.Strangers > 0 {
		m.found("The file leaves out %s of the list, because the cluster has no such Node.", show.Plural(m.BMCs.Strangers, "row"))
	}
	for _, why := range slices.Sorted(maps.Keys(leftOut)) {
		m.found("The file leaves out the list's %s for %s, because %s.", show.Plural(len(leftOut[why]), "row"), some(leftOut[why]), why)
	}
	if kept := m.namesOf(func(n *corev1.Node) bool { return len(m.stored[n.Name]) > 0 && !m.BMCs.Mentions(n.Name) }); len(kept) > 0 {
		m.found("The list lacks %s, whose stored BMCs are kept.", some(kept))
	}
	if count := len(slices.DeleteFunc(m.bmcProfiles(), func(f *profile) bool { return !f.hasDevices() })); count > 1 {
		m.found("The BMCs are divided among %d FencingProfiles.", count)
	}
}
