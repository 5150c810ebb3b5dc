// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"archive/tar"
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"time"
	"unicode"

	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
	"github.com/google/go-containerregistry/pkg/v1/types"
)

// programs are the commands that have an image. Dockerfile describes the same images.
var programs = []string{"manager", "witness"}

// users has the user of each image that does not run as root.
var users = map[string]string{"manager": "65532:65532"}

// builder makes images from a checkout.
type builder struct {
	checkout      string
	architectures []string
	// stamp has the linker flags of hack/stamp, in a release.
	stamp string
}

func newBuilder(checkout, platforms string) (builder, error) {
	b := builder{checkout: checkout, stamp: os.Getenv("HOLDFAST_STAMP")}
	for _, platform := range strings.FieldsFunc(platforms, func(r rune) bool { return r == ',' || unicode.IsSpace(r) }) {
		architecture := strings.TrimPrefix(platform, "linux/")
		if architecture != "amd64" && architecture != "arm64" {
			return b, fmt.Errorf("PLATFORMS has %q: Holdfast runs on linux/amd64 and linux/arm64", platform)
		}
		b.architectures = append(b.architectures, architecture)
	}
	if len(b.architectures) == 0 {
		return b, fmt.Errorf("PLATFORMS is %q: name linux/amd64, linux/arm64 or both", platforms)
	}
	return b, nil
}

// program returns the image of a command, for all architectures.
func (b builder) program(ctx context.Context, name string) (v1.ImageIndex, error) {
	return b.forAll(func(architecture string) (v1.Image, error) { return b.programFor(ctx, name, architecture) })
}

func (b builder) programFor(ctx context.Context, name, architecture string) (v1.Image, error) {
	dir, err := os.MkdirTemp("", "holdfast-image-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	fmt.Fprintf(os.Stderr, "building %s for linux/%s\n", name, architecture)
	flags := "-ldflags=-s -w"
	if name == "manager" { // an unchanged agent keeps its digest, also from one release to the next
		flags += " " + b.stamp
	}
	for _, args := range [][]string{
		{"go", "build", "-trimpath", "-buildvcs=false", flags, "-o", filepath.Join(dir, name), "./cmd/" + name},
		{"sh", "hack/licenses", name, filepath.Join(dir, "licenses")},
	} {
		step := exec.CommandContext(ctx, args[0], args[1:]...)
		step.Dir, step.Stderr = b.checkout, os.Stderr
		step.Env = append(os.Environ(), "CGO_ENABLED=0", "GOOS=linux", "GOARCH="+architecture)
		if err := step.Run(); err != nil {
			return nil, fmt.Errorf("build %s for linux/%s: %w", name, architecture, err)
		}
	}
	return image(dir, architecture, v1.Config{Entrypoint: []string{"/" + name}, User: users[name], WorkingDir: "/"})
}

var labelLine = regexp.MustCompile(`(?m)^LABEL ([^=]+)=(.*)$`)

// bundle returns the image of the OLM bundle, with the labels of bundle.Dockerfile.
func (b builder) bundle() (v1.ImageIndex, error) {
	dockerfile, err := os.ReadFile(filepath.Join(b.checkout, "bundle.Dockerfile"))
	if err != nil {
		return nil, err
	}
	config := v1.Config{Labels: map[string]string{}}
	for _, label := range labelLine.FindAllStringSubmatch(string(dockerfile), -1) {
		config.Labels[label[1]] = label[2]
	}
	return b.forAll(func(architecture string) (v1.Image, error) {
		return image(filepath.Join(b.checkout, "bundle"), architecture, config)
	})
}

func (b builder) forAll(imageFor func(architecture string) (v1.Image, error)) (v1.ImageIndex, error) {
	var index v1.ImageIndex = empty.Index
	for _, architecture := range b.architectures {
		one, err := imageFor(architecture)
		if err != nil {
			return nil, err
		}
		platform := &v1.Platform{OS: "linux", Architecture: architecture}
		index = mutate.AppendManifests(index, mutate.IndexAddendum{Add: one, Descriptor: v1.Descriptor{Platform: platform}})
	}
	return index, nil
}

// image returns an image whose one layer has the content of the directory.
func image(dir, architecture string, config v1.Config) (v1.Image, error) {
	content, err := pack(dir)
	if err != nil {
		return nil, err
	}
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(content)), nil }
	layer, err := tarball.LayerFromOpener(open, tarball.WithMediaType(types.OCILayer), tarball.WithCompressedCaching)
	if err != nil {
		return nil, err
	}
	base := mutate.ConfigMediaType(mutate.MediaType(empty.Image, types.OCIManifestSchema1), types.OCIConfigJSON)
	base, err = mutate.ConfigFile(base, &v1.ConfigFile{OS: "linux", Architecture: architecture, Config: config, RootFS: v1.RootFS{Type: "layers"}})
	if err != nil {
		return nil, err
	}
	return mutate.AppendLayers(base, layer)
}

// pack returns a tar of the directory that does not depend on times, owners or the umask.
func pack(dir string) ([]byte, error) {
	var out bytes.Buffer
	w, files := tar.NewWriter(&out), os.DirFS(dir)
	err := fs.WalkDir(files, ".", func(path string, entry fs.DirEntry, err error) error {
		if err != nil || path == "." {
			return err
		}
		if entry.IsDir() {
			return w.WriteHeader(&tar.Header{Typeflag: tar.TypeDir, Name: path + "/", Mode: 0o755, ModTime: time.Unix(0, 0)})
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		content, err := fs.ReadFile(files, path)
		if err != nil {
			return err
		}
		header := &tar.Header{Name: path, Mode: 0o644, Size: int64(len(content)), ModTime: time.Unix(0, 0)}
		if info.Mode()&0o100 != 0 {
			header.Mode = 0o755
		}
		if err := w.WriteHeader(header); err != nil {
			return err
		}
		_, err = w.Write(content)
		return err
	})
	if err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	return out.Bytes(), nil
}
