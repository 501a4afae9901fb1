package problem

import (
	"heraldlb.io/herald/api/v1beta1"
	"heraldlb.io/herald/internal/config"
	"heraldlb.io/herald/internal/service"
)

// This file declares the problems of Services.

// KindService is the kind of object that has these conditions.
const KindService = "Service"

const (
	listPools    = ": heraldctl pools"
	clearAddress = `clear its address: kubectl -n NAMESPACE patch service NAME --subresource=status --type=merge ` +
		`-p '{"status":{"loadBalancer":null}}'`
	checkPrefixes = "check the IPv6 addresses of the nodes, and spec.prefixWithin of the pool: " +
		"kubectl get speakers -o yaml"
)

// Unassigned are the reasons why a Service lacks an address.
var Unassigned = declareReasons(Problem{
	Condition: Condition{KindService, service.ConditionAllocated},
	Check:     CheckRequests, Severity: Error, Affects: TheService,
}, []reason{
	{"NoPools", "no pool is accepted",
		"create an IPAddressPool, or fix one that is not accepted" + listPools},
	{"NoEligiblePool",
		"pools have addresses of the IP family, but the Service must request them by name, or is not selected",
		"request a pool with the annotation " + service.AnnotationAddressPool +
			", or change serviceAllocation or autoAssign of a pool"},
	{"FamilyUnavailable", "no pool has addresses of a required IP family",
		"add addresses of this family to a pool, or change spec.ipFamilies of the Service"},
	{"PrefixUnknown", "a pool has the prefix of the nodes, and no node has reported one", checkPrefixes},
	{"PoolExhausted", "all addresses of the suitable pools are in use",
		"add addresses to a pool, or delete unused Services" + listPools},
	{"WaitingForDHCP", "the pool gets its addresses from a DHCP server, which has not granted one yet",
		"wait for half a minute. After that, the condition " + service.ConditionLeased + " says why there is no lease"},
	{"QuotaExceeded", "the namespace has reached the quota of the pools",
		"raise spec.namespaceQuota of the pool, or delete Services of this namespace"},
	{"PoolDraining", "the suitable pools are draining",
		"set spec.drain: false on the pool, or add another pool"},
	{"PoolNotFound", "the requested pool does not exist",
		"create the pool, or request another one with the annotation " + service.AnnotationAddressPool},
	{"PoolNotAccepted", "the requested pool is not accepted",
		"check why the pool is not accepted" + listPools},
	{"PoolNotAllowed", "the requested pool does not select the Service",
		"request another pool, or change the serviceAllocation of this one"},
	{"AddressOutsidePool", "the requested address is in no pool, or not in the requested one",
		"request an address of a pool" + listPools},
	{"AddressInUse", "another Service holds the requested address",
		"request another address, or find the Service that has it: heraldctl announcements --ip ADDRESS"},
	{"AddressUsed", "the requested address is used outside Herald",
		"request another address, or change the address of its current user"},
	{"SharingConflict", "a Service with the same key holds the address, but another condition prevents sharing. " +
		"A Service that causes this by a change keeps the address until another one is free",
		"change what the message names in one of the two Services, or request another address for it"},
	{string(service.ServedByOther), "another client wrote addresses to the status of the Service, so Herald ignores it",
		"stop the load balancer that serves it, which heraldctl doctor finds. " +
			"On k3s, start each server with --disable=servicelb. Otherwise, " + clearAddress},
	{"PortNotAllowed", "the pool has the addresses of nodes, and does not allow a port of the Service",
		"use another port, or request another pool. Unless the nodes need the port, you can add it to spec.nodes.ports"},
	{"PortInUse", "another Service or the control plane has a port of the Service on the addresses of nodes",
		"use another port, or request another pool"},
	{"NoNodes", "the pool selects no node that has an address for the Service",
		selectNodes},
	{"ProxyUsesIPVS", proxyUsesIPVS,
		avoidIPVS},
	waitingForNodes,
	{"NamespaceUnknown", "pools select namespaces by labels, and the controller has not read this namespace yet",
		"if it lasts, check the controller's permissions: heraldctl doctor"},
	{string(service.InvalidAddress), "a requested address is invalid",
		"write it like 192.0.2.10 or 2001:db8::1, and several with commas"},
	{string(service.TooManyAddresses), "the Service requests more than 16 addresses",
		"request at most 16, and create a second Service for the others"},
	{string(service.ConflictingAddresses), "two requests name different addresses",
		"keep only one request, such as the annotation " + service.AnnotationAddresses},
	{string(service.FamilyMismatch), "a requested address is not of an IP family of the Service",
		"request an address of the Service's family, or change its spec.ipFamilies"},
	{string(service.InvalidPool), "the name of the requested pool is invalid",
		"name an existing pool in the annotation " + service.AnnotationAddressPool + listPools},
	{string(service.InvalidNamespace), "a namespace that may share the address has an invalid name",
		"write names with commas, or *, in the annotation " + service.AnnotationAllowSharedNamespaces},
})

// Pool is the placeholder for the pool of a lease.
const Pool = "POOL"

// NotLeased are the reasons why a DHCP server does not grant or renew the lease of a Service.
var NotLeased = declareReasons(Problem{
	Condition: Condition{KindService, service.ConditionLeased}, Check: CheckRequests, Severity: Warning,
}, []reason{
	{string(v1beta1.LeaseNoServer), "no DHCP server answers on the node's interface",
		"start the server, or name the interface of its network in spec.interfaces of the L2Advertisement. " +
			"If it runs on that node, check the node's firewall and whether the range is full"},
	{string(v1beta1.LeaseNoOffer), "a DHCP server answers, but offers no address",
		"enlarge the server's range, or reserve an address for the MAC address"},
	{string(v1beta1.LeaseRequestsDropped), "a DHCP server answers the node, but not the MAC address of the lease",
		"if a switch or hypervisor does DHCP snooping, turn off its check of MAC addresses for the nodes' ports. " +
			"If the server admits only known hosts, add the MAC address there"},
	{string(v1beta1.LeaseOfferDeclined), "the DHCP server offers an address that is in use, or outside the subnet",
		"remove that address from the server's range and reservations, and look for a second server on the network"},
	{string(v1beta1.LeaseRequestRefused), "the DHCP server offers an address, but does not grant it",
		"check the server's log, and look for a second server on the network"},
	{string(v1beta1.LeaseCannotSend), "the speaker cannot use the node's interface",
		"check that the interface is up, and that the speaker has the capability NET_RAW"},
	{string(v1beta1.LeaseNoNetwork), "the node has no interface on which to ask for a new lease",
		"name the interface of the clients' network in spec.interfaces of the L2Advertisement, and let it select nodes " +
			"that have an IPv4 address there"},
	{string(v1beta1.LeaseSubnetLost), "the address is on no network that the nodes share and the advertisements select",
		config.LeaseAgain(Pool)},
	{service.ReasonNotReported, "no speaker asks the DHCP server",
		"check that the speakers are ready, and that their links work: heraldctl speakers"},
	{service.ReasonLeaseExpired, "the lease has ended without a renewal. " +
		"The Service keeps its address, but the server may give it to another host",
		"let the DHCP server answer the nodes again. Herald then asks it for the same address"},
})

// Unannounced are the reasons why no node announces an address.
var Unannounced = declareReasons(Problem{
	Condition: Condition{KindService, service.ConditionAnnounced},
	Check:     CheckReachability, Severity: Error, Affects: TheService,
}, []reason{
	{v1beta1.ReasonNoAdvertisement,
		"no accepted advertisement selects the address's pool and the Service, or the address is in no pool",
		"create an L2Advertisement or BGPAdvertisement for it, or change one"},
	{v1beta1.ReasonNoEndpoints, "the Service has no ready endpoint",
		"check why the pods are not ready: kubectl -n NAMESPACE get pods"},
	{v1beta1.ReasonNoEligibleNode, "no node can announce the address, or none that serves all Services that share it",
		"let an advertisement select a node that has an interface for the address, and with externalTrafficPolicy Local " +
			"a ready pod. This shows what each node lacks: heraldctl explain service NAMESPACE/NAME"},
	{v1beta1.ReasonAddressConflict, "a host outside the cluster used the address first", AddressConflict.Remedy},
	{service.ReasonNoSession, "no node that could announce the address has an established BGP session",
		"check why no session is established: heraldctl peers"},
	{service.ReasonObserving, "the speakers run with --observe", Observing.Remedy},
})

const (
	doNotTry = service.AnnotationTry + "=false"
	// onlyClientsAdmitted is the remedy of a false alarm.
	onlyClientsAdmitted = "If a NetworkPolicy admits clients but no nodes, annotate the Service with " + doNotTry
	checkTargetPort     = "check targetPort of the Service, and that its pods listen there"
)

// Unreached are the reasons why clients do not reach an address that is announced.
var Unreached = declareReasons(Problem{
	Condition: Condition{KindService, service.ConditionReachable},
	Check:     CheckReachability, Severity: Error, Affects: TheService,
}, []reason{
	{string(v1beta1.ResultPartly), "only some nodes reach the address, or only some connections are answered",
		"check the pods' network between nodes: the network plugin's tunnel, and firewalls. " + onlyClientsAdmitted},
	{string(v1beta1.ResultNoAnswer), "no connection is answered",
		"check the service proxy of the node that announces the address, and firewalls. " + onlyClientsAdmitted},
	{string(v1beta1.ResultRefused), "all ports of the Service refuse connections",
		checkTargetPort + ". If they are not meant to, annotate it with " + doNotTry},
	{string(v1beta1.ResultNotFound), "nobody answers ARP or NDP requests for the address",
		"add an L2Advertisement if only BGP announces it. Otherwise, let the access point or hypervisor pass on these requests"},
	{service.ReasonNoClients, "its loadBalancerSourceRanges admit no client on a network",
		"correct spec.loadBalancerSourceRanges of the Service"},
})

// Limits are what nodes find when they try an address, and what may be no fault.
var Limits = declareReasons(Problem{Check: CheckReachability, Severity: Note, Affects: TheService}, []reason{
	{string(v1beta1.AttemptRouterDrops),
		"replies to the nodes' subnet bypass the router, and its stateful firewall drops the client's next packet",
		"if that subnet has clients, let the router's firewall accept packets to the pool without a state"},
	{string(v1beta1.AttemptPortsLeft), "TCP ports refuse connections, but the Service has ports that nodes do not check",
		"if these ports should be open, " + checkTargetPort + ". Otherwise, annotate it with " + doNotTry},
})

// EgressUnused are the reasons why pods do not connect to the outside with the addresses of their Service.
var EgressUnused = declareReasons(Problem{
	Condition: Condition{KindService, service.ConditionEgress}, Check: CheckEgress, Severity: Warning,
}, []reason{
	{service.ReasonEgressIncomplete, "some pods do not use the Service's addresses for connections out of the cluster",
		"correct what the message says of these nodes, which need a steering container that works, " +
			"or annotate the Service with " + service.AnnotationEgress + "=" + string(v1beta1.EgressNone)},
	{string(service.ReasonEgressInvalid), "the annotation " + service.AnnotationEgress + " is invalid",
		"set it to Preferred, Required or None"},
})

// The problems of Services that only heraldctl finds.
var (
	NotConsidered = declare(Problem{
		ID: "NotConsidered", Check: CheckRequests, Severity: Error, Affects: TheService,
		Meaning: "no controller has processed the Service yet",
		Remedy: "check that a controller is ready, serves its class and has its permissions (heraldctl doctor), " +
			"and whether the API server refuses its writes (heraldctl events --for service/NAMESPACE/NAME)",
	})
	AnnotationIgnored = declare(Problem{
		ID: "AnnotationIgnored", Check: CheckRequests, Severity: Warning,
		Meaning: "an annotation has no effect, because its name is unknown or belongs to another load balancer",
		Remedy:  "replace it with the annotation that Herald proposes, or remove it",
	})
	NotAnnounced = declare(Problem{
		ID: "NotAnnounced", Check: CheckReachability, Severity: Error, Affects: TheService,
		Meaning: "no speaker that runs reports the address",
		Remedy:  "check that the speakers are running: heraldctl speakers",
	})
)
