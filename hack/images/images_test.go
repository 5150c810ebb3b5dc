// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package main

import (
	"archive/tar"
	"bytes"
	"debug/elf"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-containerregistry/pkg/name"
	server "github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/mutate"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/google/go-containerregistry/pkg/v1/tarball"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// smallCheckout returns a builder for a checkout whose programs do nothing.
func smallCheckout(t *testing.T, platforms string) builder {
	dir := t.TempDir()
	const program = "package main\n\nfunc main() {}\n"
	for file, text := range map[string]string{
		"go.mod": "module small\n", "cmd/manager/main.go": program, "cmd/witness/main.go": program,
		"hack/licenses":     `mkdir "$2" && printf %s "$1 $GOARCH" >"$2/NOTICE"`,
		"bundle.Dockerfile": "FROM scratch\nLABEL package=holdfast\n", "bundle/manifests/csv.yaml": "kind: ClusterServiceVersion\n",
	} {
		check(t, os.MkdirAll(filepath.Dir(filepath.Join(dir, file)), 0o700))
		check(t, os.WriteFile(filepath.Join(dir, file), []byte(text), 0o600))
	}
	return must(newBuilder(dir, platforms))
}

// serve returns a registry on loopback, which is used without the machine's credentials.
func serve(t *testing.T, handler http.Handler) registry {
	config := t.TempDir()
	check(t, os.WriteFile(filepath.Join(config, "config.json"), []byte("{}"), 0o600))
	t.Setenv("DOCKER_CONFIG", config)
	s := httptest.NewServer(handler)
	t.Cleanup(s.Close)
	return must(newRegistry(s.URL+"/holdfast/", "dev"))
}

func emptyRegistry(t *testing.T) registry {
	return serve(t, server.New(server.Logger(log.New(io.Discard, "", 0))))
}

// find returns a file of a tar.
func find(t *testing.T, archive io.Reader, file string) (*tar.Header, []byte) {
	t.Helper()
	for r := tar.NewReader(archive); ; {
		header, err := r.Next()
		if err != nil {
			t.Fatalf("looking for %s: %v", file, err)
		}
		if header.Name == file {
			return header, must(io.ReadAll(r))
		}
	}
}

func TestPinnedImagesRunOnBothArchitectures(t *testing.T) {
	r := emptyRegistry(t)
	check(t, r.pushPrograms(t.Context(), smallCheckout(t, "linux/amd64, arm64")))
	var out strings.Builder
	check(t, r.pin(t.Context(), strings.NewReader("holdfast.dev/manager:dev holdfast.dev/witness:dev holdfast.dev/manager:dev guard.holdfast.dev/hold"), &out))
	pinned := strings.Fields(out.String())
	if len(pinned) != 4 || pinned[2] != pinned[0] || pinned[3] != "guard.holdfast.dev/hold" {
		t.Fatalf("pin wrote %q", pinned)
	}
	for n, want := range []struct{ program, user string }{{"manager", "65532:65532"}, {"witness", ""}} {
		for architecture, machine := range map[string]elf.Machine{"amd64": elf.EM_X86_64, "arm64": elf.EM_AARCH64} {
			got := must(remote.Image(must(name.NewDigest(pinned[n])), remote.WithPlatform(v1.Platform{OS: "linux", Architecture: architecture})))
			config := must(got.ConfigFile())
			if config.Architecture != architecture || config.Config.User != want.user || !slices.Equal(config.Config.Entrypoint, []string{"/" + want.program}) {
				t.Errorf("%s for %s has the configuration %+v", want.program, architecture, config)
			}
			if _, notice := find(t, mutate.Extract(got), "licenses/NOTICE"); string(notice) != want.program+" "+architecture {
				t.Errorf("%s for %s has the notices of %s", want.program, architecture, notice)
			}
			header, content := find(t, mutate.Extract(got), want.program)
			if is := must(elf.NewFile(bytes.NewReader(content))).Machine; is != machine || header.Mode != 0o755 {
				t.Errorf("%s for %s is for %s, and has the mode %o", want.program, architecture, is, header.Mode)
			}
		}
	}
}

func TestBundleHasItsLabelsAndCanBeReadByAnyUser(t *testing.T) {
	r := emptyRegistry(t)
	check(t, r.pushBundle(t.Context(), smallCheckout(t, "linux/amd64")))
	got := must(remote.Image(must(r.reference("bundle"))))
	if labels := must(got.ConfigFile()).Config.Labels; labels["package"] != "holdfast" {
		t.Errorf("the labels are %v", labels)
	}
	if header, _ := find(t, mutate.Extract(got), "manifests/csv.yaml"); header.Mode != 0o644 {
		t.Errorf("a manifest has the mode %o", header.Mode)
	}
}

func TestEqualSourcesGiveEqualLayouts(t *testing.T) {
	first, second := t.TempDir(), t.TempDir()
	check(t, smallCheckout(t, "linux/amd64").writeLayouts(t.Context(), first, "v1"))
	older := smallCheckout(t, "linux/amd64")
	check(t, os.Chtimes(filepath.Join(older.checkout, "bundle/manifests/csv.yaml"), time.Unix(9, 0), time.Unix(9, 0)))
	check(t, older.writeLayouts(t.Context(), second, "v1"))
	for _, image := range []string{"manager", "witness", "bundle"} {
		content := must(os.ReadFile(filepath.Join(first, image+".tar")))
		if !bytes.Equal(content, must(os.ReadFile(filepath.Join(second, image+".tar")))) {
			t.Errorf("%s.tar differs", image)
		}
		if _, index := find(t, bytes.NewReader(content), "index.json"); !bytes.Contains(index, []byte("holdfast.dev/"+image+":v1")) {
			t.Errorf("%s.tar has the index %s", image, index)
		}
	}
}

func TestStampChangesOnlyTheManager(t *testing.T) {
	plain := smallCheckout(t, "amd64")
	t.Setenv("HOLDFAST_STAMP", "-X main.commit=1234")
	stamped := smallCheckout(t, "amd64")
	for program, want := range map[string]bool{"manager": true, "witness": false} {
		digest := func(b builder) v1.Hash { return must(must(b.program(t.Context(), program)).Digest()) }
		if changed := digest(plain) != digest(stamped); changed != want {
			t.Errorf("the digest of the %s has changed: %t, want %t", program, changed, want)
		}
	}
}

func TestArchiveHasItsName(t *testing.T) {
	file := filepath.Join(t.TempDir(), "manager.tar")
	check(t, smallCheckout(t, "amd64").writeArchive(t.Context(), "manager", "holdfast.dev/manager:v1", file))
	tag := must(name.NewTag("holdfast.dev/manager:v1"))
	if got := must(must(tarball.ImageFromPath(file, &tag)).ConfigFile()).Architecture; got != runtime.GOARCH {
		t.Errorf("the image is for %s", got)
	}
}

func TestPastedRegistriesWorkLikeTheCleanForm(t *testing.T) {
	for _, pasted := range []string{"example.test/team", " example.test/team/ ", "https://example.test/team", "oci://example.test/team"} {
		if got := must(must(newRegistry(pasted, "v1 ")).reference("manager")).String(); got != "example.test/team/manager:v1" {
			t.Errorf("%q gives %s", pasted, got)
		}
	}
}

func TestErrorsNameTheSettingAndTheRemedy(t *testing.T) {
	second := func(_ any, err error) error { return err }
	var written strings.Builder
	refusing := serve(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusUnauthorized) }))
	for _, test := range []struct {
		err  error
		want string
	}{
		{second(newRegistry("", "dev")), `REGISTRY is "": name a registry`},
		{second(newRegistry("example.test/Team", "dev")), "in lower case"},
		{second(newRegistry("example.test/team:v1", "dev")), "without a tag"},
		{second(newRegistry("example.test/team", "feature/x")), `TAG is "feature/x": use letters`},
		{second(newBuilder(".", "linux/s390x")), `PLATFORMS has "linux/s390x"`},
		{second(newBuilder(".", "")), `PLATFORMS is ""`},
		// This builder has no checkout, so the refusal has to come before the build.
		{refusing.pushPrograms(t.Context(), must(newBuilder(t.TempDir(), "amd64"))), "log in with docker login"},
		{emptyRegistry(t).pin(t.Context(), strings.NewReader("image: holdfast.dev/manager:dev"), &written), "push it with make push"},
		{emptyRegistry(t).pin(t.Context(), strings.NewReader("image: holdfast.dev/fence-agents:dev"), &written), "--target fence-agents"},
	} {
		if test.err == nil || !strings.Contains(test.err.Error(), test.want) {
			t.Errorf("the error is %v, want %q", test.err, test.want)
		}
	}
	if written.Len() > 0 {
		t.Errorf("pin failed, and wrote %q", written.String())
	}
}
