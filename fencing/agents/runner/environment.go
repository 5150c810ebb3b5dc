// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

package runner

import (
	"os"
	"regexp"
	"slices"
)

var (
	// passedOn matches the variables that libraries read for a proxy, or for a pod's identity in a cloud.
	passedOn = regexp.MustCompile(`^(AWS_|AZURE_|GOOGLE_|(?i:https?|no)_(?i:proxy)=)`)
	// credential matches a variable that is a key or a token, or an address with a password. A group has the secret part.
	credential = regexp.MustCompile(`^\w*(?:SECRET\w*|PASSWORD|TOKEN)=(.+)|^\w+=(?:\w+://)?[^:/@]+:(.+)@`)
)

// environment returns the variables of an agent.
func environment() []string {
	return append(slices.DeleteFunc(os.Environ(), func(variable string) bool { return !passedOn.MatchString(variable) }),
		"PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME=/tmp", "LANG=C.UTF-8", "PYTHONDONTWRITEBYTECODE=1", "PYTHONWARNINGS=ignore")
}

// credentialsInEnvironment returns the values that must not reach a status or a log.
func credentialsInEnvironment() (values []string) {
	for _, variable := range environment() {
		if found := credential.FindStringSubmatch(variable); found != nil {
			values = append(values, found[1]+found[2])
		}
	}
	return values
}
