// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"text/template"

	corev1 "k8s.io/api/core/v1"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// Database is a database server from a Debian package, with a volume, that is guarded and restarted when it hangs.
type Database struct {
	Name string
	// Probe is the field of the probe, and Port the server's.
	Probe string
	Port  int
	// Process is the command name of the server's processes.
	Process string
	// Start is the shell script that starts the server as user db, with its data below /data.
	Start string
	// Insert adds the number in $i durably, and Count prints how many there are. Both are shell commands.
	Insert, Count string
	// VolumeBytes is the size of its volumes. Zero means 1 GiB.
	VolumeBytes int64
	// Class is that of its volumes, by default enforcing. Placement is as in AppSpec.
	Class, Placement string
}

// Databases are the servers that scenarios know.
var Databases = []Database{
	{Name: "postgres", Probe: "postgresql", Port: 5432, Process: "postgres",
		Start: `mkdir -p /data/db && chown db /data/db /tmp; bin=/usr/lib/postgresql/15/bin; as="setpriv --reuid=db --regid=db --clear-groups"
[ -s /data/db/PG_VERSION ] || $as $bin/initdb --no-sync -A trust -U db --no-locale -D /data/db
exec $as $bin/postgres -D /data/db -k /tmp -h '*' -c jit=off`,
		Insert: `/usr/lib/postgresql/15/bin/psql -qh /tmp -U db postgres -c "create table if not exists t (n int); insert into t values ($i)"`,
		Count:  `/usr/lib/postgresql/15/bin/psql -Ath /tmp -U db postgres -c "select count(*) from t"`},
	{Name: "mariadb", Probe: "mysql", Port: 3306, Process: "mariadbd",
		Start: `mkdir -p /data/db && chown db /data/db /tmp
[ -d /data/db/mysql ] || mariadb-install-db --no-defaults --user=db --datadir=/data/db --auth-root-authentication-method=normal --skip-test-db
exec mariadbd --no-defaults --user=db --datadir=/data/db --socket=/tmp/db.sock --bind-address=* --innodb-log-file-size=8M`,
		Insert: `mariadb --no-defaults -S /tmp/db.sock -u root -e "create table if not exists mysql.t (n int) engine=innodb; insert into mysql.t values ($i)"`,
		Count:  `mariadb --no-defaults -S /tmp/db.sock -u root -Ne "select count(*) from mysql.t"`},
	{Name: "redis", Probe: "redis", Port: 6379, Process: "redis-server",
		Start: `mkdir -p /data/db && chown db /data/db
exec setpriv --reuid=db --regid=db --clear-groups redis-server --dir /data/db --bind 0.0.0.0 --protected-mode no --appendonly yes --appendfsync always`,
		Insert: `[ "$(redis-cli rpush t $i)" -gt 0 ]`, Count: `redis-cli llen t`},
}

// StartDatabase starts a server and returns once it is guarded and answers.
func (s *Cluster) StartDatabase(ctx context.Context, d Database) error {
	if err := s.loadDatabases(ctx); err != nil {
		return err
	}
	if err := s.Lab.CreateVolume(ctx, d.Volume(0)); err != nil {
		return err
	}
	t, err := template.ParseFiles(filepath.Join(s.Lab.Root(), "test", "e2e", "manifests", "database.yaml.tmpl"))
	if err != nil {
		return err
	}
	var yaml bytes.Buffer
	if err := t.Execute(&yaml, d); err != nil {
		return err
	}
	if _, err := s.kubectl(ctx, yaml.Bytes(), "apply", "--server-side", "--force-conflicts", "-f", "-"); err != nil {
		return err
	}
	return d.App(s).AwaitReady(ctx)
}

// Volume returns the volume of the pod with that ordinal.
func (d Database) Volume(ordinal int) lab.Volume {
	name := d.Name + "-" + strconv.Itoa(ordinal)
	return lab.Volume{Name: name, Claim: "data-" + name, Namespace: Namespace, Class: cmp.Or(d.Class, "enforcing"), SizeBytes: cmp.Or(d.VolumeBytes, 1<<30)}
}

// App returns the server as an app, to wait for its pod and its GuardedStatefulApp.
func (d Database) App(s *Cluster) *App { return s.StatefulSet(d.Name) }

// StatefulSet returns a StatefulSet that a test has created as an app. Its pods need the label app with its name.
func (s *Cluster) StatefulSet(name string) *App {
	return &App{AppSpec: AppSpec{Name: name, Kind: "StatefulSet"}, cluster: s}
}

var databasePackages = []string{"dash", "coreutils", "util-linux", "sed", "grep", "postgresql-15", "postgresql-client-15", "mariadb-server-core", "mariadb-client-core", "redis-tools"}

// loadDatabases makes one image with all servers, from Debian's packages, and loads it into the hosts.
func (s *Cluster) loadDatabases(ctx context.Context) error {
	to := s.buildPath("databases.tar")
	if _, err := os.Stat(filepath.Join(s.Lab.StateDir(), "images", filepath.Base(to))); err == nil {
		return nil
	}
	files, err := s.DebianFiles(ctx, databasePackages)
	if err != nil {
		return err
	}
	users := s.buildPath("passwd")
	if err := os.WriteFile(users, []byte("root:x:0:0::/root:/bin/sh\ndb:x:65532:65532::/tmp:/bin/sh\n"), 0o644); err != nil {
		return err
	}
	groups := s.buildPath("group")
	if err := os.WriteFile(groups, []byte("root:x:0:\ndb:x:65532:\n"), 0o644); err != nil {
		return err
	}
	files = append(files, mkimage.File{Source: users, Target: "/etc/passwd"}, mkimage.File{Source: groups, Target: "/etc/group"})
	if i := slices.IndexFunc(files, func(f mkimage.File) bool { return f.Target == "/usr/bin/redis-check-rdb" }); i >= 0 {
		files = append(files, mkimage.File{Source: files[i].Source, Target: "/usr/bin/redis-server"}) // one program under two names
	}
	if err := (mkimage.Image{Reference: "holdfast.dev/lab/databases:dev", Files: files}).WriteFile(to); err != nil {
		return err
	}
	return s.Lab.LoadImage(ctx, to)
}

// Load inserts numbers from 1 on until the server or the context ends. The returned function then tells the last number
// whose insertion was acknowledged.
func (s *Cluster) Load(ctx context.Context, d Database, pod *corev1.Pod) (acknowledged func() int, err error) {
	loop := "i=1; while " + d.Insert + "; do echo $i; i=$((i+1)); done"
	var out bytes.Buffer
	client := s.kubectlCommand(ctx, "exec", "-n", Namespace, pod.Name, "--", "/bin/sh", "-c", loop)
	client.Stdout = &out
	if err := client.Start(); err != nil {
		return nil, err
	}
	return func() int {
		_ = client.Wait() // the connection ends with the pod
		lines := strings.Fields(out.String())
		if len(lines) == 0 {
			return 0
		}
		n, _ := strconv.Atoi(lines[len(lines)-1])
		return n
	}, nil
}

// Rows returns how many numbers the server has.
func (s *Cluster) Rows(ctx context.Context, d Database, pod *corev1.Pod) (int, error) {
	out, err := s.Kubectl(ctx, "exec", "-n", Namespace, pod.Name, "--", "/bin/sh", "-c", d.Count)
	if err != nil {
		return 0, fmt.Errorf("%s: %w", d.Name, err)
	}
	return strconv.Atoi(strings.TrimSpace(out))
}
