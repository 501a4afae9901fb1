package v1beta1

// Features says what the steering container does on a node.
type Features struct {
	// steering: the node passes packets to the nodes that serve their connections.
	Steering Feature `json:"steering"`

	// egress: pods of the node connect to the outside with the addresses of their Services.
	Egress Feature `json:"egress"`

	// returnPath: replies take the path of their requests.
	ReturnPath Feature `json:"returnPath"`

	// udpSessions: steering keeps UDP sessions on their nodes, as it does TCP connections. That takes effect when all nodes
	// with active steering report it. Speakers of earlier versions omit it.
	//
	// +optional
	UDPSessions bool `json:"udpSessions,omitempty"`

	// outdated: the container does not answer, and its rules expire soon or lack a change. The node gets no
	// further addresses, and gives up those with distribution AllNodes.
	//
	// +optional
	Outdated bool `json:"outdated,omitempty"`

	// dividedMemory is the container's memory in bytes, while a namespace exceeds its share of it. Which addresses are
	// affected follows from that, and from the Services and their endpoints.
	//
	// +optional
	DividedMemory int64 `json:"dividedMemory,omitempty"`
}

// Feature is the state of one feature on a node.
type Feature struct {
	// state is "Active"; "Unused" if the node has no need for the feature; "Starting" until the container has seen it
	// work; "Off" if it is not installed; or "Unavailable". Unless it is "Active", the node works as it does without
	// the feature.
	State FeatureState `json:"state"`

	// reason why the feature is off or unavailable: "NoContainer", "Disabled", "ContainerNotAnswering", "NoKubeProxy",
	// "KernelOptionMissing", "KernelSkipsWrites", "LoopbackBlocked", "SourceFiltered", "PacketsRewritten",
	// "AddressNotUsable" (only for egress), or "PacketFilterNotChanged" for all other errors. Active steering has the
	// reason "PeerNotAnswering" while it cannot pass packets to some nodes, and "PacketsRewritten" while the network
	// changes the packets of some clients.
	//
	// +kubebuilder:validation:MaxLength=64
	// +optional
	Reason string `json:"reason,omitempty"`

	// message explains the reason.
	//
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Message string `json:"message,omitempty"`
}

// FeatureState is whether a feature works on a node.
type FeatureState string

// The states of a Feature.
const (
	FeatureActive      FeatureState = "Active"
	FeatureUnused      FeatureState = "Unused"
	FeatureStarting    FeatureState = "Starting"
	FeatureOff         FeatureState = "Off"
	FeatureUnavailable FeatureState = "Unavailable"
)

// The reasons of a Feature, and of the conditions SpeakerNotSteering and SpeakerReturnPathLost.
const (
	ReasonNoContainer            = "NoContainer"            // the speaker's pod has no steering container
	ReasonDisabled               = "Disabled"               // the container runs with --steer-connections=false or --return-path=false
	ReasonContainerNotAnswering  = "ContainerNotAnswering"  // it hangs or is gone
	ReasonNoKubeProxy            = "NoKubeProxy"            // packets do not pass the packet filter, as with eBPF
	ReasonKernelOptionMissing    = "KernelOptionMissing"    // a module is not loaded, or the kernel lacks an option
	ReasonKernelSkipsWrites      = "KernelSkipsWrites"      // it accepts the rules, but does not change packets as they say
	ReasonLoopbackBlocked        = "LoopbackBlocked"        // a firewall drops packets on the loopback interface
	ReasonSourceFiltered         = "SourceFiltered"         // the network drops packets with the source address of a client
	ReasonPacketsRewritten       = "PacketsRewritten"       // the network changes the ports of packets between nodes
	ReasonPeerNotAnswering       = "PeerNotAnswering"       // steering is active, but test packets to some nodes are lost
	ReasonShareExceeded          = "ShareExceeded"          // the addresses of a namespace exceed its share of the container's memory
	ReasonAddressNotUsable       = "AddressNotUsable"       // no pod of the node can use the address of its Service
	ReasonPacketFilterNotChanged = "PacketFilterNotChanged" // any other error
)
