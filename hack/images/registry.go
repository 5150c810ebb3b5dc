// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"io"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/google/go-containerregistry/pkg/authn"
	"github.com/google/go-containerregistry/pkg/name"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/remote"
)

// registry is where the images are: each has the name PATH/IMAGE:TAG.
type registry struct {
	path, tag string
	options   []name.Option
}

var validTag = regexp.MustCompile(`^\w[\w.-]{0,127}$`)

// newRegistry also accepts a path as people copy it from a browser. With http://, the registry is used without TLS.
func newRegistry(path, tag string) (registry, error) {
	r := registry{tag: strings.TrimSpace(tag)}
	rest, plain := strings.CutPrefix(strings.TrimSpace(path), "http://")
	if plain {
		r.options = append(r.options, name.Insecure)
	}
	r.path = strings.TrimRight(strings.TrimPrefix(strings.TrimPrefix(rest, "https://"), "oci://"), "/")
	if !validTag.MatchString(r.tag) {
		return r, fmt.Errorf("TAG is %q: use letters, digits, dots and dashes, such as TAG=v0.11.0", tag)
	}
	if _, err := name.NewRepository(r.path + "/manager"); err != nil || r.path == "" {
		return r, fmt.Errorf("REGISTRY is %q: name a registry and a path in lower case and without a tag, such as REGISTRY=registry.example.com/holdfast", path)
	}
	return r, nil
}

func (r registry) reference(image string) (name.Tag, error) {
	return name.NewTag(r.path+"/"+image+":"+r.tag, r.options...)
}

// access uses the credentials that "docker login" or "podman login" has stored.
func access(ctx context.Context) []remote.Option {
	return []remote.Option{remote.WithContext(ctx), remote.WithAuthFromKeychain(authn.DefaultKeychain)}
}

func (r registry) pushPrograms(ctx context.Context, b builder) error {
	for _, program := range programs {
		if err := r.push(ctx, program, func() (v1.ImageIndex, error) { return b.program(ctx, program) }); err != nil {
			return err
		}
	}
	return nil
}

func (r registry) pushBundle(ctx context.Context, b builder) error {
	return r.push(ctx, "bundle", b.bundle)
}

// push asks the registry for permission before it builds, because a first build takes minutes.
func (r registry) push(ctx context.Context, image string, build func() (v1.ImageIndex, error)) error {
	reference, err := r.reference(image)
	if err != nil {
		return err
	}
	if err := remote.CheckPushPermission(reference, authn.DefaultKeychain, remote.DefaultTransport); err != nil {
		return fmt.Errorf("cannot push %s: check REGISTRY, and log in with docker login, podman login or crane auth login: %w", reference, err)
	}
	index, err := build()
	if err != nil {
		return err
	}
	if err := remote.WriteIndex(reference, index, access(ctx)...); err != nil {
		return fmt.Errorf("push %s: %w", reference, err)
	}
	fmt.Fprintln(os.Stderr, "pushed", reference)
	return nil
}

// placeholder matches how the manifests in config name an image.
var placeholder = regexp.MustCompile(`holdfast\.dev/([a-z-]+):dev`)

// pin names each of Holdfast's images by its digest. A cluster then runs what was just pushed, even if the tag was used
// before. pin writes nothing unless the registry has all images.
func (r registry) pin(ctx context.Context, in io.Reader, out io.Writer) error {
	manifests, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	var replacements []string
	for _, match := range placeholder.FindAllStringSubmatch(string(manifests), -1) {
		if slices.Contains(replacements, match[0]) {
			continue
		}
		pinned, err := r.pinned(ctx, match[1])
		if err != nil {
			return err
		}
		replacements = append(replacements, match[0], pinned)
	}
	_, err = strings.NewReplacer(replacements...).WriteString(out, string(manifests))
	return err
}

func (r registry) pinned(ctx context.Context, image string) (string, error) {
	reference, err := r.reference(image)
	if err != nil {
		return "", err
	}
	found, err := remote.Get(reference, access(ctx)...)
	if err != nil {
		remedy := "make push"
		if !slices.Contains(programs, image) {
			remedy = "docker buildx build --target " + image + " --push"
		}
		return "", fmt.Errorf("cannot read %s: push it with %s: %w", reference, remedy, err)
	}
	return r.path + "/" + image + "@" + found.Digest.String(), nil
}
