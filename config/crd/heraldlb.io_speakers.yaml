---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: speakers.heraldlb.io
spec:
  group: heraldlb.io
  names:
    kind: Speaker
    listKind: SpeakerList
    plural: speakers
    singular: speaker
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.gossip.majority
      name: Majority
      type: boolean
    - jsonPath: .status.draining
      name: Draining
      type: boolean
    - jsonPath: .status.conditions[?(@.type=="ServicePathHealthy")].status
      name: Service path
      type: string
    - jsonPath: .status.features.steering.state
      name: Steering
      priority: 1
      type: string
    - jsonPath: .status.sessions[*].state
      name: BGP
      type: string
    - jsonPath: .status.version
      name: Version
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          Speaker is the state of the speaker of one node. It has the node's name and is deleted with the Node. Only the
          speaker writes it, when something changes.
        properties:
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          metadata:
            type: object
          status:
            description: SpeakerStatus is the state that a speaker reports.
            properties:
              conditions:
                description: |-
                  conditions of the speaker. "Ready" reports whether it can announce addresses, and if not, why.
                  "ServicePathHealthy" reports whether the node's service proxy is healthy. The other conditions are present only
                  while the node has the problem that their message describes. "heraldctl doctor" prints what to do.
                items:
                  description: Condition contains details for one aspect of the current
                    state of this API Resource.
                  properties:
                    lastTransitionTime:
                      description: |-
                        lastTransitionTime is the last time the condition transitioned from one status to another.
                        This should be when the underlying condition changed.  If that is not known, then using the time when the API field changed is acceptable.
                      format: date-time
                      type: string
                    message:
                      description: |-
                        message is a human readable message indicating details about the transition.
                        This may be an empty string.
                      maxLength: 32768
                      type: string
                    observedGeneration:
                      description: |-
                        observedGeneration represents the .metadata.generation that the condition was set based upon.
                        For instance, if .metadata.generation is currently 12, but the .status.conditions[x].observedGeneration is 9, the condition is out of date
                        with respect to the current state of the instance.
                      format: int64
                      minimum: 0
                      type: integer
                    reason:
                      description: |-
                        reason contains a programmatic identifier indicating the reason for the condition's last transition.
                        Producers of specific condition types may define expected values and meanings for this field,
                        and whether the values are considered a guaranteed API.
                        The value should be a CamelCase string.
                        This field may not be empty.
                      maxLength: 1024
                      minLength: 1
                      pattern: ^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$
                      type: string
                    status:
                      description: status of the condition, one of True, False, Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: type of condition in CamelCase or in foo.example.com/CamelCase.
                      maxLength: 316
                      pattern: ^([a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*/)?(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])$
                      type: string
                  required:
                  - lastTransitionTime
                  - message
                  - reason
                  - status
                  - type
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              conflicts:
                description: conflicts lists addresses of this speaker that a host
                  outside the cluster also uses, at most 100.
                items:
                  description: AddressConflict is an address that a host outside the
                    cluster also uses.
                  properties:
                    address:
                      description: address that is used twice.
                      type: string
                    held:
                      description: 'held: the other host used the address first. The
                        speaker does not announce it until that host is gone.'
                      type: boolean
                    interface:
                      description: interface on which the other host was seen.
                      type: string
                    mac:
                      description: mac is the hardware address of the other host.
                      type: string
                  required:
                  - address
                  - interface
                  - mac
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
              connections:
                description: |-
                  connections is the number of open TCP connections to Service addresses that the node still serves while it
                  is draining or cordoned. At 0, the node can be stopped without breaking one. Reported only with steering, because
                  otherwise connections break when addresses move.
                format: int32
                type: integer
              draining:
                description: 'draining: the node is being drained. It receives addresses
                  only if no other node can announce them.'
                type: boolean
              egress:
                description: |-
                  egress lists the Services whose pods on this node are to use the Services' addresses for connections out of the
                  cluster, at most 250.
                items:
                  description: EgressStatus is how the pods of a Service on one node
                    connect to the outside.
                  properties:
                    name:
                      description: name of the Service.
                      type: string
                    namespace:
                      description: namespace of the Service.
                      type: string
                    pods:
                      description: pods is the number of pod addresses on this node
                        that use an address of the Service.
                      format: int32
                      type: integer
                    problem:
                      description: problem is why some or all pods do not use an address
                        of the Service. Omitted if they do.
                      maxLength: 1024
                      type: string
                  required:
                  - name
                  - namespace
                  type: object
                maxItems: 250
                type: array
                x-kubernetes-list-type: atomic
              externalIPs:
                description: externalIPs lists the Node's addresses of this type,
                  at most 64.
                items:
                  description: ExternalIP is an address of this type in the status
                    of a Node.
                  properties:
                    address:
                      description: address of the Node.
                      type: string
                    onInterface:
                      description: 'onInterface: an interface of the node has the
                        address. Otherwise a router probably translates it (NAT).'
                      type: boolean
                  required:
                  - address
                  - onInterface
                  type: object
                maxItems: 64
                type: array
                x-kubernetes-list-type: atomic
              features:
                description: features says what the steering container does on the
                  node. Speakers of earlier versions omit it.
                properties:
                  dividedMemory:
                    description: |-
                      dividedMemory is the container's memory in bytes, while a namespace exceeds its share of it. Which addresses are
                      affected follows from that, and from the Services and their endpoints.
                    format: int64
                    type: integer
                  egress:
                    description: 'egress: pods of the node connect to the outside
                      with the addresses of their Services.'
                    properties:
                      message:
                        description: message explains the reason.
                        maxLength: 1024
                        type: string
                      reason:
                        description: |-
                          reason why the feature is off or unavailable: "NoContainer", "Disabled", "ContainerNotAnswering", "NoKubeProxy",
                          "KernelOptionMissing", "KernelSkipsWrites", "LoopbackBlocked", "SourceFiltered", "PacketsRewritten",
                          "AddressNotUsable" (only for egress), or "PacketFilterNotChanged" for all other errors. Active steering has the
                          reason "PeerNotAnswering" while it cannot pass packets to some nodes, and "PacketsRewritten" while the network
                          changes the packets of some clients.
                        maxLength: 64
                        type: string
                      state:
                        description: |-
                          state is "Active"; "Unused" if the node has no need for the feature; "Starting" until the container has seen it
                          work; "Off" if it is not installed; or "Unavailable". Unless it is "Active", the node works as it does without
                          the feature.
                        type: string
                    required:
                    - state
                    type: object
                  outdated:
                    description: |-
                      outdated: the container does not answer, and its rules expire soon or lack a change. The node gets no
                      further addresses, and gives up those with distribution AllNodes.
                    type: boolean
                  returnPath:
                    description: 'returnPath: replies take the path of their requests.'
                    properties:
                      message:
                        description: message explains the reason.
                        maxLength: 1024
                        type: string
                      reason:
                        description: |-
                          reason why the feature is off or unavailable: "NoContainer", "Disabled", "ContainerNotAnswering", "NoKubeProxy",
                          "KernelOptionMissing", "KernelSkipsWrites", "LoopbackBlocked", "SourceFiltered", "PacketsRewritten",
                          "AddressNotUsable" (only for egress), or "PacketFilterNotChanged" for all other errors. Active steering has the
                          reason "PeerNotAnswering" while it cannot pass packets to some nodes, and "PacketsRewritten" while the network
                          changes the packets of some clients.
                        maxLength: 64
                        type: string
                      state:
                        description: |-
                          state is "Active"; "Unused" if the node has no need for the feature; "Starting" until the container has seen it
                          work; "Off" if it is not installed; or "Unavailable". Unless it is "Active", the node works as it does without
                          the feature.
                        type: string
                    required:
                    - state
                    type: object
                  steering:
                    description: 'steering: the node passes packets to the nodes that
                      serve their connections.'
                    properties:
                      message:
                        description: message explains the reason.
                        maxLength: 1024
                        type: string
                      reason:
                        description: |-
                          reason why the feature is off or unavailable: "NoContainer", "Disabled", "ContainerNotAnswering", "NoKubeProxy",
                          "KernelOptionMissing", "KernelSkipsWrites", "LoopbackBlocked", "SourceFiltered", "PacketsRewritten",
                          "AddressNotUsable" (only for egress), or "PacketFilterNotChanged" for all other errors. Active steering has the
                          reason "PeerNotAnswering" while it cannot pass packets to some nodes, and "PacketsRewritten" while the network
                          changes the packets of some clients.
                        maxLength: 64
                        type: string
                      state:
                        description: |-
                          state is "Active"; "Unused" if the node has no need for the feature; "Starting" until the container has seen it
                          work; "Off" if it is not installed; or "Unavailable". Unless it is "Active", the node works as it does without
                          the feature.
                        type: string
                    required:
                    - state
                    type: object
                  udpSessions:
                    description: |-
                      udpSessions: steering keeps UDP sessions on their nodes, as it does TCP connections. That takes effect when all nodes
                      with active steering report it. Speakers of earlier versions omit it.
                    type: boolean
                required:
                - egress
                - returnPath
                - steering
                type: object
              gossip:
                description: gossip is the speaker's view of the other speakers.
                properties:
                  away:
                    description: away lists the nodes whose speaker is restarting,
                      if this speaker reports them, at most 100.
                    items:
                      type: string
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                  majority:
                    description: 'majority: the speaker sees more than half of the
                      speakers that the cluster should have.'
                    type: boolean
                  members:
                    description: |-
                      members is the number of speakers that it sees, including itself and those that are away. Omitted if there are
                      more than four.
                    format: int32
                    type: integer
                  missing:
                    description: missing lists the nodes without a visible speaker,
                      if this speaker reports them, at most 100.
                    items:
                      type: string
                    maxItems: 100
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              impaired:
                description: |-
                  impaired lists the IP families for which the node gets no new connections while another node can serve them.
                  The conditions say why. Reported only with the steering container, because otherwise connections break when
                  addresses move.
                items:
                  description: IPFamily is an IP family, written as in a Service.
                  enum:
                  - IPv4
                  - IPv6
                  type: string
                type: array
                x-kubernetes-list-type: set
              interfaces:
                description: interfaces on which the speaker can announce addresses
                  with ARP and NDP.
                items:
                  description: SpeakerInterface is an interface on which a speaker
                    can announce addresses.
                  properties:
                    addresses:
                      description: addresses at which the node answers on the link,
                        at most one of each IP family. Speakers of earlier versions
                        omit them.
                      items:
                        type: string
                      maxItems: 2
                      type: array
                      x-kubernetes-list-type: atomic
                    arp:
                      description: 'arp: the interface can announce IPv4 addresses.'
                      type: boolean
                    deprecated:
                      description: |-
                        deprecated lists the IPv6 subnets that are not to be used for new connections, because their preferred lifetime is over,
                        or because no router advertises them any more.
                      items:
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                    mac:
                      description: mac is the hardware address of the interface.
                      type: string
                    name:
                      description: name of the interface.
                      type: string
                    ndp:
                      description: 'ndp: the interface can announce IPv6 addresses.'
                      type: boolean
                    silent:
                      description: 'silent: no neighbor answers on the link, so other
                        nodes announce its addresses.'
                      type: boolean
                    subnets:
                      description: subnets of the interface's link.
                      items:
                        type: string
                      maxItems: 256
                      type: array
                      x-kubernetes-list-type: atomic
                  required:
                  - name
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-map-keys:
                - name
                x-kubernetes-list-type: map
              ipvs:
                description: 'ipvs: the node''s service proxy uses IPVS, and adds
                  the addresses of all Services to an interface.'
                type: boolean
              kernelAddresses:
                description: |-
                  kernelAddresses lists Service addresses for which the node's kernel itself answers, whichever node owns them, at
                  most 100.
                items:
                  description: KernelAddress is a Service address that is bound to
                    an interface of the node.
                  properties:
                    address:
                      description: address for which the kernel answers.
                      type: string
                    bound:
                      description: bound is the interface that has the address.
                      type: string
                    interface:
                      description: interface on which the kernel answers.
                      type: string
                  required:
                  - address
                  - bound
                  - interface
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
              leases:
                description: leases lists the DHCP leases that this speaker gets or
                  renews, by MAC address, at most 1,000.
                items:
                  description: LeaseReport is the result of a speaker's last exchange
                    with the DHCP server about one lease.
                  properties:
                    address:
                      description: address that the server has granted if the state
                        is Bound, or offered if it is OfferDeclined.
                      maxLength: 15
                      type: string
                    assists:
                      description: assists means that the speaker renews the lease
                        in place of the owner.
                      type: boolean
                    domain:
                      description: domain is the DNS domain that the server names,
                        if the state is Bound.
                      maxLength: 253
                      type: string
                    expires:
                      description: expires is when the lease ends, if the state is
                        not Bound and this speaker has renewed the lease before.
                      format: date-time
                      type: string
                    mac:
                      description: mac identifies the lease in the status of its pool.
                      maxLength: 17
                      type: string
                    message:
                      description: message describes the state, if it is not Bound.
                      maxLength: 1024
                      type: string
                    requested:
                      description: requested is the address that the pool's status
                        had for the lease. Omitted if it had none.
                      maxLength: 15
                      type: string
                    server:
                      description: server is the address of the server, if the state
                        is Bound.
                      maxLength: 15
                      type: string
                    state:
                      description: |-
                        state is "Bound" if the server has granted an address, and "Released" if it has been given back. Otherwise, it is
                        the reason: "NoServer", "NoOffer", "RequestsDropped", "OfferDeclined", "RequestRefused", "CannotSend", "NoNetwork"
                        or "SubnetLost". Later versions may add states.
                      maxLength: 64
                      type: string
                  required:
                  - mac
                  - state
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              manifestRevision:
                description: |-
                  manifestRevision is the revision of the manifests that the speaker was built with. Its pod has the revision of the
                  installed ones in the label heraldlb.io/manifest-revision. Speakers of earlier versions omit it.
                format: int32
                type: integer
              observing:
                description: 'observing: the speaker runs with --observe. It reports
                  what it would announce, and announces nothing.'
                type: boolean
              returnPath:
                description: returnPath says on which path replies to clients in other
                  networks leave the node. Omitted if there is only one.
                properties:
                  interfaces:
                    description: interfaces by which replies can leave. Each leaves
                      by the interface and the router by which its request came.
                    items:
                      type: string
                    maxItems: 256
                    type: array
                    x-kubernetes-list-type: atomic
                  problem:
                    description: problem is why replies follow the node's routes instead.
                      Omitted if they do not.
                    maxLength: 1024
                    type: string
                type: object
              serviceProxy:
                description: |-
                  serviceProxy is "IPVS" (kube-proxy in this mode), "KubeRouter", "Cilium" (without kube-proxy) or "Other". Omitted
                  until the speaker knows it. Services get addresses of nodes only after a speaker has reported it.
                maxLength: 32
                type: string
              sessions:
                description: sessions with the node's BGPPeers, by name.
                items:
                  description: BGPSession is the session with one peer.
                  properties:
                    address:
                      description: address of the router, if it is known.
                      type: string
                    bfd:
                      description: 'bfd is the state of the BFD session: Up, Down,
                        Init or AdminDown. Omitted if the peer has no BFDProfile.'
                      type: string
                    families:
                      description: families of the routes.
                      items:
                        description: IPFamily is an IP family, written as in a Service.
                        enum:
                        - IPv4
                        - IPv6
                        type: string
                      type: array
                      x-kubernetes-list-type: set
                    lastError:
                      description: lastError is why there is no session, or why the
                        last one ended, including the router's NOTIFICATION.
                      maxLength: 1024
                      type: string
                    onNode:
                      description: 'onNode: the peer is a routing daemon on the node
                        itself. Herald does not see whether it passes the routes on.'
                      type: boolean
                    peer:
                      description: peer is the name of the BGPPeer.
                      type: string
                    prefixLimit:
                      description: |-
                        prefixLimit is the number of prefixes per family that the router can send before the session is closed. Herald
                        uses none of them.
                      format: int32
                      type: integer
                    prefixesSent:
                      description: prefixesSent is the number of prefixes advertised
                        to the router.
                      format: int32
                      type: integer
                    reason:
                      description: reason why the session is waiting, or why it uses
                        its last valid settings, as a CamelCase word.
                      maxLength: 64
                      type: string
                    since:
                      description: since is when the session entered this state.
                      format: date-time
                      type: string
                    state:
                      description: |-
                        state of the session. "Established"; "Idle" while the speaker tries to establish it, in any other state of RFC
                        4271; "Waiting" if a requirement is missing; or "Disabled".
                      type: string
                  required:
                  - peer
                  - since
                  - state
                  type: object
                maxItems: 256
                type: array
                x-kubernetes-list-map-keys:
                - peer
                x-kubernetes-list-type: map
              unreachable:
                description: |-
                  unreachable lists nodes that answer neither on the speaker's port nor on the kubelet's, at most 100. Each node is
                  reported by three speakers, and only while they see more than half of the cluster's nodes. Changes are written
                  immediately.
                items:
                  description: UnreachableNode is a node that does not answer.
                  properties:
                    node:
                      description: node is the name of the Node.
                      type: string
                    since:
                      description: |-
                        since is when the node was first found unreachable, by the clock of the speaker's node. Do not compare it with
                        times of other machines.
                      format: date-time
                      type: string
                  required:
                  - node
                  - since
                  type: object
                maxItems: 100
                type: array
                x-kubernetes-list-map-keys:
                - node
                x-kubernetes-list-type: map
              version:
                description: version of the speaker.
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
