package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// MaxAnnouncements is the maximum number of announcements in one AnnouncementSlice.
const MaxAnnouncements = 500

// MaxAttempts is the maximum number of attempts in one AnnouncementSlice.
const MaxAttempts = 500

// MaxAnnouncedInterfaces is the maximum number of interfaces that an announcement lists.
const MaxAnnouncedInterfaces = 64

// AnnouncementSlice lists announcements of one node's speaker. A speaker writes as many slices as it needs. They are
// deleted with the Node. Only the speaker writes them, and it reverts changes by others.
//
// +kubebuilder:object:root=true
// +kubebuilder:resource:scope=Cluster,shortName=announcements
// +kubebuilder:selectablefield:JSONPath=`.nodeName`
// +kubebuilder:printcolumn:name="Node",type=string,JSONPath=`.nodeName`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type AnnouncementSlice struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	// nodeName is the node whose speaker wrote the slice.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	NodeName string `json:"nodeName"`

	// announcements, sorted by address, Service and protocol. Each one is in only one slice of a node.
	//
	// +kubebuilder:validation:MaxItems=500
	// +listType=atomic
	// +optional
	Announcements []Announcement `json:"announcements,omitempty"`

	// attempts are the addresses that other nodes announce and that this node checks as a client on its network would,
	// sorted by address and Service. Each one is in only one slice of a node.
	//
	// +kubebuilder:validation:MaxItems=500
	// +listType=atomic
	// +optional
	Attempts []Attempt `json:"attempts,omitempty"`
}

// Attempt is what a node found when it checked an address of a Service.
type Attempt struct {
	// namespace of the Service.
	//
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace"`

	// name of the Service.
	//
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`

	// address of the Service.
	//
	// +kubebuilder:validation:MaxLength=64
	Address string `json:"address"`

	// port is the TCP port to which the node tries to connect. Omitted if it only asks who has the address.
	//
	// +optional
	Port int32 `json:"port,omitempty"`

	// subnet from which the node checks the address. The result stands for clients in it.
	//
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Subnet string `json:"subnet,omitempty"`

	// router is the address of the BGP peer through which the node checks the address. Omitted if the node sends its
	// packets directly to the owner.
	//
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Router string `json:"router,omitempty"`

	// result of the last checks. "Reached": all connections were answered. "Partly": some were. "NoAnswer": none was.
	// "Refused": nobody listens at the port. "NotFound": nobody answers ARP or NDP requests for the address. "Found":
	// somebody does, and no port was checked, or the reason says more. "Skipped": the node cannot check the address. Later
	// versions may add results.
	//
	// +kubebuilder:validation:MaxLength=64
	Result AttemptResult `json:"result"`

	// reason says more about some results. For "Skipped": "Owner", "NotAnnounced", "OtherNetwork", "NoRouter", "NoPort"
	// or "Returned". For "Found": "PortsLeft" if the port refuses connections, no other one that was checked answers, and
	// the Service has ports that were not checked. For "Reached": "RouterDrops" if replies bypass the router, and it
	// drops the next packet of each connection. Later versions may add reasons.
	//
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Reason AttemptReason `json:"reason,omitempty"`

	// since is when the result began, by the clock of the node. Omitted until there is one.
	//
	// +optional
	Since metav1.MicroTime `json:"since,omitzero"`

	// request is that of "heraldctl test" which the result answers, if there was one.
	//
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Request string `json:"request,omitempty"`
}

// AttemptResult is the result of repeated attempts.
type AttemptResult string

// The values of AttemptResult.
const (
	ResultReached  AttemptResult = "Reached"
	ResultPartly   AttemptResult = "Partly"
	ResultNoAnswer AttemptResult = "NoAnswer"
	ResultRefused  AttemptResult = "Refused"
	ResultNotFound AttemptResult = "NotFound"
	ResultFound    AttemptResult = "Found"
	ResultSkipped  AttemptResult = "Skipped"
)

// AttemptReason says more about an AttemptResult.
type AttemptReason string

// The reasons of ResultSkipped.
const (
	AttemptOwner        AttemptReason = "Owner"        // the node announces the address itself
	AttemptNotAnnounced AttemptReason = "NotAnnounced" // no node announces it for the Service
	AttemptOtherNetwork AttemptReason = "OtherNetwork" // the node shares no subnet with the owner where it is announced
	AttemptNoRouter     AttemptReason = "NoRouter"     // the node has no BGP session of its family on one of its links
	AttemptNoPort       AttemptReason = "NoPort"       // no port may be tried, and no host asks for it by ARP or NDP
	AttemptReturned     AttemptReason = "Returned"     // the router sends the node's connections back to it
)

// AttemptPortsLeft is a reason of ResultFound: TCP ports refuse connections, but the Service has ports that were not
// tried. It is no result of its own, because earlier versions take results that they do not know for faults.
const AttemptPortsLeft AttemptReason = "PortsLeft"

// AttemptRouterDrops is a reason of ResultReached: replies to clients in the node's subnet bypass the router, and its
// stateful firewall drops their next packet. It is no fault, because that subnet may have no clients.
const AttemptRouterDrops AttemptReason = "RouterDrops"

// Announcement is the announcement of one address of one Service, or the report that no node announces it.
type Announcement struct {
	// namespace and name of the Service.
	//
	// +kubebuilder:validation:MaxLength=63
	Namespace string `json:"namespace"`

	// name of the Service.
	//
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`

	// address of the Service.
	//
	// +kubebuilder:validation:MaxLength=64
	Address string `json:"address"`

	// role of the node. "Owner": it announces the address. With BGP, every announcing node is an owner. "StandIn": it
	// answers for the address while the owner's speaker restarts. "None": no node announces the address for the
	// Service. One speaker reports this, which can be on any node. "Observed": it would be the owner, but its speaker
	// runs with --observe.
	Role AnnouncementRole `json:"role"`

	// protocol that announces the address. Omitted if the role is None.
	//
	// +optional
	Protocol AnnouncementProtocol `json:"protocol,omitempty"`

	// interfaces of the node on which the address is announced, for L2.
	//
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	Interfaces []string `json:"interfaces,omitempty"`

	// peers lists the BGPPeers that receive the address over an established session, for BGP. If it is empty, no
	// session is established. If the role is Observed, it lists the peers that would receive the address.
	//
	// +kubebuilder:validation:MaxItems=256
	// +listType=atomic
	// +optional
	Peers []string `json:"peers,omitempty"`

	// since is when the speaker took the role, by the clock of its node. If two nodes report that they own an address
	// by L2, the slice that was written last counts, because a dead node cannot update its slices.
	Since metav1.MicroTime `json:"since"`

	// reason why no node announces the address, if the role is None, or what is wrong with the announcement, as a
	// CamelCase word.
	//
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Reason string `json:"reason,omitempty"`

	// message describes the reason, including what prevents each node from announcing the address.
	//
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Message string `json:"message,omitempty"`

	// stays is why the owner keeps the address although its pods, a cordon or an even spread favor another node: "Flows",
	// "SessionAffinity", "Pinned", "PodReplaced", "PodNotReady", "MovedOften", "NoSharedSubnet", "Untested" or "PacketsRewritten".
	// With BGP, it is "Avoided" while routers prefer other nodes, during a cordon or after it.
	//
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Stays string `json:"stays,omitempty"`
}

// The values of Announcement.Stays.
const (
	StaysFlows            = "Flows"           // SCTP may pass through the owner, or UDP while nodes run an earlier version
	StaysSessionAffinity  = "SessionAffinity" // the owner may have bound clients to pods
	StaysPinned           = "Pinned"          // a user has moved the address there, or the speaker has found it there
	StaysPodReplaced      = "PodReplaced"     // the other node's pod is being replaced
	StaysPodNotReady      = "PodNotReady"     // the owner has a pod that may become ready
	StaysMovedOften       = "MovedOften"      // the address has moved often in the last minutes
	StaysNoSharedSubnet   = "NoSharedSubnet"  // the other node could not pass packets to the owner
	StaysUntested         = "Untested"        // the owner's test packets are lost, or cannot be sent
	StaysAvoided          = "Avoided"         // with BGP, the node is cordoned, or the return of traffic might break connections
	StaysPacketsRewritten = ReasonPacketsRewritten
)

// AnnouncementRole is the role of a node in the announcement of an address.
//
// +kubebuilder:validation:Enum=Owner;StandIn;None;Observed
type AnnouncementRole string

// The values of AnnouncementRole.
const (
	RoleOwner    AnnouncementRole = "Owner"
	RoleStandIn  AnnouncementRole = "StandIn"
	RoleNone     AnnouncementRole = "None"
	RoleObserved AnnouncementRole = "Observed"
)

// AnnouncementProtocol is how an address is announced.
//
// +kubebuilder:validation:Enum=L2;BGP
type AnnouncementProtocol string

// The values of AnnouncementProtocol.
const (
	ProtocolL2  AnnouncementProtocol = "L2"
	ProtocolBGP AnnouncementProtocol = "BGP"
)

// The reasons why no node announces an address.
const (
	ReasonNoAdvertisement = "NoAdvertisement" // no advertisement selects its pool and a Service that holds it
	ReasonNoEndpoints     = "NoEndpoints"     // the Service has no endpoint that could serve
	ReasonNoEligibleNode  = "NoEligibleNode"  // each node is kept from it by something, or serves others that share the address

	// ReasonAddressConflict: a host outside the cluster also uses the address. If that host had it first, the node does
	// not announce it.
	ReasonAddressConflict = "AddressConflict"

	// ReasonNotServing: a node announces the address, but knows why clients do not reach the Service there.
	ReasonNotServing = "NotServing"
)

// AnnouncementSliceList is a list of slices.
//
// +kubebuilder:object:root=true
type AnnouncementSliceList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []AnnouncementSlice `json:"items"`
}
