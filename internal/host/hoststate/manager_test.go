// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package hoststate_test

import (
	"github.com/holdfast-dev/holdfast/internal/host/hoststate"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
)

func init() { hoststate.StartManager = reconcilers.Start }
