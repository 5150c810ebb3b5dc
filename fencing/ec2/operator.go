// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2

import (
	"fmt"
	"slices"

	"github.com/holdfast-dev/holdfast/fencing"
)

// operator says whether a service of AWS owns an instance, as EKS does in Auto Mode. The account can read such an
// instance by its ID, even where lists hide it, but no IAM policy lets it command one.
type operator struct {
	Managed   bool   `xml:"managed"`
	Principal string `xml:"principal"`
}

// forbids returns an error that wraps fencing.ErrUnsupported if the instance is a service's.
func (o operator) forbids() error {
	if !o.Managed {
		return nil
	}
	return fmt.Errorf("%w: AWS manages the instance (operator %q), as in EKS Auto Mode, and no IAM policy or option lets the account stop or terminate it: leave the Node out of the nodeSelector",
		fencing.ErrUnsupported, o.Principal)
}

// explains reports whether EC2 has refused a command because the instance is a service's. The usual remedies for these
// codes would not help then.
func (o operator) explains(r *refusal) bool {
	return o.Managed && slices.Contains([]string{"UnauthorizedOperation", "UnsupportedOperation", "OperationNotPermitted"}, r.Code)
}
