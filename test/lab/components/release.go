// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package components

import (
	"fmt"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/hack/pinned"
)

// Release is a version of Kubernetes that the lab can run.
type Release struct {
	// Version is what the control plane and the kubelets report, and the version in the module's go.mod.
	Version string
	// tagged is the date of the tag.
	tagged string
	// module is the name of the pinned module below this directory.
	module string
	// directory has the programs, if they are not built from a module.
	directory string
}

// Releases are all releases, the oldest first. The last one is the default, and the only one that "make components"
// builds.
var Releases = []Release{
	{Version: "v1.35.12", tagged: "2026-12-08T22:10:19Z", module: "kubernetes-1.35"},
	{Version: "v1.36.8", tagged: "2026-12-08T22:09:26Z", module: "kubernetes-1.36"},
	{Version: "v1.37.2", tagged: "2026-10-27T12:01:04Z", module: "kubernetes"},
}

// DefaultRelease returns the release that the lab runs unless told otherwise.
func DefaultRelease() Release { return Releases[len(Releases)-1] }

// FindRelease returns the release with a version such as "1.35" or "1.35.12". An empty one stands for the default. A
// path, which has a slash, names a directory with programs that were built elsewhere.
func FindRelease(version string) (Release, error) {
	if version == "" {
		return DefaultRelease(), nil
	}
	if strings.Contains(version, "/") {
		return releaseIn(version)
	}
	wanted := "v" + strings.TrimPrefix(version, "v")
	i := slices.IndexFunc(Releases, func(r Release) bool { return wanted == r.Version || wanted == r.minor() })
	if i < 0 {
		var known []string
		for _, r := range Releases {
			known = append(known, strings.TrimPrefix(r.Version, "v"))
		}
		return Release{}, fmt.Errorf("kubernetes %q: use one of %s, or only its first two numbers, or the path of a directory with the programs", version, strings.Join(known, ", "))
	}
	return Releases[i], nil
}

// minor returns the version without its patch, such as "v1.35".
func (r Release) minor() string { return r.Version[:strings.LastIndexByte(r.Version, '.')] }

// dir returns the directory of the pinned module, relative to the repository's root.
func (r Release) dir() string { return "test/lab/components/" + r.module }

// command returns one of the commands of k8s.io/kubernetes. Their version is set by the linker, because clients and
// operators refuse a server of version v0.0.0. A module from the proxy does not contain its commit, so the commit field
// has the source instead.
func (r Release) command(name string) pinned.Spec {
	major, minor, _ := strings.Cut(strings.TrimPrefix(r.minor(), "v"), ".")
	var flags []string
	for _, pkg := range []string{"k8s.io/component-base/version", "k8s.io/client-go/pkg/version"} {
		for _, setting := range []string{
			"gitVersion=" + r.Version,
			"gitMajor=" + major,
			"gitMinor=" + minor,
			"gitTreeState=clean",
			"gitCommit=module-proxy",
			"buildDate=" + r.tagged,
		} {
			flags = append(flags, "-X "+pkg+"."+setting)
		}
	}
	return pinned.Spec{
		Name:    name,
		Dir:     r.dir(),
		Package: "k8s.io/kubernetes/cmd/" + name,
		LDFlags: flags,
	}
}
