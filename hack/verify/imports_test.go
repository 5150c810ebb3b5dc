// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package verify

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

// pkg is the output of `go list -json` for a package.
type pkg struct {
	ImportPath string
	Standard   bool
	Imports    []string // direct imports, without those of tests
	Deps       []string // transitive
	Dir        string
	GoFiles    []string
	Export     string // the file with its compiled types
}

func list(t *testing.T, patterns ...string) map[string]pkg {
	t.Helper()
	linux := []string{"GOOS=linux"} // other systems leave packages out
	return goList(t, linux, append([]string{"-json=ImportPath,Standard,Imports,Deps"}, patterns...)...)
}

func goList(t *testing.T, env []string, args ...string) map[string]pkg {
	t.Helper()
	command := exec.CommandContext(t.Context(), "go", append([]string{"list", "-e", "-deps"}, args...)...)
	command.Dir = root
	command.Env = append(command.Environ(), env...)
	output, err := command.Output()
	if err != nil {
		t.Fatalf("go list: %v", err)
	}
	packages := map[string]pkg{}
	for decoder := json.NewDecoder(strings.NewReader(string(output))); ; {
		var p pkg
		err := decoder.Decode(&p)
		if errors.Is(err, io.EOF) {
			return packages
		}
		if err != nil {
			t.Fatal(err)
		}
		packages[p.ImportPath] = p
	}
}

// within reports whether path is one of the packages or below one of them. A name that ends in $ stands for that
// package only.
func within(path string, names ...string) bool {
	for _, name := range names {
		exact, only := strings.CutSuffix(name, "$")
		if path == exact || !only && strings.HasPrefix(path, exact+"/") {
			return true
		}
	}
	return false
}

// importRules has for each part of the repository the packages of the repository that it may import, directly or not.
var importRules = []struct {
	part string
	may  []string
}{
	{"api", []string{"api"}},
	{"internal/foreign", []string{"internal/foreign"}},
	{"engine/evidence", []string{"engine/evidence"}},
	// The permit is a second line only as long as it knows nothing of the first.
	{"engine/permit", []string{"engine/evidence", "engine/permit"}},
	{"engine/verdict", []string{"engine/evidence", "engine/verdict"}},
	{"engine/plan", []string{"engine/evidence", "engine/permit", "engine/verdict", "engine/plan"}},
	// No list before this one has the advice, so nothing that decides can read it.
	{"engine/advice", []string{"engine/evidence", "engine/permit", "engine/verdict", "engine/plan", "engine/advice"}},
	{"engine/memory", []string{"engine/evidence", "engine/verdict", "engine/memory"}},
	{"engine/journal", []string{"engine/evidence", "engine/permit", "engine/verdict", "engine/plan", "engine/advice", "engine/memory", "engine/report", "engine/journal", "api", "internal/foreign"}},
	{"engine/drill", []string{"engine/evidence", "engine/permit", "engine/verdict", "engine/plan", "engine/drill"}},
	{"engine/apprepair", []string{"engine/apprepair"}},
	{"engine/recycle", []string{"engine/recycle"}},
	{"engine/placement", []string{"engine/placement", "api"}},
	{"engine/forecast", []string{"engine/evidence", "engine/permit", "engine/verdict", "engine/plan", "engine/advice", "engine/forecast", "api"}},
	{"engine/report", []string{"engine", "api", "internal/foreign"}},
	{"fencing", []string{"fencing", "internal/foreign"}},
	{"admission", []string{"admission", "api"}},
	{"agent/wire", []string{"agent/wire"}},
	{"agent/keyring", []string{"agent/keyring"}},
	{"agent/apidial", []string{"agent/apidial"}},
	{"agent/rpc", []string{"agent/rpc", "internal/foreign"}},
	{"agent/probe", []string{"agent/probe", "agent/rpc", "agent/wire", "internal/foreign"}},
	{"agent", []string{"agent", "internal/foreign"}},
	// Most of the manager imports these, so they have to stay small.
	{"internal/cluster/indexed", []string{"internal/cluster/indexed"}},
	{"internal/cluster/podfacts", []string{"admission", "api", "engine/placement", "internal/foreign"}},
	{"internal/manager/monotonic", []string{"engine/evidence"}},
	{"internal/manager/recent", []string{"engine/evidence"}},
	{"internal", belowControllers},
	{"controllers", append([]string{"controllers"}, belowControllers...)},
	{"cmd", []string{"admission", "agent", "api", "cmd", "config/prometheus", "controllers", "engine", "fencing", "internal"}},
}

// belowControllers is what the controllers and their libraries build on. Of the agent, that is what goes between it and
// the manager, and how probes are sent and keys are rotated.
var belowControllers = []string{"admission", "agent/authority$", "agent/keyring$", "agent/probe$", "agent/rpc$", "agent/wire$", "api", "engine", "fencing", "internal"}

func TestImportsFollowRules(t *testing.T) {
	packages := list(t, "./...")
	for _, law := range importRules {
		var may []string
		for _, name := range law.may {
			may = append(may, module+name)
		}
		found := false
		for path, p := range packages {
			if !within(path, module+law.part) {
				continue
			}
			found = true
			for _, dep := range p.Deps {
				if strings.HasPrefix(dep, module) && !within(dep, may...) {
					t.Errorf("%s reaches %s; %s may reach %v only", path, dep, law.part, law.may)
				}
			}
		}
		if !found {
			t.Errorf("there is no package in %s: does the rule still have the right name?", law.part)
		}
	}
}

func TestImportsOfEngine(t *testing.T) {
	packages := list(t, "./engine/...")
	for path, p := range packages {
		switch {
		case !within(path, module+"engine"):
			if within(path, "sigs.k8s.io/controller-runtime") {
				t.Errorf("the engine reaches %s", path)
			}
		case within(path, module+"engine/report", module+"engine/journal", module+"engine/placement"):
			for _, direct := range p.Imports {
				if !packages[direct].Standard && !within(direct, module+"engine", module+"api", module+"internal/foreign", "k8s.io/api/core/v1$", "k8s.io/apimachinery/pkg/apis/meta/v1$", "k8s.io/apimachinery/pkg/types$",
					"k8s.io/apimachinery/pkg/api/equality$") {
					t.Errorf("%s imports %s; only the API may stand between it and Kubernetes", path, direct)
				}
			}
		default:
			for _, dep := range p.Deps {
				if !packages[dep].Standard && !within(dep, module+"engine") {
					t.Errorf("%s reaches %s; the engine uses the standard library only", path, dep)
				}
			}
		}
	}
}

// TestImportsOfExample keeps the README's example quick to compile.
func TestImportsOfExample(t *testing.T) {
	for path, p := range list(t, "./cmd/example") {
		if !p.Standard && !within(path, module+"cmd/example") {
			t.Errorf("the example reaches %s", path)
		}
	}
}

func TestImportsOfControllersCmdAndTest(t *testing.T) {
	for path, p := range list(t, "./...") {
		for _, direct := range p.Imports {
			if within(direct, module+"controllers") && !within(path, module+"controllers", module+"cmd", module+"test", module+"hack/reference") ||
				within(direct, module+"cmd") && !within(path, module+"cmd", module+"test") ||
				within(direct, module+"test") && !within(path, module+"test", module+"hack") ||
				within(direct, module+"fencing/fake", module+"fencing/conformance") && !within(path, module+"fencing", module+"test") {
				t.Errorf("%s imports %s", path, direct)
			}
		}
	}
}

// TestImportsLeaveDevicesToPower: without the package fencing, no other part of the manager can name a driver or its
// target. internal/host/power keeps both in unexported fields.
func TestImportsLeaveDevicesToPower(t *testing.T) {
	for path, p := range list(t, "./cmd/manager") {
		for _, direct := range p.Imports {
			allowed := within(path, module+"fencing", module+"internal/host/power/drivers") || path == module+"internal/host/power" && direct == module+"fencing"
			if within(direct, module+"fencing") && !allowed {
				t.Errorf("%s imports %s; only internal/host/power may read and command devices", path, direct)
			}
		}
	}
}

// TestImportsKeepReadersFromActing: only controllers/hostincident carries out a plan, so mode Observe must not reach it.
func TestImportsKeepReadersFromActing(t *testing.T) {
	packages := list(t, "./cmd/manager")
	for _, reader := range []string{"internal/host/hoststate", "controllers/observer"} {
		if p, found := packages[module+reader]; !found || slices.Contains(p.Deps, module+"controllers/hostincident") {
			t.Errorf("%s must be part of the manager, and must not reach controllers/hostincident", reader)
		}
	}
}

// TestImportsKeepModelOutOfPrograms: nothing that is decided or said about a real host may rest on a simulated one.
func TestImportsKeepModelOutOfPrograms(t *testing.T) {
	for path := range list(t, "./cmd/...") {
		if within(path, module+"test") {
			t.Errorf("a package in cmd reaches %s, which is only for tests", path)
		}
	}
}

// agentDependencies are all packages that an agent links, except the standard library and this repository. An addition
// uses memory on every host: measure it, as docs/contributing/witness-agent.md describes.
var agentDependencies = []string{
	"github.com/fsnotify/fsnotify", "github.com/go-logr/logr", "github.com/godbus/dbus/v5", "github.com/google/btree", "github.com/google/nftables",
	"github.com/hashicorp/errwrap", "github.com/hashicorp/go-immutable-radix", "github.com/hashicorp/go-metrics", "github.com/hashicorp/go-msgpack/v2",
	"github.com/hashicorp/go-multierror", "github.com/hashicorp/go-sockaddr", "github.com/hashicorp/golang-lru", "github.com/hashicorp/memberlist",
	"github.com/mdlayher/netlink", "github.com/mdlayher/socket", "github.com/miekg/dns", "github.com/sean-/seed", "github.com/vishvananda/netlink", "github.com/vishvananda/netns",
	"golang.org/x/net", "golang.org/x/sync", "golang.org/x/sys", "golang.org/x/text",
	"google.golang.org/genproto/googleapis/rpc", "google.golang.org/grpc", "google.golang.org/protobuf", "k8s.io/cri-api", "k8s.io/utils/clock$",
}

func TestAgentDependencies(t *testing.T) {
	linked := map[string]bool{}
	for path, p := range list(t, "./cmd/witness") {
		if p.Standard || within(path, strings.TrimSuffix(module, "/")) {
			continue
		}
		known := false
		for _, name := range agentDependencies {
			if within(path, name) {
				known, linked[name] = true, true
			}
		}
		if !known {
			t.Errorf("the agent links %s, which uses memory on every host", path)
		}
	}
	for _, name := range agentDependencies {
		if !linked[name] {
			t.Errorf("the agent no longer links %s: remove it from the list", name)
		}
	}
}
