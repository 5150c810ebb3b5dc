// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package neighbours

import (
	"context"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"

	"github.com/holdfast-dev/holdfast/hack/pinned"
	"github.com/holdfast-dev/holdfast/test/e2e/cluster"
	"github.com/holdfast-dev/holdfast/test/lab/components"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

const (
	// CloudNativePG reads the version of PostgreSQL from the tag.
	postgresImage = "holdfast.dev/lab/postgresql:15"
	operatorImage = "holdfast.dev/lab/cloudnative-pg:" + components.CloudNativePGVersion
)

// loadImages makes the images that the lab does not have yet, and loads them into the hosts.
func loadImages(ctx context.Context, c *cluster.Cluster) error {
	for name, describe := range map[string]func(context.Context, *cluster.Cluster) (mkimage.Image, error){
		"postgresql.tar": describePostgres, "cloudnative-pg-" + components.CloudNativePGVersion + ".tar": describeOperator,
	} {
		if _, err := os.Stat(filepath.Join(c.Lab.StateDir(), "images", name)); err == nil {
			continue
		}
		image, err := describe(ctx, c)
		if err != nil {
			return err
		}
		tar := filepath.Join(c.Lab.StateDir(), name)
		if err := image.WriteFile(tar); err != nil {
			return err
		}
		if err := c.Lab.LoadImage(ctx, tar); err != nil {
			return err
		}
		if err := os.Remove(tar); err != nil {
			return err
		}
	}
	return nil
}

// describePostgres returns an image with Debian's PostgreSQL and Patroni, and the user that CloudNativePG expects.
func describePostgres(ctx context.Context, c *cluster.Cluster) (mkimage.Image, error) {
	// Patroni's package depends on a client of etcd, Consul or the like. It needs none for Kubernetes.
	files, err := c.DebianFiles(ctx, []string{
		"dash", "coreutils", "postgresql-15", "postgresql-client-15", "python3", "python3-click", "python3-dateutil",
		"python3-pkg-resources", "python3-prettytable", "python3-psutil", "python3-psycopg2", "python3-urllib3", "python3-yaml",
	}, "patroni")
	// Every host unpacks the image, so it leaves out what only the compilers of queries and of locales need.
	files = slices.DeleteFunc(files, func(f mkimage.File) bool {
		return slices.ContainsFunc([]string{"/bitcode/", "/llvmjit", "/libz3.", "/i18n/"}, func(part string) bool { return strings.Contains(f.Target, part) })
	})
	return mkimage.Image{
		Reference: postgresImage, User: "26:26", Env: []string{"PATH=/usr/lib/postgresql/15/bin:/usr/bin:/bin"},
		Files: append(files, mkimage.File{Source: "testdata/passwd", Target: "/etc/passwd", Mode: 0o644}),
	}, err
}

func describeOperator(ctx context.Context, c *cluster.Cluster) (mkimage.Image, error) {
	spec := components.CloudNativePGSpec()
	paths, err := pinned.Ensure(ctx, c.Lab.Root(), []pinned.Spec{spec}, os.Stderr)
	return mkimage.Image{Reference: operatorImage, User: "65532:65532", Files: []mkimage.File{
		{Source: paths[spec.Name], Target: "/manager", Mode: 0o755},
		// The operator learns from this name which architectures it can run instances on.
		{Source: paths[spec.Name], Target: "/operator/manager_" + runtime.GOARCH, Mode: 0o755},
	}}, err
}
