// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux

package bmc

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// User is the only account of every BMC of the lab. It has administrator privilege.
const User = "admin"

// Password returns the password of User on the BMC of host.
func Password(host string) string { return "lab-" + host }

// WireGUID converts a machine ID (32 hexadecimal digits, a UUID without dashes) into the 16 bytes, in hexadecimal, that
// Get System GUID returns.
//
// They have the SMBIOS order, which nearly all firmware uses although IPMI 2.0 §22.14 specifies another: the first
// three fields of the UUID (4, 2 and 2 bytes) are little-endian, and the other 8 bytes are in printed order. `ipmitool
// mc guid` recognises that order for a version 4 UUID, and prints the machine ID with dashes. It misreads the RFC 4122
// order about every third time.
func WireGUID(machineID string) (string, error) {
	raw, err := hex.DecodeString(machineID)
	if err != nil || len(raw) != 16 {
		return "", fmt.Errorf("machine ID %q is not 32 hexadecimal digits", machineID)
	}
	for _, field := range [][]byte{raw[0:4], raw[4:6], raw[6:8]} {
		for i, j := 0, len(field)-1; i < j; i, j = i+1, j-1 {
			field[i], field[j] = field[j], field[i]
		}
	}
	return hex.EncodeToString(raw), nil
}

// otherMachine derives a machine ID that no host has. It is also a version 4 UUID, and always the same for the same
// machine.
func otherMachine(machineID string) string {
	sum := sha256.Sum256([]byte("another machine than " + machineID))
	sum[6] = sum[6]&0x0f | 0x40
	sum[8] = sum[8]&0x3f | 0x80
	return hex.EncodeToString(sum[:16])
}

var (
	hostName = regexp.MustCompile(`^[a-z0-9]([a-z0-9-]{0,14}[a-z0-9])?$`) // with "lab-" it fits into the 20 bytes of an IPMI password
	safePath = regexp.MustCompile(`^[A-Za-z0-9/._@:+=-]+$`)
)

func (b *BMC) validate() error {
	switch {
	case !hostName.MatchString(b.Host):
		return fmt.Errorf("host %q: a BMC needs a name of 1 to 16 lower-case letters, digits and dashes", b.Host)
	case !filepath.IsAbs(b.Dir) || !safePath.MatchString(b.Dir):
		return fmt.Errorf("host %s: BMC directory %q must be absolute and free of blanks and quotes: ipmi_sim passes it to a shell; set HOLDFAST_LAB_HOME to another directory", b.Host, b.Dir)
	case len(b.Control) == 0:
		return fmt.Errorf("host %s: BMC without power control command", b.Host)
	case !b.Address.IsValid():
		return fmt.Errorf("host %s: BMC without address", b.Host)
	}
	return nil
}

// configuration is the content of ipmi_sim's files by their names in the BMC's directory.
type configuration map[string]string

func (b *BMC) configuration(mode Mode) (configuration, error) {
	machine, password := b.MachineID, Password(b.Host)
	switch mode {
	case WrongIdentity:
		machine = otherMachine(machine)
	case WrongPassword:
		password = "not-" + Password(b.Host)[len("lab-"):]
	}
	guid, err := WireGUID(machine)
	if err != nil {
		return nil, fmt.Errorf("host %s: %w", b.Host, err)
	}
	return configuration{
		"lan.conf": b.lanConfig(guid, password),
		"commands": controllerConfig(guid),
		"power":    "#!/bin/sh\nexec " + quoted(b.Control) + " \"$@\"\n",
	}, nil
}

// lanConfig is the LAN configuration, read with ipmi_sim -c. It only allows RMCP+ sessions with a password.
func (b *BMC) lanConfig(guid, password string) string {
	return fmt.Sprintf(`name "%s"
set_working_mc 0x20
startlan 1
  addr %s %d
  priv_limit admin
  allowed_auths_callback md5
  allowed_auths_user md5
  allowed_auths_operator md5
  allowed_auths_admin md5
  guid %s
endlan
chassis_control "%s"
user 1 false "" "" user 10 md5
user 2 true "%s" "%s" admin 10 md5
`, b.Host, b.Address.Addr(), b.Address.Port(), guid, filepath.Join(b.Dir, "power"), User, password)
}

// controllerConfig configures one management controller at 0x20, read with ipmi_sim -f.
func controllerConfig(guid string) string {
	return `mc_setbmc 0x20
mc_add 0x20 0 no-device-sdrs 0x20 1 0 0x80 0x0000 0x0000
mc_set_guid 0x20 ` + guid + `
sel_enable 0x20 100 0x02
mc_enable 0x20
`
}

// quoted returns argv as words of a shell command.
func quoted(argv []string) string {
	words := make([]string, len(argv))
	for i, word := range argv {
		words[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
	}
	return strings.Join(words, " ")
}

// digest identifies a configuration, whatever the order of its files.
func (c configuration) digest() string {
	sum := sha256.New()
	for _, name := range []string{"lan.conf", "commands", "power"} {
		fmt.Fprintf(sum, "%s %d\n%s", name, len(c[name]), c[name])
	}
	return hex.EncodeToString(sum.Sum(nil))
}

// write writes the files to dir, and empties the state that ipmi_sim kept of an earlier run, which would override them.
func (c configuration) write(dir string) error {
	state := filepath.Join(dir, "state")
	if err := os.RemoveAll(state); err != nil {
		return err
	}
	if err := os.MkdirAll(state, 0o755); err != nil {
		return err
	}
	for name, text := range c {
		perm := os.FileMode(0o600)
		if name == "power" {
			perm = 0o755
		}
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), perm); err != nil {
			return err
		}
	}
	return nil
}
