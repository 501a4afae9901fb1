package config

import (
	"fmt"
)

// This file contains the parts of messages that depend on the kind of a pool.

// AdvertisementsFor names the kinds of advertisement that can announce a pool.
func (c *Config) AdvertisementsFor(pool string) string {
	if p, _ := c.Pool(pool); p.DHCP != nil {
		return KindL2Advertisement
	}
	return KindL2Advertisement + " or " + KindBGPAdvertisement
}

// Vacate says how a user moves the Services of a pool away from an address that something else uses. They keep it if it is
// only excluded.
func (c *Config) Vacate(pool string) string {
	if p, _ := c.Pool(pool); p.DHCP != nil {
		return "reserve another address in the DHCP server for the MAC address in the Service's condition heraldlb.io/Leased"
	}
	return fmt.Sprintf("exclude the address from IPAddressPool %s and %s", pool, Renumber(pool))
}

// Relocate says what to do about an address of a pool that is in no subnet of the nodes.
func (c *Config) Relocate(pool string) string {
	if p, _ := c.Pool(pool); p.DHCP != nil {
		return LeaseAgain(pool)
	}
	return fmt.Sprintf("announce it by BGP, or put addresses of such a subnet into IPAddressPool %s and %s", pool, Renumber(pool))
}

// Renumber says how a user moves Services to the addresses that a pool contains now.
func Renumber(pool string) string {
	return "annotate the pool, which moves every Service whose address is outside it until you remove the annotation: " +
		RenumberCommand(pool)
}

// LeaseAgain says what to do about a lease that has lost its subnet.
func LeaseAgain(pool string) string {
	return "restore that network, or annotate the pool, which gives each such Service a new lease until you remove the " +
		"annotation: " + RenumberCommand(pool)
}

// RenumberCommand returns the command that sets AnnotationRenumber on a pool.
func RenumberCommand(pool string) string {
	return fmt.Sprintf("kubectl annotate ipaddresspool %s %s=true", pool, AnnotationRenumber)
}
