// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ledger

import (
	"context"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const waitLimit = time.Minute

// volumeDir returns a directory with the session record of a mounted volume.
func volumeDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, ".array"), 0o755); err != nil {
		t.Fatal(err)
	}
	session := `{"volume":"v","class":"enforcing","host":"host-1","boot":"b1","epoch":3}`
	if err := os.WriteFile(filepath.Join(dir, ".array", "session"), []byte(session), 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

func run(t *testing.T, config Config) *Writer {
	t.Helper()
	w := NewWriter(config)
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		w.Run(ctx)
	}()
	t.Cleanup(func() {
		cancel()
		<-ended
	})
	return w
}

func eventually(t *testing.T, what string, ok func() bool) {
	t.Helper()
	deadline := time.After(waitLimit)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !ok() {
		select {
		case <-deadline:
			t.Fatalf("not within %s: %s", waitLimit, what)
		case <-tick.C:
		}
	}
}

func lines(t *testing.T, path string) []Line {
	t.Helper()
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	var all []Line
	for text := range strings.Lines(string(b)) {
		if l, err := ParseLine(strings.TrimSuffix(text, "\n")); err == nil {
			all = append(all, l)
		}
	}
	return all
}

func TestLineGoesThroughText(t *testing.T) {
	for _, l := range []Line{{Mono: 1, Host: "h", Boot: "b", Epoch: 2, Process: 7, Seq: 3}, {Mono: 1, Host: "h", Boot: "b", Epoch: 2, Process: 7, Seq: 3, ID: "x-1"}} {
		if got, err := ParseLine(l.String()); err != nil || got != l {
			t.Errorf("%q became %+v, %v", l.String(), got, err)
		}
	}
	for _, bad := range []string{"", "1 h b 2 7", "x h b 2 7 3", "1 h b x 7 3", "1 h b 2 x 3", "1 h b 2 7 x", "1 h b 2 7 3 id more"} {
		if _, err := ParseLine(bad); err == nil {
			t.Errorf("%q was accepted", bad)
		}
	}
}

func TestWriterCountsOnFromTheLastWholeLine(t *testing.T) {
	path := filepath.Join(volumeDir(t), "ledger")
	if err := os.WriteFile(path, []byte("1 host-2 b0 2 7 41\n2 host-2 b0"), 0o644); err != nil {
		t.Fatal(err)
	}
	w := run(t, Config{Path: path, Interval: time.Millisecond, Host: "host-1"})
	eventually(t, "three lines are written", func() bool { return w.Status().Seq >= 44 })
	got := lines(t, path)
	if got[0].Seq != 41 || got[1].Seq != 42 || got[1].Host != "host-1" || got[1].Boot != "b1" || got[1].Epoch != 3 {
		t.Errorf("first lines: %+v", got[:2])
	}
}

func TestAppendIsInTheFileWhenItReturns(t *testing.T) {
	path := filepath.Join(volumeDir(t), "ledger")
	w := run(t, Config{Path: path, Interval: time.Hour})
	server := httptest.NewServer(w.HTTP())
	t.Cleanup(server.Close)
	resp, err := http.Post(server.URL+"/append", "text/plain", strings.NewReader("my-id\n"))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	got := lines(t, path)
	if resp.StatusCode != http.StatusOK || len(got) != 1 || got[0].ID != "my-id" || got[0].Seq != 1 {
		t.Errorf("%s, %+v", resp.Status, got)
	}
	resp, err = http.Post(server.URL+"/append", "text/plain", strings.NewReader("two words"))
	if err != nil {
		t.Fatal(err)
	}
	_ = resp.Body.Close()
	if resp.StatusCode != http.StatusBadRequest {
		t.Errorf("an id with a space: %s", resp.Status)
	}
}

func TestNotReadyWhereTheArrayIsNotAndReadyOnceItIs(t *testing.T) {
	dir := volumeDir(t)
	session := filepath.Join(dir, ".array", "session")
	if err := os.Rename(session, session+".away"); err != nil {
		t.Fatal(err)
	}
	w := run(t, Config{Path: filepath.Join(dir, "ledger"), Interval: time.Millisecond})
	eventually(t, "the status has the reason", func() bool { return strings.Contains(w.Status().Error, "must be a volume of the array") })
	if w.Status().Ready {
		t.Error("ready without a volume")
	}
	if _, err := os.Stat(filepath.Join(dir, "ledger")); !os.IsNotExist(err) {
		t.Errorf("it wrote to a directory that is not a volume: %v", err)
	}
	if err := os.Rename(session+".away", session); err != nil {
		t.Fatal(err)
	}
	eventually(t, "it becomes ready", func() bool { return w.Status().Ready })
}

func TestAnotherHostsMountIsNotWrittenTo(t *testing.T) {
	w := run(t, Config{Path: filepath.Join(volumeDir(t), "ledger"), Interval: time.Millisecond, Host: "host-2"})
	eventually(t, "the status has the reason", func() bool { return strings.Contains(w.Status().Error, `on host "host-2"`) })
}

func TestTwoWritersOnOneMountBothWriteAndSignDifferently(t *testing.T) {
	config := Config{Path: filepath.Join(volumeDir(t), "ledger"), Interval: time.Hour}
	original := run(t, config)
	appendTo := func(w *Writer) {
		ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
		defer cancel()
		if _, err := w.Append(ctx, "id"); err != nil {
			t.Fatal(err)
		}
	}
	appendTo(original)
	appendTo(run(t, config))
	appendTo(original)
	got := lines(t, config.Path)
	if len(got) != 3 || got[0].Process == got[1].Process || got[0].Process != got[2].Process {
		t.Errorf("lines %+v, want one of another process between two of the first", got)
	}
}

func TestSuccessorHasAHigherEpochOfItsOwn(t *testing.T) {
	path := filepath.Join(t.TempDir(), "ledger") // without a session record
	var receipts []Receipt
	for _, host := range []string{"host-1", "host-2"} {
		w := run(t, Config{Path: path, Interval: time.Hour, Host: host, OwnEpoch: true})
		r, err := w.Append(t.Context(), host)
		if err != nil || r.Host != host {
			t.Fatalf("%+v, %v", r, err)
		}
		receipts = append(receipts, r)
	}
	if first, next := receipts[0], receipts[1]; next.Epoch <= first.Epoch || next.Seq != first.Seq+1 {
		t.Errorf("%+v follows %+v", next, first)
	}
}
