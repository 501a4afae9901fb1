package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// Speaker is the state of the speaker of one node. It has the node's name and is deleted with the Node. Only the
// speaker writes it, when something changes.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster
// +kubebuilder:printcolumn:name="Ready",type=string,JSONPath=`.status.conditions[?(@.type=="Ready")].status`
// +kubebuilder:printcolumn:name="Majority",type=boolean,JSONPath=`.status.gossip.majority`
// +kubebuilder:printcolumn:name="Draining",type=boolean,JSONPath=`.status.draining`
// +kubebuilder:printcolumn:name="Service path",type=string,JSONPath=`.status.conditions[?(@.type=="ServicePathHealthy")].status`
// +kubebuilder:printcolumn:name="Steering",type=string,priority=1,JSONPath=`.status.features.steering.state`
// +kubebuilder:printcolumn:name="BGP",type=string,JSONPath=`.status.sessions[*].state`
// +kubebuilder:printcolumn:name="Version",type=string,JSONPath=`.status.version`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type Speaker struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Status SpeakerStatus `json:"status,omitempty"`
}

// The types of a Speaker's conditions.
const (
	// SpeakerReady: the speaker takes part in elections and can announce addresses.
	SpeakerReady = "Ready"
	// SpeakerServicePathHealthy: the node's service proxy reports that it forwards traffic to pods.
	SpeakerServicePathHealthy = "ServicePathHealthy"
	// SpeakerReversePathFiltered: the node's kernel drops packets of some clients. Omitted otherwise.
	SpeakerReversePathFiltered = "ReversePathFiltered"
	// SpeakerPrefixLimitNear: routers send so many prefixes that their sessions may be closed. Omitted otherwise.
	SpeakerPrefixLimitNear = "PrefixLimitNear"
	// SpeakerUDPBlocked: some other speakers are reachable by TCP but not by UDP. Omitted otherwise.
	SpeakerUDPBlocked = "UDPBlocked"
	// SpeakerDetectionTooFast: running nodes are declared dead again and again. Omitted otherwise.
	SpeakerDetectionTooFast = "DetectionTooFast"
	// SpeakerGossipTruncated: the node's state does not fit into gossip messages. Omitted otherwise.
	SpeakerGossipTruncated = "GossipTruncated"
	// SpeakerLinkSilent: no neighbor answers on some interfaces. Omitted otherwise.
	SpeakerLinkSilent = "LinkSilent"
	// SpeakerNotSteering: the node serves only what reaches it, although an advertisement has all nodes serve its addresses, or
	// because its steering container does not answer. Omitted otherwise.
	SpeakerNotSteering = "NotSteering"
	// SpeakerReturnPathLost: replies follow the node's routes, because the return path has failed on it. Omitted otherwise.
	SpeakerReturnPathLost = "ReturnPathLost"
	// SpeakerConntrackFull: the node's kernel drops new connections, because its connection tracking table is full. Omitted otherwise.
	SpeakerConntrackFull = "ConntrackFull"
	// SpeakerNoReturnRoute: distant clients of some addresses get no replies. Omitted otherwise.
	SpeakerNoReturnRoute = "NoReturnRoute"
	// SpeakerEgressPortsFull: pods can soon open no more connections to a destination with the address of their Service. Omitted otherwise.
	SpeakerEgressPortsFull = "EgressPortsFull"
)

// ReasonNotAnnouncing is the reason of SpeakerReady while the speaker announces nothing, because it is starting or
// stopping. With any other reason it announces what it can.
const ReasonNotAnnouncing = "NotAnnouncing"

// ReasonNoAnswer is the reason of SpeakerServicePathHealthy while the service proxy does not answer. The node gets no
// further addresses if another one can have them.
const ReasonNoAnswer = "NoAnswer"

// ReasonStarting is the reason of SpeakerServicePathHealthy after the node has started, until another node has reached a
// Service through it. It announces only what no other node can.
const ReasonStarting = "Starting"

// SpeakerStatus is the state that a speaker reports.
type SpeakerStatus struct {
	// conditions of the speaker. "Ready" reports whether it can announce addresses, and if not, why.
	// "ServicePathHealthy" reports whether the node's service proxy is healthy. The other conditions are present only
	// while the node has the problem that their message describes. "heraldctl doctor" prints what to do.
	//
	// +listType=map
	// +listMapKey=type
	// +optional
	Conditions []metav1.Condition `json:"conditions,omitempty"`

	// version of the speaker.
	//
	// +optional
	Version string `json:"version,omitempty"`

	// manifestRevision is the revision of the manifests that the speaker was built with. Its pod has the revision of the
	// installed ones in the label heraldlb.io/manifest-revision. Speakers of earlier versions omit it.
	//
	// +optional
	ManifestRevision int32 `json:"manifestRevision,omitempty"`

	// observing: the speaker runs with --observe. It reports what it would announce, and announces nothing.
	//
	// +optional
	Observing bool `json:"observing,omitempty"`

	// draining: the node is being drained. It receives addresses only if no other node can announce them.
	//
	// +optional
	Draining bool `json:"draining,omitempty"`

	// connections is the number of open TCP connections to Service addresses that the node still serves while it
	// is draining or cordoned. At 0, the node can be stopped without breaking one. Reported only with steering, because
	// otherwise connections break when addresses move.
	//
	// +optional
	Connections *int32 `json:"connections,omitempty"`

	// gossip is the speaker's view of the other speakers.
	//
	// +optional
	Gossip GossipStatus `json:"gossip,omitempty"`

	// unreachable lists nodes that answer neither on the speaker's port nor on the kubelet's, at most 100. Each node is
	// reported by three speakers, and only while they see more than half of the cluster's nodes. Changes are written
	// immediately.
	//
	// +kubebuilder:validation:MaxItems=100
	// +listType=map
	// +listMapKey=node
	// +optional
	Unreachable []UnreachableNode `json:"unreachable,omitempty"`

	// interfaces on which the speaker can announce addresses with ARP and NDP.
	//
	// +kubebuilder:validation:MaxItems=256
	// +listType=map
	// +listMapKey=name
	// +optional
	Interfaces []SpeakerInterface `json:"interfaces,omitempty"`

	// sessions with the node's BGPPeers, by name.
	//
	// +kubebuilder:validation:MaxItems=256
	// +listType=map
	// +listMapKey=peer
	// +optional
	Sessions []BGPSession `json:"sessions,omitempty"`

	// conflicts lists addresses of this speaker that a host outside the cluster also uses, at most 100.
	//
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	// +optional
	Conflicts []AddressConflict `json:"conflicts,omitempty"`

	// kernelAddresses lists Service addresses for which the node's kernel itself answers, whichever node owns them, at
	// most 100.
	//
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	// +optional
	KernelAddresses []KernelAddress `json:"kernelAddresses,omitempty"`

	// ipvs: the node's service proxy uses IPVS, and adds the addresses of all Services to an interface.
	//
	// +optional
	IPVS bool `json:"ipvs,omitempty"`

	// serviceProxy is "IPVS" (kube-proxy in this mode), "KubeRouter", "Cilium" (without kube-proxy) or "Other". Omitted
	// until the speaker knows it. Services get addresses of nodes only after a speaker has reported it.
	//
	// +kubebuilder:validation:MaxLength=32
	// +optional
	ServiceProxy ServiceProxy `json:"serviceProxy,omitempty"`

	// externalIPs lists the Node's addresses of this type, at most 64.
	//
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	ExternalIPs []ExternalIP `json:"externalIPs,omitempty"`

	// egress lists the Services whose pods on this node are to use the Services' addresses for connections out of the
	// cluster, at most 250.
	//
	// +kubebuilder:validation:MaxItems=250
	// +listType=atomic
	// +optional
	Egress []EgressStatus `json:"egress,omitempty"`

	// leases lists the DHCP leases that this speaker gets or renews, by MAC address, at most 1,000.
	//
	// +kubebuilder:validation:MaxItems=1000
	// +listType=atomic
	// +optional
	Leases []LeaseReport `json:"leases,omitempty"`

	// returnPath says on which path replies to clients in other networks leave the node. Omitted if there is only one.
	//
	// +optional
	ReturnPath *ReturnPathStatus `json:"returnPath,omitempty"`

	// features says what the steering container does on the node. Speakers of earlier versions omit it.
	//
	// +optional
	Features *Features `json:"features,omitempty"`

	// impaired lists the IP families for which the node gets no new connections while another node can serve them.
	// The conditions say why. Reported only with the steering container, because otherwise connections break when
	// addresses move.
	//
	// +listType=set
	// +optional
	Impaired []IPFamily `json:"impaired,omitempty"`
}

// ServiceProxy is a kind of service proxy. The kinds differ in what they do if a Service has the address of a node.
type ServiceProxy string

// The values of ServiceProxy.
const (
	ProxyIPVS       ServiceProxy = "IPVS"
	ProxyKubeRouter ServiceProxy = "KubeRouter"
	ProxyCilium     ServiceProxy = "Cilium"
	ProxyOther      ServiceProxy = "Other"
)

// UsesIPVS reports whether the proxy adds the addresses of all Services to an interface of each node.
func (p ServiceProxy) UsesIPVS() bool { return p == ProxyIPVS || p == ProxyKubeRouter }

// ExternalIP is an address of this type in the status of a Node.
type ExternalIP struct {
	// address of the Node.
	Address string `json:"address"`

	// onInterface: an interface of the node has the address. Otherwise a router probably translates it (NAT).
	OnInterface bool `json:"onInterface"`
}

// ReturnPathStatus says on which path replies to clients in other networks leave a node.
type ReturnPathStatus struct {
	// interfaces by which replies can leave. Each leaves by the interface and the router by which its request came.
	//
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Interfaces []string `json:"interfaces,omitempty"`

	// problem is why replies follow the node's routes instead. Omitted if they do not.
	//
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Problem string `json:"problem,omitempty"`
}

// EgressStatus is how the pods of a Service on one node connect to the outside.
type EgressStatus struct {
	// namespace of the Service.
	Namespace string `json:"namespace"`

	// name of the Service.
	Name string `json:"name"`

	// pods is the number of pod addresses on this node that use an address of the Service.
	//
	// +optional
	Pods int32 `json:"pods,omitempty"`

	// problem is why some or all pods do not use an address of the Service. Omitted if they do.
	//
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Problem string `json:"problem,omitempty"`
}

// MaxEgress is the maximum number of Services in SpeakerStatus.Egress.
const MaxEgress = 250

// GossipStatus is a speaker's view of the other speakers. Each missing speaker is reported by three others, which all
// speakers choose alike. This limits the number of writes when a node fails.
type GossipStatus struct {
	// majority: the speaker sees more than half of the speakers that the cluster should have.
	//
	// +optional
	Majority bool `json:"majority"`

	// members is the number of speakers that it sees, including itself and those that are away. Omitted if there are
	// more than four.
	//
	// +optional
	Members int32 `json:"members,omitempty"`

	// away lists the nodes whose speaker is restarting, if this speaker reports them, at most 100.
	//
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	// +optional
	Away []string `json:"away,omitempty"`

	// missing lists the nodes without a visible speaker, if this speaker reports them, at most 100.
	//
	// +kubebuilder:validation:MaxItems=100
	// +listType=atomic
	// +optional
	Missing []string `json:"missing,omitempty"`
}

// UnreachableNode is a node that does not answer.
type UnreachableNode struct {
	// node is the name of the Node.
	Node string `json:"node"`

	// since is when the node was first found unreachable, by the clock of the speaker's node. Do not compare it with
	// times of other machines.
	Since metav1.Time `json:"since"`
}

// SpeakerInterface is an interface on which a speaker can announce addresses.
type SpeakerInterface struct {
	// name of the interface.
	Name string `json:"name"`

	// mac is the hardware address of the interface.
	//
	// +optional
	MAC string `json:"mac,omitempty"`

	// arp: the interface can announce IPv4 addresses.
	//
	// +optional
	ARP bool `json:"arp,omitempty"`

	// ndp: the interface can announce IPv6 addresses.
	//
	// +optional
	NDP bool `json:"ndp,omitempty"`

	// silent: no neighbor answers on the link, so other nodes announce its addresses.
	//
	// +optional
	Silent bool `json:"silent,omitempty"`

	// addresses at which the node answers on the link, at most one of each IP family. Speakers of earlier versions omit them.
	//
	// +kubebuilder:validation:MaxItems=2
	// +listType=atomic
	// +optional
	Addresses []string `json:"addresses,omitempty"`

	// subnets of the interface's link.
	//
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Subnets []string `json:"subnets,omitempty"`

	// deprecated lists the IPv6 subnets that are not to be used for new connections, because their preferred lifetime is over,
	// or because no router advertises them any more.
	//
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Deprecated []string `json:"deprecated,omitempty"`
}

// BGPSession is the session with one peer.
type BGPSession struct {
	// peer is the name of the BGPPeer.
	Peer string `json:"peer"`

	// address of the router, if it is known.
	//
	// +optional
	Address string `json:"address,omitempty"`

	// onNode: the peer is a routing daemon on the node itself. Herald does not see whether it passes the routes on.
	//
	// +optional
	OnNode bool `json:"onNode,omitempty"`

	// state of the session. "Established"; "Idle" while the speaker tries to establish it, in any other state of RFC
	// 4271; "Waiting" if a requirement is missing; or "Disabled".
	State string `json:"state"`

	// since is when the session entered this state.
	Since metav1.Time `json:"since"`

	// reason why the session is waiting, or why it uses its last valid settings, as a CamelCase word.
	//
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Reason string `json:"reason,omitempty"`

	// lastError is why there is no session, or why the last one ended, including the router's NOTIFICATION.
	//
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	LastError string `json:"lastError,omitempty"`

	// families of the routes.
	//
	// +listType=set
	// +optional
	Families []IPFamily `json:"families,omitempty"`

	// prefixesSent is the number of prefixes advertised to the router.
	//
	// +optional
	PrefixesSent int32 `json:"prefixesSent,omitempty"`

	// prefixLimit is the number of prefixes per family that the router can send before the session is closed. Herald
	// uses none of them.
	//
	// +optional
	PrefixLimit int32 `json:"prefixLimit,omitempty"`

	// bfd is the state of the BFD session: Up, Down, Init or AdminDown. Omitted if the peer has no BFDProfile.
	//
	// +optional
	BFD string `json:"bfd,omitempty"`
}

// AddressConflict is an address that a host outside the cluster also uses.
type AddressConflict struct {
	// address that is used twice.
	Address string `json:"address"`

	// mac is the hardware address of the other host.
	MAC string `json:"mac"`

	// interface on which the other host was seen.
	Interface string `json:"interface"`

	// held: the other host used the address first. The speaker does not announce it until that host is gone.
	//
	// +optional
	Held bool `json:"held,omitempty"`
}

// KernelAddress is a Service address that is bound to an interface of the node.
type KernelAddress struct {
	// address for which the kernel answers.
	Address string `json:"address"`

	// bound is the interface that has the address.
	Bound string `json:"bound"`

	// interface on which the kernel answers.
	Interface string `json:"interface"`
}

// SpeakerList is a list of speakers.
//
// +kubebuilder:object:root=true
type SpeakerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []Speaker `json:"items"`
}
