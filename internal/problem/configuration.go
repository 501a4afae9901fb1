package problem

import "heraldlb.io/herald/internal/config"

// This file declares the problems of configuration objects.

// kindConfiguration stands for all their kinds.
const kindConfiguration = "configuration object"

// Rejected are the reasons why a version of an object is not in force.
var Rejected = declareReasons(Problem{
	Condition: Condition{kindConfiguration, config.ConditionAccepted}, Check: CheckConfiguration, Severity: Error,
}, []reason{
	{config.ReasonInvalidAddresses,
		"an entry of addresses or exclude is not an address, prefix or range that Services can use",
		"write each entry like 192.0.2.10, 192.0.2.16/28 or 192.0.2.10-192.0.2.20"},
	{config.ReasonInvalidSelector, "a label selector has an unknown operator, or values where none are allowed",
		"use the operator In or NotIn with values, or Exists or DoesNotExist without"},
	{config.ReasonInvalidValue, "a number is out of range, a name is invalid, or a list is empty",
		"give the field a valid value, or remove it to get its default" + validateFirst},
	{config.ReasonConflictingFields, "fields of the object are mutually exclusive",
		"remove or change one of the fields" + validateFirst},
	{config.ReasonDuplicateName, "a name is used twice in a Community, or by two documents of a ConfigMap",
		"rename or remove one of the two"},
	{config.ReasonOverlap, "another accepted pool already has some of the addresses, and keeps them",
		"remove the addresses from one of the pools, or add them to its spec.exclude"},
	{config.ReasonConflict, "an accepted object of the same kind has the same peer address, the same community name, " +
		"or the same prefix for the same peer with other attributes. It stays in force",
		"delete one of the objects, or let them differ in nodes, peers, pools or names"},
	{config.ReasonDHCPUnsupported, "a pool has dhcp, but is in a ConfigMap, or only BGPAdvertisements select it",
		"create an L2Advertisement for the pool, or list its addresses in spec.addresses, as a ConfigMap requires"},
	{config.ReasonInvalidDocument, "a document of a ConfigMap cannot be read",
		"correct the document at that line" + validateFirst},
	{config.ReasonPoolInUse, "a pool was removed from the ConfigMap, but Services still hold its addresses",
		"put the pool back with spec.drain: true, and remove it when no Service has its addresses"},
	{config.ReasonConfigMapNotFound, "the ConfigMap with the configuration does not exist",
		"create it in Herald's namespace"},
})

// The reasons that only speakers find, with a BGPPeer.
const (
	ReasonSecretNotFound   = "SecretNotFound"
	ReasonSecretInvalid    = "SecretInvalid"
	ReasonBGPOff           = "BGPOff"
	ReasonNoDefaultGateway = "NoDefaultGateway"
)

// Unresolved are the reasons why a part of an object waits for something else. The rest is in force.
var Unresolved = declareReasons(Problem{
	Condition: Condition{kindConfiguration, config.ConditionResolvedRefs}, Check: CheckConfiguration, Severity: Warning,
}, []reason{
	{config.ReasonPoolNotFound, "no accepted pool has this name, or matching labels",
		"create the pool, or correct the name or the selector"},
	{config.ReasonPeerNotFound, "no accepted BGPPeer has this name",
		"create the BGPPeer, or correct spec.peers"},
	{config.ReasonBFDProfileNotFound, "no accepted profile has this name. The session runs without BFD",
		"create the BFDProfile, or remove spec.bfdProfile"},
	{config.ReasonCommunityNotFound, "no accepted Community defines this name. It is omitted",
		"define the name in a Community, or write the number, such as 64512:100"},
	{config.ReasonAggregateBeyondPool,
		"the aggregate contains addresses outside the pool. Its addresses are announced individually",
		"use a longer aggregation length, or give the pool the whole prefix"},
	{config.ReasonDHCPUnsupported, "a BGPAdvertisement selects a pool with dhcp, and does not announce it",
		"select the pool only in an L2Advertisement"},
	{config.ReasonNodeValueInvalid,
		"a Node lacks the annotation, label or address for a BGPPeer, or the value is not an address or AS number",
		"set the value on the Node, or exclude the Node with spec.nodeSelectors of the BGPPeer"},
	{ReasonNoDefaultGateway, "the peer of a BGPPeer is the default gateway, and a node has none of that family",
		"give the node a default route, or name the router in spec.peerAddress"},
	{ReasonSecretNotFound, "the Secret with a BGPPeer's password is missing, or speakers may not read it",
		"create the Secret in Herald's namespace. If it exists, heraldctl doctor says how to permit it"},
	{ReasonSecretInvalid, "the Secret with a BGPPeer's password contains no valid password",
		"put 1 to 80 bytes into the key password of the Secret"},
	{ReasonBGPOff, "the speakers run with --bgp=false, so no BGPPeer has a session",
		"install Herald with BGP, as it is by default, or delete the BGPPeer"},
})

// PoolUnavailable are the reasons why an accepted pool has no address for a new Service.
var PoolUnavailable = declareReasons(Problem{
	Condition: Condition{config.KindIPAddressPool, "Available"}, Check: CheckPools, Severity: Warning,
}, []reason{
	{"PoolExhausted", "all addresses are in use", "add addresses to spec.addresses, or create another pool"},
	{"PoolDraining", "the pool is draining",
		"delete the pool when no Service has its addresses, or set spec.drain: false"},
	{"PrefixUnknown", "the pool has the prefix of the nodes, and no node has reported one", checkPrefixes},
	{"NoNodes", "the pool selects no node that has an address",
		selectNodes},
	{"ProxyUsesIPVS", proxyUsesIPVS,
		avoidIPVS},
	waitingForNodes,
})

const (
	proxyUsesIPVS = "the pool has the addresses of nodes, with which a service proxy that uses IPVS cuts nodes off"
	avoidIPVS     = "use another pool, or run kube-proxy in another mode and delete the interface kube-ipvs0 on each node"
	selectNodes   = "correct spec.nodes.selectors or spec.nodes.addressType of the pool, or label a node"
	validateFirst = ". Check it first: heraldctl validate -f FILE"
)

var waitingForNodes = reason{"WaitingForNodes", "it is not known yet whether the addresses of nodes are safe to use",
	"start the speakers, or upgrade them. If they are ready, check the controller's permissions: heraldctl doctor"}

// The problems of pools that only heraldctl finds.
var (
	PoolNotConsidered = declare(Problem{
		ID: "Unknown", Check: CheckPools, Severity: Warning,
		Meaning: "the controller has not processed the pool yet",
		Remedy:  "check that a controller is ready and has its permissions: heraldctl doctor",
	})
	CiliumOnNodes = declare(Problem{
		ID: "CiliumOnNodes", Check: CheckPools, Severity: Note,
		Meaning: "Cilium replaces kube-proxy, and its version 1.19 drops all other ports of a Service's address. " +
			"On the address of a node, that includes SSH",
		Remedy: "try the pool on one node whose console you can reach, with spec.nodes.selectors, or use another pool",
	})
	AddressUsed = declare(Problem{
		ID: "AddressUsed", Check: CheckPools, Severity: Warning,
		Meaning: "an address of the pool is not assigned, because a host outside the cluster uses it",
		Remedy:  "add it to spec.exclude of the pool, or change the address of that host and restart the controllers",
	})
)
