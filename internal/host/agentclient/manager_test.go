// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package agentclient_test

import (
	"github.com/holdfast-dev/holdfast/internal/host/agentclient"
	"github.com/holdfast-dev/holdfast/test/model/reconcilers"
)

func init() { agentclient.StartManager = reconcilers.Start }
