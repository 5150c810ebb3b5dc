// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

var Databases = databases
