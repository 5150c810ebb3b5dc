// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package install

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

const olmPage = "docs/guides/olm.md"

var labelLine = regexp.MustCompile(`(?m)^LABEL ([^=]+)=(.*)$`)

// pushBundles pushes the bundles of this checkout and of the released commit. It checks that the former names each of
// its images by digest.
func (s *site) pushBundles() {
	s.manual(olmPage, "make bundle-push")
	csv := s.page("bundle/manifests/holdfast.clusterserviceversion.yaml")
	for _, image := range []string{"manager", "witness"} {
		if related := "\n  - image: " + s.registry + "/" + image + "@sha256:"; !strings.Contains(csv, related) || strings.Contains(csv, "holdfast.dev/"+image+":") {
			s.Fatalf("the bundle names the image %s by a tag, or not in relatedImages", image)
		}
	}
	s.pushImage("bundle:v"+lastVersion, "../released/bundle.Dockerfile", mkimage.File{Source: filepath.Join(s.released, "bundle"), Target: "/"})
}

// pushImage pushes an image that has the labels of a Dockerfile.
func (s *site) pushImage(name, dockerfile string, content mkimage.File) {
	labels := map[string]string{}
	for _, label := range labelLine.FindAllStringSubmatch(s.page(dockerfile), -1) {
		labels[label[1]] = label[2]
	}
	file, reference := filepath.Join(s.dir, "image.tar"), s.registry+"/"+name
	s.Must(mkimage.Image{Reference: reference, Labels: labels, Files: []mkimage.File{content}}.WriteFile(file))
	s.shell("crane push " + file + " " + reference)
}

// makeCatalog makes the manual's catalog anew, for one version.
func (s *site) makeCatalog(version string) {
	s.shell("rm -rf catalog catalog.Dockerfile")
	const copyPackage = "cp docs/examples/olm/package.yaml catalog"
	commands := strings.ReplaceAll(s.commands(olmPage, copyPackage), newVersion, version)
	s.runOPM(strings.Replace(commands, copyPackage, copyPackage+"\nsed -i s/"+newVersion+"/"+version+"/ catalog/package.yaml", 1))
}

// extendCatalog adds this checkout to the catalog of the released version.
func (s *site) extendCatalog() {
	s.runOPM(s.commands(olmPage, "replaces:"))
}

// runOPM runs commands whose opm pulls from the lab's registry, which has no TLS.
func (s *site) runOPM(commands string) {
	s.shell("export HOME=" + s.homeWithPolicy() + "\n" + strings.ReplaceAll(commands, "opm render", "opm render --use-http"))
}

// homeWithPolicy returns a new home directory, with the file without which OLM's programs pull no image.
func (s *site) homeWithPolicy() string {
	home := s.TempDir()
	dir := filepath.Join(home, ".config", "containers")
	s.Must(os.MkdirAll(dir, 0o700))
	s.Must(os.WriteFile(filepath.Join(dir, "policy.json"), []byte(`{"default": [{"type": "insecureAcceptAnything"}]}`), 0o600))
	return home
}

// applyExample runs the manual's command that applies a file. The script for sed says where the lab serves the catalog.
func (s *site) applyExample(file, script string) {
	s.shell(strings.Replace(s.commands(olmPage, file), "| kubectl apply", "| sed '"+script+"' | kubectl apply", 1))
}

func (s *site) applyRemainingObjects() { s.manual(olmPage, "for d in witness flowcontrol") }
