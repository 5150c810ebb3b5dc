// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package hosts

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/holdfast-dev/holdfast/test/lab"
	"github.com/holdfast-dev/holdfast/test/lab/debianroot"
	"github.com/holdfast-dev/holdfast/test/lab/mkimage"
)

// Debian's PostgreSQL runs in the guests. This machine, which is much faster, creates the database and examines it, with
// the same programs in their root directory.
const (
	programs = "/usr/lib/postgresql/15/bin"
	image    = "holdfast.dev/lab/postgresql:dev"
	nobody   = "65534"
)

// debian is the root directory with PostgreSQL. TestMain sets it.
var debian debianroot.Root

// postgres returns the command line of one of PostgreSQL's programs. Paths in its arguments are those within debian.
func postgres(program string, args ...string) []string {
	return append([]string{"env", "LC_ALL=C", "chroot", "--userspec=" + nobody + ":" + nobody, string(debian), programs + "/" + program}, args...)
}

// inside returns the path within debian of a path of this machine.
func inside(path string) string { return strings.TrimPrefix(path, string(debian)) }

// writeImage writes an image with only the server and its libraries, because guests import images slowly.
func writeImage(ctx context.Context, tar string) error {
	libraries, err := debian.Lines(ctx, "ldd", programs+"/postgres")
	if err != nil {
		return err
	}
	server := mkimage.Image{Reference: image, User: nobody + ":" + nobody}
	server.Files, err = debian.Files(ctx, append(regexp.MustCompile(`/\S+`).FindAllString(strings.Join(libraries, " "), -1), programs+"/postgres",
		"/usr/lib/postgresql/15/lib/plpgsql.so", "/usr/share/postgresql/15/timezonesets/Default")...)
	if err != nil {
		return err
	}
	return server.WriteFile(tar)
}

// makeFiles returns a directory with a database that has the empty table orders.
func (s *stage) makeFiles() string {
	s.T.Helper()
	root := s.scratch()
	data := filepath.Join(root, "db")
	s.command(postgres("initdb", "--no-sync", "--no-locale", "--auth=trust", "--username=db", inside(data))...)
	s.Must(errors.Join(
		os.WriteFile(data+"/pg_hba.conf", []byte("local all all trust\nhost all all all trust\n"), 0o600),
		os.WriteFile(data+"/postgresql.conf", []byte("autovacuum = off\njit = off\nshared_buffers = 16MB\n"), 0o600),
	))
	s.Must(s.withServer(root, func() { s.command(psql(root, "create extension amcheck; create table orders (n int primary key)")...) }))
	return root
}

// state is what the checks say of a database that has stopped.
type state struct {
	acknowledged, lost int
	// fsck, start and amcheck are the complaints of e2fsck, of the server and of pg_amcheck.
	fsck, start, amcheck error
}

func (s state) damaged() bool { return s.lost > 0 || errors.Join(s.fsck, s.start, s.amcheck) != nil }

func (s state) String() string {
	return fmt.Sprintf("%d of %d acknowledged rows are lost\ne2fsck: %v\nstart: %v\npg_amcheck: %v", s.lost, s.acknowledged, s.fsck, s.start, s.amcheck)
}

// examine stops the database, repairs its file system if need be, and compares its rows with the acknowledgements.
func (db *database) examine() state {
	s := db.stage
	s.T.Helper()
	db.stop()
	if db.Class == lab.RBDClass {
		s.Must(s.Lab.ExportImage(s.Ctx, db.Volume(), db.disk))
	}
	found := state{acknowledged: len(db.acknowledged)}
	_, found.fsck = output(s.Ctx, "e2fsck", "-fy", db.disk)
	root := s.scratch()
	s.command("debugfs", "-R", "rdump /db "+root, db.disk)
	s.Must(os.RemoveAll(root + "/db/postmaster.pid"))
	var rows []string
	found.start = s.withServer(root, func() {
		text, err := output(s.Ctx, psql(root, "select n from orders")...)
		if err == nil {
			rows = strings.Fields(text)
		}
		_, found.amcheck = output(s.Ctx, postgres("pg_amcheck", "-h", inside(root), "-U", "db", "--heapallindexed", "--parent-check", "postgres")...)
	})
	for row := range db.acknowledged {
		if !slices.Contains(rows, strconv.Itoa(row)) {
			found.lost++
		}
	}
	s.T.Log(found)
	return found
}

// withServer calls a function while a server runs on root/db, with only a socket in root. It returns why that did not start.
func (s *stage) withServer(root string, do func()) error {
	s.T.Helper()
	control := slices.Clip(postgres("pg_ctl", "--pgdata="+inside(root)+"/db", "--log="+inside(root)+"/log", "--options=-h '' -k "+inside(root)))
	if _, err := output(s.Ctx, append(control, "start")...); err != nil {
		log, _ := os.ReadFile(root + "/log")
		return fmt.Errorf("%w%s", err, log)
	}
	defer s.command(append(control, "stop")...)
	do()
	return nil
}

func psql(socketDir, statement string) []string {
	return postgres("psql", "-At", "-h", inside(socketDir), "-U", "db", "postgres", "-c", statement)
}

// scratch returns a directory of the server's user within debian.
func (s *stage) scratch() string {
	s.T.Helper()
	dir, err := os.MkdirTemp(debian.Path("/tmp"), "holdfast-postgresql-")
	s.Must(err)
	s.T.Cleanup(func() { s.Must(os.RemoveAll(dir)) })
	s.command("chown", nobody, dir)
	return dir
}

func (s *stage) command(args ...string) {
	s.T.Helper()
	_, err := output(s.Ctx, args...)
	s.Must(err)
}

func output(ctx context.Context, args ...string) (string, error) {
	text, err := exec.CommandContext(ctx, args[0], args[1:]...).CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w\n%s", strings.Join(args, " "), err, text)
	}
	return string(text), err
}
