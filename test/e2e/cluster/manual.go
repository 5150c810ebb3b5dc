// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package cluster

import (
	"os"
	"path/filepath"
	"strings"

	"github.com/holdfast-dev/holdfast/hack/pages"
)

// Block returns the only example on a page of the manual that has the words.
func (s *Stage) Block(page, language, words string) string {
	s.T.Helper()
	text, err := os.ReadFile(filepath.Join(s.Lab.Root(), page))
	s.Must(err)
	block, err := pages.Block(string(text), language, words)
	s.Must(err)
	return strings.TrimSpace(block)
}
