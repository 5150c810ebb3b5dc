// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build integration

// Package crash runs Holdfast's controllers in-process against a real API server, with a simulated fence device,
// network and clock. It checks every write, and crashes the manager at each of them.
package crash

import (
	"bytes"
	"flag"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"github.com/go-logr/zapr"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	ctrl "sigs.k8s.io/controller-runtime"

	"github.com/holdfast-dev/holdfast/test/integration/envtest"
)

// apiServer is the API server of this package's tests. Each test sees only its own objects; see [newTestCluster].
var apiServer *envtest.Cluster

// logs has everything that was logged.
var logs logBuffer

type logBuffer struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (j *logBuffer) Write(p []byte) (int, error) {
	j.mu.Lock()
	defer j.mu.Unlock()
	return j.text.Write(p)
}

func (j *logBuffer) contains(s string) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	return bytes.Contains(j.text.Bytes(), []byte(s))
}

// linesWith returns the last lines that contain s.
func (j *logBuffer) linesWith(s string) []byte {
	j.mu.Lock()
	defer j.mu.Unlock()
	var lines [][]byte
	for _, line := range bytes.Split(j.text.Bytes(), []byte("\n")) {
		if bytes.Contains(line, []byte(s)) {
			lines = append(lines, line)
		}
	}
	return bytes.Join(lines[max(0, len(lines)-25):], []byte("\n"))
}

func TestMain(m *testing.M) {
	flag.Parse()
	if err := flag.Set("test.parallel", "16"); err != nil { // tests wait for the API server most of the time
		panic(err)
	}
	core := zapcore.NewCore(zapcore.NewJSONEncoder(zap.NewProductionEncoderConfig()), zapcore.AddSync(&logs), zap.DebugLevel)
	ctrl.SetLogger(zapr.NewLogger(zap.New(core)))
	os.Exit(run(m))
}

// token is an administrator's token. Each write is checked with several requests, and checking a client certificate for
// each would take a tenth of the API server's time.
const token = "of-the-administrator"

func run(m *testing.M) int {
	dir, err := os.MkdirTemp("", "holdfast-crash-")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	tokens := filepath.Join(dir, "tokens.csv")
	if err := os.WriteFile(tokens, []byte(token+",admin,admin,system:masters\n"), 0o600); err != nil {
		panic(err)
	}
	return envtest.Main(m, &apiServer, "token-auth-file="+tokens, "enable-priority-and-fairness=false")
}
