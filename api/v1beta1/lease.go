package v1beta1

import metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

// PoolDHCP is how a pool gets its addresses from a DHCP server.
type PoolDHCP struct {
	// maxLeases is the maximum number of addresses that the pool takes from the server, which other hosts need too.
	//
	// +kubebuilder:default=20
	// +kubebuilder:validation:Minimum=1
	// +kubebuilder:validation:Maximum=250
	// +optional
	MaxLeases *int32 `json:"maxLeases,omitempty"`

	// hostname is the host name of each lease, which many routers add to their DNS. {name} and {namespace} stand for
	// those of the Service. With {name} alone, a Service can take the name of another host on the network.
	//
	// +kubebuilder:default="{name}-{namespace}"
	// +kubebuilder:validation:MaxLength=63
	// +kubebuilder:validation:Pattern=`^([a-z0-9]|\{name\}|\{namespace\})(-*([a-z0-9]|\{name\}|\{namespace\}))*$`
	// +optional
	Hostname string `json:"hostname,omitempty"`

	// clusterName is what the MAC addresses of new leases are derived from, together with the Service. Set it so that
	// a cluster that is built again has the same ones. Clusters on one network need different names. If omitted, it is
	// the UID of the namespace kube-system.
	//
	// +kubebuilder:validation:MinLength=1
	// +kubebuilder:validation:MaxLength=63
	// +optional
	ClusterName string `json:"clusterName,omitempty"`
}

// MaxLeases is the limit of PoolDHCP.MaxLeases.
const MaxLeases = 250

// PoolLease is a lease that the speakers are to get, keep or release.
type PoolLease struct {
	// mac is the MAC address by which the server knows the lease. No interface has it.
	//
	// +kubebuilder:validation:MaxLength=17
	MAC string `json:"mac"`

	// hostname that the server is given.
	//
	// +kubebuilder:validation:MaxLength=63
	// +optional
	Hostname string `json:"hostname,omitempty"`

	// address that the server has granted. Omitted until it has.
	//
	// +kubebuilder:validation:MaxLength=15
	// +optional
	Address string `json:"address,omitempty"`

	// interface is one interface that has or had the subnet of the address, as NODE/NAME. If it gets another subnet,
	// the lease follows.
	//
	// +kubebuilder:validation:MaxLength=512
	// +optional
	Interface string `json:"interface,omitempty"`

	// moveTo is a subnet in which speakers ask for another address, because the lease has lost its own. 0.0.0.0/0 stands
	// for the network of new leases.
	//
	// +kubebuilder:validation:MaxLength=18
	// +optional
	MoveTo string `json:"moveTo,omitempty"`

	// assist lets other nodes renew the lease too, because the owner of the address fails to.
	//
	// +optional
	Assist bool `json:"assist,omitempty"`

	// declined is an address that the server offers although it cannot be used. Speakers decline no other one.
	//
	// +kubebuilder:validation:MaxLength=15
	// +optional
	Declined string `json:"declined,omitempty"`

	// expires is when the lease ends. It is present only while the lease cannot be renewed, and if it is known.
	//
	// +optional
	Expires *metav1.Time `json:"expires,omitempty"`

	// unusedSince is when the last Service left the address. The lease is kept for ten minutes, in case the Service is
	// created again.
	//
	// +optional
	UnusedSince *metav1.Time `json:"unusedSince,omitempty"`

	// releasedAt is when the speakers were asked to release the lease. It is removed when one has done so.
	//
	// +optional
	ReleasedAt *metav1.Time `json:"releasedAt,omitempty"`
}

// DeclinedAddress is an address that a DHCP server may block, because speakers have declined it.
type DeclinedAddress struct {
	// address that the server has offered.
	//
	// +kubebuilder:validation:MaxLength=15
	Address string `json:"address"`

	// time at which it was last declined, to within an hour.
	Time metav1.Time `json:"time"`
}

// LeaseReport is the result of a speaker's last exchange with the DHCP server about one lease.
type LeaseReport struct {
	// mac identifies the lease in the status of its pool.
	//
	// +kubebuilder:validation:MaxLength=17
	MAC string `json:"mac"`

	// requested is the address that the pool's status had for the lease. Omitted if it had none.
	//
	// +kubebuilder:validation:MaxLength=15
	// +optional
	Requested string `json:"requested,omitempty"`

	// assists means that the speaker renews the lease in place of the owner.
	//
	// +optional
	Assists bool `json:"assists,omitempty"`

	// state is "Bound" if the server has granted an address, and "Released" if it has been given back. Otherwise, it is
	// the reason: "NoServer", "NoOffer", "RequestsDropped", "OfferDeclined", "RequestRefused", "CannotSend", "NoNetwork"
	// or "SubnetLost". Later versions may add states.
	//
	// +kubebuilder:validation:MaxLength=64
	State LeaseState `json:"state"`

	// address that the server has granted if the state is Bound, or offered if it is OfferDeclined.
	//
	// +kubebuilder:validation:MaxLength=15
	// +optional
	Address string `json:"address,omitempty"`

	// server is the address of the server, if the state is Bound.
	//
	// +kubebuilder:validation:MaxLength=15
	// +optional
	Server string `json:"server,omitempty"`

	// domain is the DNS domain that the server names, if the state is Bound.
	//
	// +kubebuilder:validation:MaxLength=253
	// +optional
	Domain string `json:"domain,omitempty"`

	// expires is when the lease ends, if the state is not Bound and this speaker has renewed the lease before.
	//
	// +optional
	Expires *metav1.Time `json:"expires,omitempty"`

	// message describes the state, if it is not Bound.
	//
	// +kubebuilder:validation:MaxLength=1024
	// +optional
	Message string `json:"message,omitempty"`
}

// MaxLeaseReports is the maximum length of SpeakerStatus.Leases.
const MaxLeaseReports = 1000

// LeaseState is the result of an exchange with a DHCP server.
type LeaseState string

// The values of LeaseState.
const (
	LeaseBound           LeaseState = "Bound"           // the server has granted or renewed the lease
	LeaseNoServer        LeaseState = "NoServer"        // no server answers the node
	LeaseNoOffer         LeaseState = "NoOffer"         // a server answers, but offers no address
	LeaseRequestsDropped LeaseState = "RequestsDropped" // a server answers the node, but not the lease's MAC address
	LeaseOfferDeclined   LeaseState = "OfferDeclined"   // the server offers only addresses that cannot be used
	LeaseRequestRefused  LeaseState = "RequestRefused"  // the server offers an address, but does not grant it
	LeaseCannotSend      LeaseState = "CannotSend"      // the node cannot use its interface
	LeaseNoNetwork       LeaseState = "NoNetwork"       // the node has no interface on which to ask for a new lease
	LeaseSubnetLost      LeaseState = "SubnetLost"      // the address is on no network of the pool
	LeaseReleased        LeaseState = "Released"        // the server no longer has the lease
)
