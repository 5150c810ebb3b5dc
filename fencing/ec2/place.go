// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package ec2

import (
	"cmp"
	"fmt"
	"net"
	"regexp"
	"strings"

	"github.com/holdfast-dev/holdfast/fencing"
)

// place says where an instance is asked for.
type place struct {
	id, region string
	// endpoint is a host, with its port unless that is 443.
	endpoint string
}

func (p place) String() string { return "instance " + p.id + " at " + p.endpoint }

// regionPattern is strict because a region becomes a part of a host name, and kubelets write provider IDs.
const regionPattern = `[a-z]{2,4}(?:-[a-z]+){1,2}-[0-9]+`

var (
	providerID = regexp.MustCompile(`^aws:///?(?:(` + regionPattern + `)[-a-z0-9]*)?/(i-[0-9a-f]{8,17})$`)
	regionName = regexp.MustCompile(`^` + regionPattern + `$`)
)

// parseProviderID returns the instance ID, and the region if the provider ID names a zone.
func parseProviderID(t fencing.Target) (id, region string, err error) {
	found := providerID.FindStringSubmatch(t.ProviderID)
	if found == nil {
		return "", "", fmt.Errorf("%w: spec.providerID of Node %s is %q, and driver %s needs aws:///ZONE/INSTANCE-ID: %s",
			fencing.ErrInvalidTarget, t.Node, t.ProviderID, Name, providerIDAdvice(t.ProviderID))
	}
	return found[2], found[1], nil
}

// providerIDAdvice says what to do about a provider ID that names no instance. One that is set can never be changed.
func providerIDAdvice(id string) string {
	const leaveOut = "leave the Node out of the nodeSelector"
	switch scheme, rest, _ := strings.Cut(id, "://"); {
	case id == "":
		return "run AWS's cloud controller manager, or " + leaveOut
	case scheme == "eks-hybrid":
		return "a hybrid node is not fenced through EC2, so " + leaveOut + ", and give it a FencingProfile with its own fence device"
	case scheme == "aws" && strings.Contains(rest, "/fargate-"):
		return "a Node of Fargate is no instance that could be stopped, so " + leaveOut
	case scheme == "k3s", scheme == "rke2":
		return "the built-in cloud controller of " + scheme + " has set this ID for good, so start the node with the kubelet's argument provider-id, drain it, delete its Node and let it register again, or " + leaveOut
	default:
		return "if the node runs on EC2, drain it, delete its Node and let it register again with that ID, or else " + leaveOut
	}
}

// placeOf checks the target.
func placeOf(t fencing.Target) (place, error) {
	id, region, err := parseProviderID(t)
	if err != nil {
		return place{}, err
	}
	if err := checkOptions(t.Options); err != nil {
		return place{}, err
	}
	switch set := t.Options[OptionRegion]; {
	case region == "" && set == "":
		return place{}, fmt.Errorf("%w: spec.providerID of Node %s names no zone: set option %s", fencing.ErrInvalidTarget, t.Node, OptionRegion)
	case region == "":
		region = set
	case set != "" && set != region:
		return place{}, fmt.Errorf("%w: option %s is %s, and spec.providerID of Node %s is in %s: remove the option", fencing.ErrInvalidTarget, OptionRegion, set, t.Node, region)
	}
	t.Address = cmp.Or(t.Address, "ec2."+region+"."+partitionOf(region).domain)
	host, port, err := t.Endpoint(443)
	if err != nil {
		return place{}, err
	}
	return place{id: id, region: region, endpoint: strings.TrimSuffix(net.JoinHostPort(host, port), ":443")}, nil
}

func checkOptions(options map[string]string) error {
	for option, value := range options {
		switch option {
		case OptionCertificateAuthority, OptionCertificateSHA256:
		case OptionAction:
			if value != ActionStop && value != ActionTerminate {
				return fmt.Errorf("%w: option %s is %q: set %s or %s", fencing.ErrInvalidTarget, option, value, ActionStop, ActionTerminate)
			}
		case OptionRegion:
			if !regionName.MatchString(value) {
				return fmt.Errorf("%w: option %s is %q: set a region such as eu-west-1", fencing.ErrInvalidTarget, option, value)
			}
		default:
			return fmt.Errorf("%w: option %q is not known: driver %s has %s, %s, %s and %s",
				fencing.ErrInvalidTarget, option, Name, OptionAction, OptionRegion, OptionCertificateAuthority, OptionCertificateSHA256)
		}
	}
	return nil
}
