// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package probe

var Databases = databases

// ForgetRefusal lets the next probe of a Redis log in.
func ForgetRefusal(address string) { redisRefusals.Delete(address) }
