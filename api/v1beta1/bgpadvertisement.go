package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// BGPAdvertisement selects the pools whose addresses are announced with BGP, the nodes and peers involved, and the
// attributes of the routes.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=bgpadv
// +kubebuilder:printcolumn:name="Pools",type=string,JSONPath=`.spec.ipAddressPools`
// +kubebuilder:printcolumn:name="Peers",type=string,JSONPath=`.spec.peers`
// +kubebuilder:printcolumn:name="Communities",type=string,JSONPath=`.spec.communities`,priority=1
// +kubebuilder:printcolumn:name="Accepted",type=string,JSONPath=`.status.conditions[?(@.type=="Accepted")].status`
// +kubebuilder:printcolumn:name="Refs",type=string,JSONPath=`.status.conditions[?(@.type=="ResolvedRefs")].status`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type BGPAdvertisement struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   BGPAdvertisementSpec `json:"spec,omitempty"`
	Status ConfigurationStatus  `json:"status,omitempty"`
}

// BGPAdvertisementSpec is the desired state of an advertisement. An empty spec announces each address of all pools
// individually, from all nodes to all peers.
type BGPAdvertisementSpec struct {
	// ipAddressPools lists the pools to announce, in addition to those that ipAddressPoolSelectors match. If neither is
	// set, all pools are announced.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	// +optional
	IPAddressPools []string `json:"ipAddressPools,omitempty"`

	// ipAddressPoolSelectors select pools by their labels. At least one selector must match.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	IPAddressPoolSelectors []metav1.LabelSelector `json:"ipAddressPoolSelectors,omitempty"`

	// nodeSelectors select the nodes that announce the addresses, by their labels. At least one selector must match. If
	// omitted, all nodes announce them.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	NodeSelectors []metav1.LabelSelector `json:"nodeSelectors,omitempty"`

	// serviceSelectors select Services by their labels. At least one selector must match. If omitted, the addresses of
	// all Services are announced.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	ServiceSelectors []metav1.LabelSelector `json:"serviceSelectors,omitempty"`

	// peers lists the BGPPeers that receive the routes. If omitted, all peers receive them.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=1024
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=253
	// +listType=atomic
	// +optional
	Peers []string `json:"peers,omitempty"`

	// distribution controls which nodes serve the connections to the addresses. EntryNode: the node that the router chooses
	// serves them. AllNodes: each node serves a share, whatever the router chooses, or with followPods each one that
	// has endpoints. This requires the steering container of the speakers.
	//
	// +kubebuilder:default=EntryNode
	// +optional
	Distribution Distribution `json:"distribution,omitempty"`

	// followPods prefers the nodes with ready endpoints of a Service with externalTrafficPolicy Cluster, for TCP and UDP with
	// distribution AllNodes. Its connections then depend on fewer nodes. It changes no route.
	//
	// +kubebuilder:default=true
	// +optional
	FollowPods *bool `json:"followPods,omitempty"`

	// returnPath controls on which path replies to requests from other networks leave. Symmetric: by the interface and the
	// router by which the request came. Routed: as the routes of the node say, for networks that are asymmetric on
	// purpose. Unless the return path of the speakers is turned on, all replies are routed.
	//
	// +kubebuilder:default=Symmetric
	// +optional
	ReturnPath ReturnPath `json:"returnPath,omitempty"`

	// aggregationLength is the length of the IPv4 prefixes that are announced instead of individual addresses. An
	// address is still announced individually if the pool does not contain its whole prefix.
	//
	// +kubebuilder:default=32
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=32
	// +optional
	AggregationLength *int32 `json:"aggregationLength,omitempty"`

	// aggregationLengthV6 is the length of the IPv6 prefixes that are announced instead of individual addresses.
	//
	// +kubebuilder:default=128
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=128
	// +optional
	AggregationLengthV6 *int32 `json:"aggregationLengthV6,omitempty"`

	// localPref is the LOCAL_PREF attribute. Only internal peers receive it.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	// +optional
	LocalPref *int64 `json:"localPref,omitempty"`

	// med is the MULTI_EXIT_DISC attribute. Of several routes into the cluster, a peer prefers the one with the lowest
	// value.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=4294967295
	// +optional
	MED *int64 `json:"med,omitempty"`

	// asPathPrepend is the number of additional times that the own AS number is added to the AS path. It makes routers
	// prefer other routes.
	//
	// +kubebuilder:validation:Minimum=0
	// +kubebuilder:validation:Maximum=32
	// +optional
	ASPathPrepend int32 `json:"asPathPrepend,omitempty"`

	// communities to attach to each route: a standard community (64512:100), a large community (large:64512:1:2), a
	// route target or route origin (rt:64512:100, soo:192.0.2.1:100), a link bandwidth in bytes per second
	// (lb:64512:125000000), a well-known name (no-export, no-advertise, no-export-subconfed, no-peer,
	// graceful-shutdown, accept-own, blackhole, llgr-stale, no-llgr) or a name that a Community defines.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=64
	// +kubebuilder:validation:items:XValidation:rule=`self.matches('^([0-9]{1,5}:[0-9]{1,5}|large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}|(rt|soo):([0-9]{1,10}|[0-9]{1,3}([.][0-9]{1,3}){3}):[0-9]{1,10}|lb:[0-9]{1,5}:[0-9]{1,10}|[A-Za-z][A-Za-z0-9._-]*)$')`,message="must be a community such as 64512:100, a large one as large:64512:1:2, an extended one as rt:64512:100, soo:64512:100 or lb:64512:125000000, or the name of one"
	// +kubebuilder:validation:items:XValidation:rule=`!self.matches('^[0-9]{1,5}:[0-9]{1,5}$') || self.split(':').all(n, int(n) <= 65535)`,message="each half of a community is 65535 at most: use larger ones as large:64512:1:2"
	// +kubebuilder:validation:items:XValidation:rule=`!self.matches('^large(:[0-9]{1,10}){3}$') || self.substring(6).split(':').all(n, int(n) <= 4294967295)`,message="each part of a large community is 4294967295 at most"
	// +kubebuilder:validation:items:XValidation:rule=`!self.matches('^(rt|soo):[0-9]{1,10}:[0-9]{1,10}$') || (int(self.split(':')[1]) <= 4294967295 && int(self.split(':')[2]) <= (int(self.split(':')[1]) <= 65535 ? 4294967295 : 65535))`,message="the number of an extended community is 65535 at most, and 4294967295 after an AS number up to 65535"
	// +kubebuilder:validation:items:XValidation:rule=`!self.matches('^(rt|soo):[0-9]{1,3}[.]') || (isIP(self.split(':')[1]) && int(self.split(':')[2]) <= 65535)`,message="the space of an extended community is an AS number or an IPv4 address, and the number after an address is 65535 at most"
	// +kubebuilder:validation:items:XValidation:rule=`!self.matches('^lb:[0-9]{1,5}:[0-9]{1,10}$') || (int(self.split(':')[1]) <= 65535 && int(self.split(':')[2]) >= 1 && int(self.split(':')[2]) <= 4294967295)`,message="a link bandwidth has an AS number, 65535 at most, and bytes a second, 1 to 4294967295"
	// +listType=atomic
	// +optional
	Communities []string `json:"communities,omitempty"`
}

// BGPAdvertisementList is a list of advertisements.
//
// +kubebuilder:object:root=true
type BGPAdvertisementList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []BGPAdvertisement `json:"items"`
}
