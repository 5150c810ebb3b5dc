// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

// The runner finds the helpers of an agent in /proc.
//go:build linux

package runner_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/fencing"
	"github.com/holdfast-dev/holdfast/fencing/agents"
	"github.com/holdfast-dev/holdfast/fencing/agents/runner"
	"github.com/holdfast-dev/holdfast/test/lab/await"
)

// described is the beginning of an agent in shell, which describes its parameters as real ones do.
const described = `#!/bin/sh
if [ "$1" = -o ]; then
	echo '<resource-agent name="x"><parameters>'
	for name in action ip ipport login username password plug passwd_script missing_as_off identity_file snmpget_path skip_race_check; do
		echo "<parameter name=\"$name\"><content type=\"string\"/></parameter>"
	done
	echo '<parameter name="ssl"><content type="boolean"/></parameter></parameters></resource-agent>'
	exit
fi
`

// newRunner returns a runner with these agents, and with the Secret device.
func newRunner(t *testing.T, programs map[string]string, secret map[string]string) *runner.Runner {
	t.Helper()
	dir := t.TempDir()
	for name, text := range programs {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o755); err != nil { //nolint:gosec // a program
			t.Fatal(err)
		}
	}
	return &runner.Runner{Dir: dir, Secrets: func(_ context.Context, name string) (map[string]string, error) {
		if name != "device" {
			return nil, fencing.ErrSecretMissing
		}
		return maps.Clone(secret), nil
	}}
}

func within(t *testing.T, limit time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), limit)
	t.Cleanup(cancel)
	return ctx
}

// TestInputOfAgent has an agent that prints all that it was told, wherever it came from.
func TestInputOfAgent(t *testing.T) {
	t.Setenv("TOKEN_OF_THE_CONTAINER", "x")
	r := newRunner(t, map[string]string{"fence_x": described + `echo "arguments: $*"; env; cat; stat -c %a "$(dirname $0)" >/dev/null`},
		map[string]string{"username": "fencer\n", "password": ` a "quoted" secret `, "identity_file": "KEY\nKEY\n"})
	got, err := r.Run(within(t, time.Minute), agents.Call{Agent: "fence_x", Action: "off", Secret: "device", Parameters: map[string]string{"plug": "7", "ssl": "false"}})
	if err != nil {
		t.Fatal(err)
	}
	for _, line := range []string{"arguments: ", "action=off", "plug=7", "skip_race_check=1", "username=[hidden]", `password="[hidden]"`} {
		if !strings.Contains(got.Output, line+"\n") {
			t.Errorf("the agent was not told %q:\n%s", line, got.Output)
		}
	}
	for _, text := range []string{"ssl=", "TOKEN_OF_THE_CONTAINER", "KEY", "quoted"} {
		if strings.Contains(got.Output, text) {
			t.Errorf("the agent was told %q:\n%s", text, got.Output)
		}
	}
}

func TestEnvironmentOfAgent(t *testing.T) {
	r := newRunner(t, map[string]string{"fence_x": described + "env"}, nil)
	for name, c := range map[string]struct{ value, want string }{
		"AWS_ROLE_ARN":                   {"arn:aws:iam::1:role/x", "arn:aws:iam::1:role/x"},
		"AWS_WEB_IDENTITY_TOKEN_FILE":    {"/run/token", "/run/token"},
		"AZURE_CLIENT_ID":                {"client", "client"},
		"GOOGLE_APPLICATION_CREDENTIALS": {"/run/google", "/run/google"},
		"no_proxy":                       {".example.com", ".example.com"},
		"HTTP_PROXY":                     {"http://proxy:3128", "http://proxy:3128"},
		"HTTPS_PROXY":                    {"http://me:geheim@proxy:3128", "http://me:[hidden]@proxy:3128"},
		"AWS_SECRET_ACCESS_KEY":          {"geheim", "[hidden]"},
		"AWS_SESSION_TOKEN":              {"geheim", "[hidden]"},
		"PYTHONPATH":                     {"/tmp", ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Setenv(name, c.value)
			got, err := r.Run(within(t, time.Minute), agents.Call{Agent: "fence_x"})
			_, value, _ := strings.Cut("\n"+got.Output, "\n"+name+"=")
			if value, _, _ = strings.Cut(value, "\n"); err != nil || value != c.want {
				t.Errorf("the agent prints %q (%v), want %q", value, err, c.want)
			}
		})
	}
}

func TestSecretFromWindows(t *testing.T) {
	wide := func(text string) (encoded string) {
		for _, c := range []byte(text) {
			encoded += string([]byte{c, 0})
		}
		return "\xff\xfe" + encoded
	}
	for name, save := range map[string]func(string) string{
		"a clean file":       func(text string) string { return text },
		"no last line end":   func(text string) string { return strings.TrimSuffix(text, "\n") },
		"CRLF":               strings.NewReplacer("\n", "\r\n").Replace,
		"UTF-8 with a mark":  func(text string) string { return "\ufeff" + text },
		"UTF-16 with a mark": func(text string) string { return wide(strings.ReplaceAll(text, "\n", "\r\n")) },
	} {
		r := newRunner(t, map[string]string{"fence_x": described + `. /dev/stdin; { echo "$password"; cat "$identity_file"; } >"$0.got"; echo "$password"`},
			map[string]string{"password": save("geheim\n"), "identity_file": save("BEGIN\nEND\n")})
		result, err := r.Run(within(t, time.Minute), agents.Call{Agent: "fence_x", Secret: "device"})
		got, _ := os.ReadFile(filepath.Join(r.Dir, "fence_x.got")) // missing after an error
		if string(got) != "geheim\nBEGIN\nEND\n" || result.Output != "[hidden]\n" {
			t.Errorf("%s: the agent got %q and printed %q (%v)", name, got, result.Output, err)
		}
	}
}

func TestCallsThatStartNothing(t *testing.T) {
	r := newRunner(t, map[string]string{
		"fence_x":     described + `touch "$0.started"`,
		"fence_prose": "#!/bin/sh\necho no XML here",
	}, map[string]string{"username": "u", "passwd_script": "/bin/true"})
	for name, c := range map[string]struct {
		call agents.Call
		want error
		says string
	}{
		"an agent that does not exist": {agents.Call{Agent: "fence_none"}, fencing.ErrInvalidTarget, "fence_none"},
		"an agent without description": {agents.Call{Agent: "fence_prose"}, fencing.ErrInvalidTarget, "fence_prose"},
		"an unknown parameter":         {agents.Call{Agent: "fence_x", Parameters: map[string]string{"plugg": "1"}}, fencing.ErrInvalidTarget, "plug,"},
		"two machines":                 {agents.Call{Agent: "fence_x", Parameters: map[string]string{"plug": "1,2"}}, fencing.ErrInvalidTarget, "options.plug"},
		"a parameter in a parameter":   {agents.Call{Agent: "fence_x", Parameters: map[string]string{"plug": "1\naction=reboot"}}, fencing.ErrInvalidTarget, "line break"},
		"another action":               {agents.Call{Agent: "fence_x", Parameters: map[string]string{"action": "reboot"}}, fencing.ErrInvalidTarget, "options.action"},
		"not found is off":             {agents.Call{Agent: "fence_x", Parameters: map[string]string{"missing_as_off": "1"}}, fencing.ErrInvalidTarget, "options.missing_as_off"},
		"a program":                    {agents.Call{Agent: "fence_x", Parameters: map[string]string{"snmpget_path": "/bin/sh"}}, fencing.ErrInvalidTarget, "options.snmpget_path"},
		"a password in the profile":    {agents.Call{Agent: "fence_x", Parameters: map[string]string{"password": "geheim"}}, fencing.ErrInvalidTarget, "options.password"},
		"a Secret that does not exist": {agents.Call{Agent: "fence_x", Secret: "none"}, fencing.ErrSecretMissing, ""},
		"a program in the Secret":      {agents.Call{Agent: "fence_x", Secret: "device"}, fencing.ErrSecretMalformed, "passwd_script"},
	} {
		c.call.Action = agents.ActionOff
		_, err := r.Run(within(t, time.Minute), c.call)
		if !errors.Is(err, c.want) || !strings.Contains(err.Error(), c.says) || strings.Contains(err.Error(), "geheim") {
			t.Errorf("%s: error %v, want %v with %q", name, err, c.want, c.says)
		}
	}
	if _, err := os.Stat(filepath.Join(r.Dir, "fence_x.started")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("the agent was started: %v", err)
	}
}

// TestHelpersOfKilledAgent has an agent whose helper runs in a session of its own, as ssh does.
func TestHelpersOfKilledAgent(t *testing.T) {
	r := newRunner(t, map[string]string{"fence_x": described + `setsid sh -c 'echo $$ >"$0.pid"; while :; do sleep 1; done' "$0" & sleep 60`}, nil)
	began := time.Now()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	file := filepath.Join(r.Dir, "fence_x.pid")
	go func() {
		defer cancel()
		_ = await.Every(ctx, 10*time.Millisecond, "the helper", func() (bool, error) { // the test reads the file afterwards
			info, err := os.Stat(file)
			return err == nil && info.Size() > 0, nil
		})
	}()
	_, err := r.Run(ctx, agents.Call{Agent: "fence_x", Action: agents.ActionOff})
	if err == nil || errors.Is(err, fencing.ErrUnreachable) {
		t.Errorf("error %v: a killed agent may have sent its command", err)
	}
	if took := time.Since(began); took > 50*time.Second {
		t.Errorf("the call returned after %s", took)
	}
	pid, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	if left, err := os.ReadFile("/proc/" + strings.TrimSpace(string(pid)) + "/cmdline"); err == nil && len(left) > 0 {
		t.Errorf("a helper of the agent still runs: %q", left)
	}
}

// TestSocket calls the runner as the manager does.
func TestSocket(t *testing.T) {
	path := filepath.Join(t.TempDir(), "socket")
	listener, err := net.Listen("unix", path)
	if err != nil {
		t.Fatal(err)
	}
	var token string
	r := newRunner(t, map[string]string{"fence_x": described + "echo 'Status: OFF'; echo why >&2; exit 2", "fence_slow": described + `sleep 60`}, nil)
	r.Secrets = func(ctx context.Context, name string) (map[string]string, error) {
		token = runner.Token(ctx)
		if name == "none" {
			return nil, fencing.ErrSecretMissing
		}
		return nil, nil
	}
	server := &http.Server{Handler: r, ReadHeaderTimeout: time.Minute}
	go func() { _ = server.Serve(listener) }()
	t.Cleanup(func() { _ = server.Close() })
	socket := agents.Socket{Path: path, Token: func(context.Context) (string, error) { return "t0ken", nil }}

	got, err := socket.Run(within(t, time.Minute), agents.Call{Agent: "fence_x", Action: agents.ActionStatus, Secret: "device"})
	if err != nil || got.Exit != 2 || got.Output != "Status: OFF\n" || got.Errors != "why\n" || token != "t0ken" {
		t.Errorf("result %+v (%v) with token %q", got, err, token)
	}
	if _, err := socket.Run(within(t, time.Minute), agents.Call{Agent: "fence_x", Secret: "none"}); !errors.Is(err, fencing.ErrSecretMissing) {
		t.Errorf("error %v, want %v", err, fencing.ErrSecretMissing)
	}
	if _, err := socket.Run(within(t, time.Second), agents.Call{Agent: "fence_slow", Action: agents.ActionOff}); err == nil || errors.Is(err, fencing.ErrUnreachable) {
		t.Errorf("error %v: a call that took too long may have sent its command", err)
	}
	for want, s := range map[error]agents.Socket{fencing.ErrUnsupported: {}, fencing.ErrUnreachable: {Path: path + "-none", Token: socket.Token}} {
		if _, err := s.Run(within(t, time.Minute), agents.Call{Agent: "fence_x"}); !errors.Is(err, want) {
			t.Errorf("error %v, want %v", err, want)
		}
	}
}

// overSocket returns the manager's end of a socket that the handler serves.
func overSocket(t *testing.T, handler http.Handler) agents.Socket {
	listener, err := net.Listen("unix", filepath.Join(t.TempDir(), "s"))
	if err != nil {
		t.Fatal(err)
	}
	server := &http.Server{Handler: handler}
	go func() { _ = server.Serve(listener) }() // ends with Close
	t.Cleanup(func() { _ = server.Close() })
	return agents.Socket{Path: listener.Addr().String(), Token: func(context.Context) (string, error) { return "", nil }}
}

func TestOnlyTheEndOfLongErrorsIsKept(t *testing.T) {
	r := newRunner(t, map[string]string{"fence_x": described + `yes "login with QWERTZ" | head -n 500000 >&2; echo "the cause" >&2; exit 1`}, map[string]string{"password": "QWERTZ"})
	for _, by := range []agents.Runner{r, overSocket(t, r)} {
		got, err := by.Run(within(t, time.Minute), agents.Call{Agent: "fence_x", Action: "status", Secret: "device"})
		if err != nil || got.Exit != 1 || len(got.Errors) > 80<<10 || !strings.HasSuffix(got.Errors, "the cause\n") || strings.ContainsAny(got.Errors, "QWERTZ") {
			t.Errorf("%T: exit code %d with %d bytes, %v: %.80q", by, got.Exit, len(got.Errors), err, got.Errors)
		}
	}
}

func TestOversizedOutputIsNeitherOffNorARefusal(t *testing.T) {
	program := described + `yes | head -n 100000; if grep -q action=status; then echo "Status: OFF"; exit 2; fi; echo "Success: Powered OFF"`
	r := newRunner(t, map[string]string{"fence_ipmilan": program}, nil)
	endless := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, err := io.WriteString(w, `{"result":{"exit":2,"output":"Status: OFF"},"kind":"Unreachable"}`)
		for err == nil {
			_, err = io.WriteString(w, strings.Repeat(" ", 64<<10))
		}
	})
	target := fencing.Target{Address: "bmc", Options: map[string]string{"agent": "fence_ipmilan"}}
	for name, by := range map[string]agents.Runner{"agent": r, "agent behind the socket": overSocket(t, r), "container": overSocket(t, endless)} {
		reading, err := agents.New(by).Observe(within(t, time.Minute), target)
		if reading.Power != fencing.PowerUnreadable || !strings.Contains(fmt.Sprint(err), "is larger than") {
			t.Errorf("%s: the reading is %v (%v)", name, reading.Power, err)
		}
		if _, err := agents.New(by).Isolate(within(t, time.Minute), target, func(string) error { return nil }); !errors.Is(err, fencing.ErrUnclear) {
			t.Errorf("%s: the command ends with %v", name, err)
		}
	}
}

func TestOversizedDescriptionStartsNothing(t *testing.T) {
	r := newRunner(t, map[string]string{"fence_x": "#!/bin/sh\nyes | head -n 1000000\n" + described}, nil)
	if _, err := r.Run(within(t, time.Minute), agents.Call{Agent: "fence_x", Action: "off"}); !errors.Is(err, fencing.ErrUnreachable) || !strings.Contains(err.Error(), "is larger than") {
		t.Errorf("the call ends with %v", err)
	}
}
