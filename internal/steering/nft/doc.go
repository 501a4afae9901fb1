// Package nft keeps the kernel's nftables tables equal to a steering.Table. It looks up what the rules depend on, such as
// interfaces and routes, has package rules compute them, and has package netfilter write them. It needs CAP_NET_ADMIN.
//
// If nothing renews the rules, they stop working (see [Driver.Renew]). A node whose speaker is gone for good then serves all
// packets that reach it.
package nft
