// Copyright The Holdfast Authors.
// SPDX-License-Identifier: Apache-2.0

//go:build linux && extended

package agent

import (
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/holdfast-dev/holdfast/agent/wire"
	"github.com/holdfast-dev/holdfast/test/lab/netns"
)

const service4, service6 = "10.92.0.2", "fd00:92::2"

// podNetwork gives the guest a pod, and Services that lead to the remote pod, as a CNI plugin and kube-proxy would.
const podNetwork = `sysctl net.ipv4.ip_forward=1 net.ipv6.conf.all.forwarding=1 net.ipv6.conf.default.accept_dad=0
ip netns add pod
ip link add pod up type veth peer eth0 netns pod
ip address add 10.91.1.1/24 dev pod
ip address add fd00:91:1::1/64 dev pod nodad
ip -netns pod -batch - <<END
link set eth0 up
address add 10.91.1.2/24 dev eth0
address add fd00:91:1::2/64 dev eth0 nodad
route add default via 10.91.1.1
route add ::/0 via fd00:91:1::1
END
nft -f - <<END
table inet services {
  chain prerouting {
    type nat hook prerouting priority dstnat
    ip daddr ` + service4 + ` dnat to ` + remotePod4 + `
    ip6 daddr ` + service6 + ` dnat to ` + remotePod6 + `
  }
}
END`

// The server stays silent, and the clients only wait: nothing but the agent can end their connections.
func TestIdleConnectionsAreReset(t *testing.T) {
	t.Parallel()
	for family, to := range map[string]struct{ pod, service string }{"IPv4": {remotePod4, service4}, "IPv6": {remotePod6, service6}} {
		t.Run(family, func(t *testing.T) {
			h := newHost(t)
			h.run(podNetwork)
			h.startAgent("--reset-connections")
			server, err := netns.Listen(h.net.path, "tcp", net.JoinHostPort(to.pod, "5432"))
			h.must(err)
			defer server.Close()
			const inPod = "ip netns exec pod"
			clients := map[string][2]string{"host": {"", to.pod}, "pod": {inPod, to.pod}, "service": {inPod, to.service}}
			for name, c := range clients {
				h.run(fmt.Sprintf(`systemd-run -p StandardOutput=file:/run/%s %s bash -c 'exec 3</dev/tcp/%s/5432; echo open; cat <&3; echo ended'`, name, c[0], c[1]))
				h.awaitShell("grep -q open /run/" + name)
			}
			answer, err := h.manager.Reset(h.ctx(), agentAddress, wire.ResetRequest{Lost: []string{to.pod}, ForMillis: time.Minute.Milliseconds()})
			if err != nil || answer.Found != len(clients) {
				t.Fatalf("the answer is %+v, %v; want %d connections", answer, err, len(clients))
			}
			for name := range clients {
				h.awaitShell("grep -q ended /run/" + name)
				want := "Connection reset by peer"
				if name == "host" {
					want = "connection abort" // the agent destroys the host's own sockets
				}
				if said := h.run("cat /run/" + name); !strings.Contains(said, want) {
					t.Errorf("the client %s says %q", name, said)
				}
			}
		})
	}
}
