package v1beta1

import (
	"net/netip"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// BGPPeer is a router with which the speakers establish BGP sessions.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=peer
// +kubebuilder:printcolumn:name="Address",type=string,JSONPath=`.spec.peerAddress`
// +kubebuilder:printcolumn:name="Interface",type=string,JSONPath=`.spec.interface`,priority=1
// +kubebuilder:printcolumn:name="ASN",type=integer,JSONPath=`.spec.peerASN`
// +kubebuilder:printcolumn:name="My ASN",type=integer,JSONPath=`.spec.myASN`
// +kubebuilder:printcolumn:name="BFD",type=string,JSONPath=`.spec.bfdProfile`
// +kubebuilder:printcolumn:name="Accepted",type=string,JSONPath=`.status.conditions[?(@.type=="Accepted")].status`
// +kubebuilder:printcolumn:name="Refs",type=string,JSONPath=`.status.conditions[?(@.type=="ResolvedRefs")].status`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type BGPPeer struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   BGPPeerSpec         `json:"spec"`
	Status ConfigurationStatus `json:"status,omitempty"`
}

// BGPPeerSpec is the desired state of a peer.
//
// +kubebuilder:validation:XValidation:rule=`(has(self.peerAddress) ? 1 : 0) + (has(self.peerAddressFrom) ? 1 : 0) + (has(self.interface) && !has(self.peerAddress) ? 1 : 0) == 1`,message="name the peer by one of peerAddress, peerAddressFrom and interface (unnumbered)"
// +kubebuilder:validation:XValidation:rule=`!has(self.peerAddress) || !isIP(self.peerAddress) || has(self.interface) == (ip(self.peerAddress).family() == 6 && ip(self.peerAddress).isLinkLocalUnicast())`,message="interface goes with a peerAddress exactly when that is an IPv6 link-local one: add or remove it"
// +kubebuilder:validation:XValidation:rule=`has(self.myASN) != has(self.myASNFrom)`,message="set either myASN or myASNFrom"
// +kubebuilder:validation:XValidation:rule=`has(self.peerASN) != has(self.dynamicASN)`,message="set either peerASN or dynamicASN"
// +kubebuilder:validation:XValidation:rule=`!has(self.localASN) || !has(self.myASN) || self.localASN != self.myASN`,message="localASN is the same as myASN: remove it"
// +kubebuilder:validation:XValidation:rule=`!has(self.ttlSecurity) || !has(self.ebgpMultiHop) || !self.ebgpMultiHop`,message="ttlSecurity and ebgpMultiHop are mutually exclusive: for a distant peer use ttlSecurity alone with a lower minimumTtl"
// +kubebuilder:validation:XValidation:rule=`!has(self.interface) || !has(self.ebgpMultiHop) || !self.ebgpMultiHop`,message="a peer on an interface is one hop away: remove ebgpMultiHop"
// +kubebuilder:validation:XValidation:rule=`!has(self.sourceAddress) || !has(self.sourceInterface)`,message="set either sourceAddress or sourceInterface"
// +kubebuilder:validation:XValidation:rule=`!has(self.sourceAddress) || !has(self.peerAddress) || !isIP(self.sourceAddress) || !isIP(self.peerAddress) || ip(self.sourceAddress).family() == ip(self.peerAddress).family()`,message="sourceAddress and peerAddress must have the same IP family"
// +kubebuilder:validation:XValidation:rule=`!has(self.bfdStrictMode) || !self.bfdStrictMode || has(self.bfdProfile)`,message="bfdStrictMode needs a bfdProfile"
// +kubebuilder:validation:XValidation:rule=`!has(self.holdTime) || !has(self.keepaliveTime) || duration(self.keepaliveTime) + duration(self.keepaliveTime) + duration(self.keepaliveTime) <= duration(self.holdTime)`,message="keepaliveTime must be a third of holdTime or less: omit it for a third"
type BGPPeerSpec struct {
	// peerAddress is the address of the router. An IPv6 link-local address also requires interface.
	//
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule=`isIP(self)`,message="must be an IP address, without zone and not IPv4-mapped; the zone is the field interface"
	// +kubebuilder:validation:XValidation:rule=`!isIP(self) || ip(self).isGlobalUnicast() || ip(self).isLinkLocalUnicast() || ip(self).isLoopback()`,message="must be the address of one router: this one is multicast, broadcast or unspecified"
	// +optional
	PeerAddress string `json:"peerAddress,omitempty"`

	// peerAddressFrom finds the address of the peer for each node, so that one BGPPeer can serve many racks.
	//
	// +optional
	PeerAddressFrom *PeerAddressSource `json:"peerAddressFrom,omitempty"`

	// interface is the node's interface to the router. Without an address, the peer is unnumbered: the speaker finds it
	// by its IPv6 router advertisements.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=15
	// +kubebuilder:validation:XValidation:rule=`self.matches(r'^[^/\s]+$')`,message="must be the name of an interface, without spaces and slashes"
	// +optional
	Interface string `json:"interface,omitempty"`

	// peerPort is the TCP port of the router.
	//
	// +kubebuilder:default=179
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=65535
	// +optional
	PeerPort *int32 `json:"peerPort,omitempty"`

	// peerASN is the AS number of the router. The session is internal if it equals myASN.
	//
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967294
	// +optional
	PeerASN *int64 `json:"peerASN,omitempty"`

	// dynamicASN accepts any AS number of the router: the own one for internal, any other for external.
	//
	// +optional
	DynamicASN DynamicASN `json:"dynamicASN,omitempty"`

	// myASN is the AS number of the nodes.
	//
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967294
	// +optional
	MyASN *int64 `json:"myASN,omitempty"`

	// myASNFrom reads the AS number of each node from its Node.
	//
	// +optional
	MyASNFrom *NodeValueSource `json:"myASNFrom,omitempty"`

	// localASN is the AS number that this peer sees instead of myASN, also in the AS path of routes.
	//
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=4294967294
	// +optional
	LocalASN *int64 `json:"localASN,omitempty"`

	// sourceAddress is the node's address for the session. If omitted, the kernel selects it.
	//
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=64
	// +kubebuilder:validation:XValidation:rule=`isIP(self) && (ip(self).isGlobalUnicast() || ip(self).isLinkLocalUnicast() || ip(self).isLoopback())`,message="must be an IP address of the node, without zone and not IPv4-mapped"
	// +optional
	SourceAddress string `json:"sourceAddress,omitempty"`

	// sourceInterface is the node's interface whose address is used for the session.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=15
	// +kubebuilder:validation:XValidation:rule=`self.matches(r'^[^/\s]+$')`,message="must be the name of an interface, without spaces and slashes"
	// +optional
	SourceInterface string `json:"sourceInterface,omitempty"`

	// routerID is the BGP identifier of the node, in the form of an IPv4 address. If omitted, each node derives its
	// own. Set it only if nodeSelectors select a single node.
	//
	// +kubebuilder:validation:MinLength=7
	// +kubebuilder:validation:MaxLength=15
	// +kubebuilder:validation:XValidation:rule=`isIP(self) && ip(self).family() == 4 && !ip(self).isUnspecified()`,message="must be an IPv4 address other than 0.0.0.0"
	// +optional
	RouterID string `json:"routerID,omitempty"`

	// holdTime is how long the session stays up without a message from the router, in whole seconds: 3s to 65535s, or
	// 0s for no limit. The lower value of the two sides is used.
	//
	// +kubebuilder:default="90s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$`
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule=`duration(self).getMilliseconds() % 1000 == 0`,message="must be whole seconds"
	// +kubebuilder:validation:XValidation:rule=`duration(self) == duration('0s') || duration(self) >= duration('3s') && duration(self) <= duration('65535s')`,message="holdTime is 0s, or from 3s to 65535s"
	// +optional
	HoldTime *metav1.Duration `json:"holdTime,omitempty"`

	// keepaliveTime is the interval between keepalive messages, in whole seconds, at most a third of holdTime. If
	// omitted, it is a third of holdTime.
	//
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$`
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule=`duration(self).getMilliseconds() % 1000 == 0`,message="must be whole seconds"
	// +kubebuilder:validation:XValidation:rule=`duration(self) >= duration('1s')`,message="keepaliveTime is 1s at least"
	// +optional
	KeepaliveTime *metav1.Duration `json:"keepaliveTime,omitempty"`

	// connectTime is the interval between connection attempts, in whole seconds from 1s to 65535s.
	//
	// +kubebuilder:default="10s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$`
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule=`duration(self).getMilliseconds() % 1000 == 0`,message="must be whole seconds"
	// +kubebuilder:validation:XValidation:rule=`duration(self) >= duration('1s') && duration(self) <= duration('65535s')`,message="connectTime is from 1s to 65535s"
	// +optional
	ConnectTime *metav1.Duration `json:"connectTime,omitempty"`

	// passwordSecret refers to a Secret in Herald's namespace. Its key "password" authenticates the session (TCP MD5,
	// RFC 2385).
	//
	// +optional
	PasswordSecret *SecretReference `json:"passwordSecret,omitempty"`

	// ebgpMultiHop allows an external peer to be more than one hop away.
	//
	// +optional
	EBGPMultiHop bool `json:"ebgpMultiHop,omitempty"`

	// ttlSecurity accepts only packets from a limited number of hops away (GTSM, RFC 5082).
	//
	// +optional
	TTLSecurity *TTLSecurity `json:"ttlSecurity,omitempty"`

	// gracefulRestart lets the router keep the routes while a speaker restarts (RFC 4724). It is disabled by default,
	// because without BFD a router would keep the routes of a dead node for the same time.
	//
	// +optional
	GracefulRestart *GracefulRestart `json:"gracefulRestart,omitempty"`

	// nodeSelectors select the nodes that establish a session with the peer, by their labels. At least one selector
	// must match. If omitted, all nodes do.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	NodeSelectors []metav1.LabelSelector `json:"nodeSelectors,omitempty"`

	// bfdProfile is the name of the BFDProfile to use for the peer. If omitted, BFD is disabled.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	// +optional
	BFDProfile string `json:"bfdProfile,omitempty"`

	// bfdStrictMode delays the BGP session until BFD is up, also after BFD has detected a broken path. The router must
	// be able to start BFD without a BGP session.
	//
	// +optional
	BFDStrictMode bool `json:"bfdStrictMode,omitempty"`

	// families are the IP families of the routes that the peer receives. If omitted, it is the family of the peer's
	// address, or both for an unnumbered peer.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=2
	// +listType=atomic
	// +optional
	Families []IPFamily `json:"families,omitempty"`

	// passive waits for the router to open the connection.
	//
	// +optional
	Passive bool `json:"passive,omitempty"`

	// disabled closes the session and keeps it closed.
	//
	// +optional
	Disabled bool `json:"disabled,omitempty"`
}

// IPFamily is an IP family, written as in a Service.
//
// +kubebuilder:validation:Enum=IPv4;IPv6
type IPFamily string

// The values of IPFamily.
const (
	IPv4 IPFamily = "IPv4"
	IPv6 IPFamily = "IPv6"
)

// FamilyOf returns the IP family of an address.
func FamilyOf(a netip.Addr) IPFamily {
	if a.Is4() {
		return IPv4
	}
	return IPv6
}

// DynamicASN is the type of a peer whose AS number is not configured.
//
// +kubebuilder:validation:Enum=internal;external
type DynamicASN string

// The values of dynamicASN.
const (
	DynamicASNInternal DynamicASN = "internal"
	DynamicASNExternal DynamicASN = "external"
)

// PeerAddressSource says where each node finds the address of its peer.
//
// +kubebuilder:validation:XValidation:rule=`(has(self.nodeAnnotation) ? 1 : 0) + (has(self.nodeAddress) ? 1 : 0) + (has(self.defaultGateway) ? 1 : 0) == 1`,message="set one of nodeAnnotation, nodeAddress and defaultGateway"
type PeerAddressSource struct {
	// nodeAnnotation is the key of the Node's annotation that contains the value.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	// +kubebuilder:validation:XValidation:rule=`self.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$')`,message="must be the key of a label or annotation, such as example.com/rack-router"
	// +optional
	NodeAnnotation string `json:"nodeAnnotation,omitempty"`

	// nodeAddress selects a routing daemon on the node itself, at the Node's first InternalIP of this family. The
	// session comes from 127.0.0.1 or ::1, unless sourceAddress or sourceInterface is set.
	//
	// +optional
	NodeAddress IPFamily `json:"nodeAddress,omitempty"`

	// defaultGateway selects the gateway of the node's default route of this family. With sourceInterface, only
	// routes through that interface count.
	//
	// +optional
	DefaultGateway IPFamily `json:"defaultGateway,omitempty"`
}

// NodeAnnotationSource is another name of PeerAddressSource, which programs that import this package may use.
//
// +kubebuilder:object:generate=false
type NodeAnnotationSource = PeerAddressSource

// NodeValueSource reads a value from each Node.
//
// +kubebuilder:validation:XValidation:rule=`has(self.nodeAnnotation) != has(self.nodeLabel)`,message="set either nodeAnnotation or nodeLabel"
type NodeValueSource struct {
	// nodeAnnotation is the key of the Node's annotation that contains the value.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	// +kubebuilder:validation:XValidation:rule=`self.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$')`,message="must be the key of a label or annotation, such as example.com/rack-router"
	// +optional
	NodeAnnotation string `json:"nodeAnnotation,omitempty"`

	// nodeLabel is the key of the Node's label that contains the value.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=317
	// +kubebuilder:validation:XValidation:rule=`self.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$')`,message="must be the key of a label or annotation, such as example.com/rack-router"
	// +optional
	NodeLabel string `json:"nodeLabel,omitempty"`
}

// SecretReference refers to a Secret in Herald's namespace.
type SecretReference struct {
	// name of the Secret.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=253
	Name string `json:"name"`
}

// TTLSecurity limits how many hops away a peer can be.
type TTLSecurity struct {
	// minimumTtl is the lowest accepted TTL: 255 for a peer on the same link, and one less for each router in between.
	//
	// +kubebuilder:default=255
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=255
	// +optional
	MinimumTTL *int32 `json:"minimumTtl,omitempty"`
}

// GracefulRestart controls how long a router keeps the routes of a restarting speaker.
//
// +kubebuilder:validation:XValidation:rule=`!has(self.longLivedStaleTime) || !has(self.enabled) || self.enabled`,message="longLivedStaleTime needs graceful restart to be enabled"
type GracefulRestart struct {
	// enabled offers graceful restart to the router.
	//
	// +kubebuilder:default=true
	// +optional
	Enabled *bool `json:"enabled,omitempty"`

	// restartTime is how long the router waits for the session to be re-established, in whole seconds from 1s to 4095s.
	//
	// +kubebuilder:default="120s"
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$`
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule=`duration(self).getMilliseconds() % 1000 == 0`,message="must be whole seconds"
	// +kubebuilder:validation:XValidation:rule=`duration(self) >= duration('1s') && duration(self) <= duration('4095s')`,message="restartTime is from 1s to 4095s"
	// +optional
	RestartTime *metav1.Duration `json:"restartTime,omitempty"`

	// longLivedStaleTime is how much longer the router can use the routes if it has no better ones (RFC 9494), in whole
	// seconds from 1s to 16777215s. If omitted, it does not use them.
	//
	// +kubebuilder:validation:Type=string
	// +kubebuilder:validation:Pattern=`^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$`
	// +kubebuilder:validation:MinLength=2
	// +kubebuilder:validation:MaxLength=20
	// +kubebuilder:validation:XValidation:rule=`duration(self).getMilliseconds() % 1000 == 0`,message="must be whole seconds"
	// +kubebuilder:validation:XValidation:rule=`duration(self) >= duration('1s') && duration(self) <= duration('16777215s')`,message="longLivedStaleTime is from 1s to 16777215s"
	// +optional
	LongLivedStaleTime *metav1.Duration `json:"longLivedStaleTime,omitempty"`
}

// BGPPeerList is a list of peers.
//
// +kubebuilder:object:root=true
type BGPPeerList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []BGPPeer `json:"items"`
}
