package kernels

import (
	"fmt"
	"testing"

	"heraldlb.io/herald/e2etest/lab"
	"heraldlb.io/herald/e2etest/machine"
)

// The additional interfaces of a lab's nodes become the ports of their bonds.
const activePort, backupPort = "br-000000000001", "br-000000000002"

func useVLANOnBond(t *testing.T) {
	c := newCluster(t, lab.Options{Interfaces: 2})
	c.connectByBonds()
	c.runPodOn("n3")
	c.serve()
	c.allSteer()
	c.moveTo("n1")

	t.Log("connections through n1 survive a move")
	areAlive := c.hold()
	c.moveTo("n2")
	areAlive()

	t.Log("they survive a failover of the bonds of both nodes, which moves no address")
	for _, node := range []string{"n2", "n1"} {
		c.must(c.Lab.Cut(t.Context(), node+"/"+activePort))
		c.answers()
		areAlive()
	}
	c.ownedBy("n2")
	c.isHealthy()

	t.Log("the owner loses its second link too")
	c.must(c.Lab.Cut(t.Context(), "n2/"+backupPort))
	c.ownedBy("n1", "n3")
	c.answers()
	areAlive()
}

// connectByBonds makes the LAN reach the nodes as VLAN 20 on an active-backup bond, instead of eth0.
func (c *cluster) connectByBonds() {
	c.must(machine.Bonds.Provide(c.Context(), func(line string) { c.Log(line) }))
	script := func(host, format string, args ...any) { c.must(c.run(host, fmt.Sprintf(format, args...), "sh", "-e")) }
	script(lab.Switch, `
		ip link add trunk up type bridge mcast_snooping 0
		ip link add tagged up type veth peer name to-lan
		ip link set to-lan master trunk up
		ip link add vlan20 link tagged type vlan id 20
		ip link set vlan20 master %s up`, lab.LAN)
	for _, node := range c.Lab.Nodes() {
		h := c.Lab.Host(node)
		script(lab.Switch, "for port in 1 2; do ip link set %s-x$port master trunk; done", node)
		script(node, `
			ip link add bond0 address %s up type bond mode active-backup miimon 100
			for port in %s %s; do
				ip address flush dev $port
				ip link set $port down
				ip link set $port master bond0
			done
			ip link add bond0.20 link bond0 up type vlan id 20
			routes=$({ ip -4 route show dev eth0; ip -6 route show dev eth0; } | grep via)
			ip address flush dev eth0
			ip link set eth0 down
			ip address add %s/24 dev bond0.20
			ip address add %s/64 dev bond0.20
			echo "$routes" | while read -r route; do ip route add $route; done`, h.MAC, activePort, backupPort, h.IPv4, h.IPv6)
	}
}
