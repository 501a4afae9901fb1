package network

// DNSPort is the one UDP port whose flows are never taken for sessions. A busy resolver uses its source ports again and again, so
// its queries would look like them.
const DNSPort = 53
