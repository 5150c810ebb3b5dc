// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package setup

import (
	"cmp"
	"reflect"
	"slices"

	"k8s.io/utils/ptr"

	"github.com/holdfast-dev/holdfast/api/v1alpha1"
	"github.com/holdfast-dev/holdfast/cmd/kubectl-guard/bmclist"
)

// bmcMethod is a method of a profile that lists BMCs, whatever its name and level.
type bmcMethod struct {
	v1alpha1.FencingMethod
	level  int
	driver string
	// hosts points into the profile. secret is for those that name none.
	hosts  *[]v1alpha1.HostDevice
	secret string
}

// bmcMethodOf returns false for a method of another kind.
func bmcMethodOf(m v1alpha1.FencingMethod, level int) (bmcMethod, bool) {
	switch {
	case m.IPMI != nil:
		return bmcMethod{m, level, bmclist.IPMI, &m.IPMI.Hosts, secretName(m.IPMI.CredentialsSecretRef)}, true
	case m.Device != nil && slices.Contains(bmclist.Drivers, m.Device.Driver):
		return bmcMethod{m, level, m.Device.Driver, &m.Device.Hosts, secretName(m.Device.CredentialsSecretRef)}, true
	}
	return bmcMethod{}, false
}

func secretName(ref *v1alpha1.SecretReference) string {
	return ptr.Deref(ref, v1alpha1.SecretReference{}).Name
}

func bmcMethodsOf(spec *v1alpha1.FencingProfileSpec) (methods []bmcMethod) {
	for i, level := range spec.Levels {
		for _, m := range level.Methods {
			if method, is := bmcMethodOf(m, i); is {
				methods = append(methods, method)
			}
		}
	}
	return methods
}

// entry is the BMC of one node in a profile.
type entry struct {
	v1alpha1.HostDevice
	of *profile
	in bmcMethod
}

// secret returns the name of the Secret that the manager uses for it.
func (e entry) secret() string { return cmp.Or(secretName(e.CredentialsSecretRef), e.in.secret) }

// entriesOf returns a copy of all BMCs that some profiles list.
func entriesOf(profiles ...*profile) (entries []entry) {
	for _, f := range profiles {
		for _, m := range bmcMethodsOf(&f.Spec) {
			for _, h := range *m.hosts {
				entries = append(entries, entry{*h.DeepCopy(), f, m})
			}
		}
	}
	return entries
}

// write puts the entry into its method, in place of the node's.
func (e entry) write() {
	if i := slices.IndexFunc(*e.in.hosts, e.ofSameNode); i >= 0 {
		(*e.in.hosts)[i] = e.HostDevice
		return
	}
	*e.in.hosts = append(*e.in.hosts, e.HostDevice)
}

func (e entry) remove() { *e.in.hosts = slices.DeleteFunc(*e.in.hosts, e.ofSameNode) }

func (e entry) ofSameNode(h v1alpha1.HostDevice) bool { return h.NodeName == e.NodeName }

// methodFor returns the profile's first method with a driver. If it has none, it gets one on the level and with the times of like.
func (f *profile) methodFor(driver string, like bmcMethod) bmcMethod {
	all := bmcMethodsOf(&f.Spec)
	if i := slices.IndexFunc(all, func(m bmcMethod) bool { return m.driver == driver }); i >= 0 {
		return all[i]
	}
	m := v1alpha1.FencingMethod{Name: driver, TimeoutSeconds: cmp.Or(like.TimeoutSeconds, bmcTimeoutSeconds), SettleSeconds: like.SettleSeconds,
		Device: &v1alpha1.DeviceMethod{Driver: driver}}
	for f.hasMethod(m.Name) {
		m.Name += "-bmcs"
	}
	if like.secret != "" {
		m.Device.CredentialsSecretRef = &v1alpha1.SecretReference{Name: like.secret}
	}
	level := like.level
	switch {
	case like.hosts != nil:
	case len(all) > 0:
		level = all[0].level
	case !f.hasDevices() && len(f.Spec.Levels) < maxLevels: // a device comes before the blocklist
		f.Spec.Levels = slices.Insert(f.Spec.Levels, 0, v1alpha1.FencingLevel{})
	}
	f.Spec.Levels[level].Methods = append(f.Spec.Levels[level].Methods, m)
	added, _ := bmcMethodOf(m, level)
	return added
}

func (f *profile) anyMethod(test func(v1alpha1.FencingMethod) bool) bool {
	return slices.ContainsFunc(f.Spec.Levels, func(l v1alpha1.FencingLevel) bool { return slices.ContainsFunc(l.Methods, test) })
}

func (f *profile) hasMethod(name string) bool {
	return f.anyMethod(func(m v1alpha1.FencingMethod) bool { return m.Name == name })
}

// dropEmptyMethods removes the methods that have lost their last BMC, which the API would refuse.
func (f *profile) dropEmptyMethods() {
	for i := range f.Spec.Levels {
		f.Spec.Levels[i].Methods = slices.DeleteFunc(f.Spec.Levels[i].Methods, func(m v1alpha1.FencingMethod) bool {
			method, is := bmcMethodOf(m, i)
			return is && len(*method.hosts) == 0 && (m.Device == nil || m.Device.HostTemplate == nil)
		})
	}
	f.Spec.Levels = slices.DeleteFunc(f.Spec.Levels, func(l v1alpha1.FencingLevel) bool { return len(l.Methods) == 0 })
}

// hasNewRedfishBMC reports whether the plan gives the profile a Redfish device that the manager has not tried yet.
func (f *profile) hasNewRedfishBMC() bool {
	tried := map[string]bool{}
	for _, m := range bmcMethodsOf(&f.before) {
		for _, h := range *m.hosts {
			tried[m.driver+" "+h.Address] = true
		}
	}
	return slices.ContainsFunc(entriesOf(f), func(e entry) bool { return e.in.driver == bmclist.Redfish && !tried[e.in.driver+" "+e.Address] })
}

// changesBMC reports whether the plan adds, changes or removes the BMC of a node in a method.
func (f *profile) changesBMC(method, node string) bool {
	in := func(spec *v1alpha1.FencingProfileSpec) *v1alpha1.HostDevice {
		for _, m := range bmcMethodsOf(spec) {
			if i := slices.IndexFunc(*m.hosts, func(h v1alpha1.HostDevice) bool { return h.NodeName == node }); i >= 0 && m.Name == method {
				return &(*m.hosts)[i]
			}
		}
		return nil
	}
	return !reflect.DeepEqual(in(&f.before), in(&f.Spec))
}
