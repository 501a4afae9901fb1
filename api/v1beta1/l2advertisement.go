package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// L2Advertisement selects the pools whose addresses are announced with ARP and NDP, and the nodes and interfaces that
// announce them.
//
// +kubebuilder:object:root=true
// +kubebuilder:subresource:status
// +kubebuilder:resource:scope=Cluster,shortName=l2adv
// +kubebuilder:printcolumn:name="Pools",type=string,JSONPath=`.spec.ipAddressPools`
// +kubebuilder:printcolumn:name="Interfaces",type=string,JSONPath=`.spec.interfaces`
// +kubebuilder:printcolumn:name="Accepted",type=string,JSONPath=`.status.conditions[?(@.type=="Accepted")].status`
// +kubebuilder:printcolumn:name="Refs",type=string,JSONPath=`.status.conditions[?(@.type=="ResolvedRefs")].status`
// +kubebuilder:printcolumn:name="Age",type=date,JSONPath=`.metadata.creationTimestamp`
type L2Advertisement struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Spec   L2AdvertisementSpec `json:"spec,omitempty"`
	Status ConfigurationStatus `json:"status,omitempty"`
}

// L2AdvertisementSpec is the desired state of an advertisement. An empty spec announces all pools from all nodes, on
// each interface whose subnet contains the address.
type L2AdvertisementSpec struct {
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

	// nodeSelectors select the nodes that can announce the addresses, by their labels. At least one selector must
	// match. If omitted, all nodes can announce them.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	NodeSelectors []metav1.LabelSelector `json:"nodeSelectors,omitempty"`

	// preferredNodeSelectors give weights to nodes. Of the nodes that can announce an address, the one with the highest
	// sum of matching weights is preferred.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	PreferredNodeSelectors []PreferredNodeSelector `json:"preferredNodeSelectors,omitempty"`

	// interfaces lists the interfaces on which to announce the addresses, even if their subnets do not contain them. An
	// entry is a name or a shell pattern: eth*, eth?, bond[0-3], eth[!0]. If omitted, each interface whose subnet
	// contains the address is used.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=256
	// +kubebuilder:validation:items:MinLength=1
	// +kubebuilder:validation:items:MaxLength=63
	// +kubebuilder:validation:items:XValidation:rule=`self.matches(r'^([^][\\/\s]|\[\^?([^][\\/\s^-](-[^][\\/\s^-])?)+\])+$')`,message="must be the name of an interface or a pattern such as eth*, eth? or bond[0-3], without spaces, slashes and backslashes"
	// +listType=atomic
	// +optional
	Interfaces []string `json:"interfaces,omitempty"`

	// serviceSelectors select Services by their labels. At least one selector must match. If omitted, the addresses of
	// all Services are announced.
	//
	// +kubebuilder:validation:MinItems=1
	// +kubebuilder:validation:MaxItems=64
	// +listType=atomic
	// +optional
	ServiceSelectors []metav1.LabelSelector `json:"serviceSelectors,omitempty"`

	// rebalance controls when an address moves from a working owner to a preferred node. Never: the preference only
	// chooses new owners. OnPreference: the address moves as soon as preferredNodeSelectors prefer another node. Without
	// steering, that breaks its connections.
	//
	// +kubebuilder:default=Never
	// +optional
	Rebalance Rebalance `json:"rebalance,omitempty"`

	// distribution controls which nodes serve the connections to the addresses. EntryNode: the owner of an address serves
	// all of them. AllNodes: each node serves a share, or with followPods each one that has endpoints. This requires
	// the steering container of the speakers.
	//
	// +kubebuilder:default=EntryNode
	// +optional
	Distribution Distribution `json:"distribution,omitempty"`

	// followPods prefers the nodes with ready endpoints of a Service with externalTrafficPolicy Cluster: as the owner,
	// and for TCP and UDP with distribution AllNodes. Its connections then depend on fewer nodes. preferredNodeSelectors come first.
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
}

// Distribution controls which nodes serve the connections to an address.
//
// +kubebuilder:validation:Enum=EntryNode;AllNodes
type Distribution string

// The values of distribution.
const (
	DistributionEntryNode Distribution = "EntryNode"
	DistributionAllNodes  Distribution = "AllNodes"
)

// ReturnPath controls on which path replies leave.
//
// +kubebuilder:validation:Enum=Symmetric;Routed
type ReturnPath string

// The values of returnPath.
const (
	ReturnPathSymmetric ReturnPath = "Symmetric"
	ReturnPathRouted    ReturnPath = "Routed"
)

// Rebalance controls when an address leaves an owner that could keep it.
//
// +kubebuilder:validation:Enum=Never;OnPreference
type Rebalance string

// The values of rebalance.
const (
	RebalanceNever        Rebalance = "Never"
	RebalanceOnPreference Rebalance = "OnPreference"
)

// PreferredNodeSelector gives a weight to the nodes that it matches.
type PreferredNodeSelector struct {
	// weight of a node that matches preference.
	//
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=100
	Weight int32 `json:"weight"`

	// preference selects nodes by their labels.
	Preference metav1.LabelSelector `json:"preference"`
}

// L2AdvertisementList is a list of advertisements.
//
// +kubebuilder:object:root=true
type L2AdvertisementList struct {
	metav1.TypeMeta `json:",inline"`
	metav1.ListMeta `json:"metadata,omitempty"`

	Items []L2Advertisement `json:"items"`
}
