---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  name: announcementslices.heraldlb.io
spec:
  group: heraldlb.io
  names:
    kind: AnnouncementSlice
    listKind: AnnouncementSliceList
    plural: announcementslices
    shortNames:
    - announcements
    singular: announcementslice
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .nodeName
      name: Node
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          AnnouncementSlice lists announcements of one node's speaker. A speaker writes as many slices as it needs. They are
          deleted with the Node. Only the speaker writes them, and it reverts changes by others.
        properties:
          announcements:
            description: announcements, sorted by address, Service and protocol. Each
              one is in only one slice of a node.
            items:
              description: Announcement is the announcement of one address of one
                Service, or the report that no node announces it.
              properties:
                address:
                  description: address of the Service.
                  maxLength: 64
                  type: string
                interfaces:
                  description: interfaces of the node on which the address is announced,
                    for L2.
                  items:
                    type: string
                  maxItems: 64
                  type: array
                  x-kubernetes-list-type: atomic
                message:
                  description: message describes the reason, including what prevents
                    each node from announcing the address.
                  maxLength: 1024
                  type: string
                name:
                  description: name of the Service.
                  maxLength: 253
                  type: string
                namespace:
                  description: namespace and name of the Service.
                  maxLength: 63
                  type: string
                peers:
                  description: |-
                    peers lists the BGPPeers that receive the address over an established session, for BGP. If it is empty, no
                    session is established. If the role is Observed, it lists the peers that would receive the address.
                  items:
                    type: string
                  maxItems: 256
                  type: array
                  x-kubernetes-list-type: atomic
                protocol:
                  description: protocol that announces the address. Omitted if the
                    role is None.
                  enum:
                  - L2
                  - BGP
                  type: string
                reason:
                  description: |-
                    reason why no node announces the address, if the role is None, or what is wrong with the announcement, as a
                    CamelCase word.
                  maxLength: 64
                  type: string
                role:
                  description: |-
                    role of the node. "Owner": it announces the address. With BGP, every announcing node is an owner. "StandIn": it
                    answers for the address while the owner's speaker restarts. "None": no node announces the address for the
                    Service. One speaker reports this, which can be on any node. "Observed": it would be the owner, but its speaker
                    runs with --observe.
                  enum:
                  - Owner
                  - StandIn
                  - None
                  - Observed
                  type: string
                since:
                  description: |-
                    since is when the speaker took the role, by the clock of its node. If two nodes report that they own an address
                    by L2, the slice that was written last counts, because a dead node cannot update its slices.
                  format: date-time
                  type: string
                stays:
                  description: |-
                    stays is why the owner keeps the address although its pods, a cordon or an even spread favor another node: "Flows",
                    "SessionAffinity", "Pinned", "PodReplaced", "PodNotReady", "MovedOften", "NoSharedSubnet", "Untested" or "PacketsRewritten".
                    With BGP, it is "Avoided" while routers prefer other nodes, during a cordon or after it.
                  maxLength: 64
                  type: string
              required:
              - address
              - name
              - namespace
              - role
              - since
              type: object
            maxItems: 500
            type: array
            x-kubernetes-list-type: atomic
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          attempts:
            description: |-
              attempts are the addresses that other nodes announce and that this node checks as a client on its network would,
              sorted by address and Service. Each one is in only one slice of a node.
            items:
              description: Attempt is what a node found when it checked an address
                of a Service.
              properties:
                address:
                  description: address of the Service.
                  maxLength: 64
                  type: string
                name:
                  description: name of the Service.
                  maxLength: 253
                  type: string
                namespace:
                  description: namespace of the Service.
                  maxLength: 63
                  type: string
                port:
                  description: port is the TCP port to which the node tries to connect.
                    Omitted if it only asks who has the address.
                  format: int32
                  type: integer
                reason:
                  description: |-
                    reason says more about some results. For "Skipped": "Owner", "NotAnnounced", "OtherNetwork", "NoRouter", "NoPort"
                    or "Returned". For "Found": "PortsLeft" if the port refuses connections, no other one that was checked answers, and
                    the Service has ports that were not checked. For "Reached": "RouterDrops" if replies bypass the router, and it
                    drops the next packet of each connection. Later versions may add reasons.
                  maxLength: 64
                  type: string
                request:
                  description: request is that of "heraldctl test" which the result
                    answers, if there was one.
                  maxLength: 64
                  type: string
                result:
                  description: |-
                    result of the last checks. "Reached": all connections were answered. "Partly": some were. "NoAnswer": none was.
                    "Refused": nobody listens at the port. "NotFound": nobody answers ARP or NDP requests for the address. "Found":
                    somebody does, and no port was checked, or the reason says more. "Skipped": the node cannot check the address. Later
                    versions may add results.
                  maxLength: 64
                  type: string
                router:
                  description: |-
                    router is the address of the BGP peer through which the node checks the address. Omitted if the node sends its
                    packets directly to the owner.
                  maxLength: 64
                  type: string
                since:
                  description: since is when the result began, by the clock of the
                    node. Omitted until there is one.
                  format: date-time
                  type: string
                subnet:
                  description: subnet from which the node checks the address. The
                    result stands for clients in it.
                  maxLength: 64
                  type: string
              required:
              - address
              - name
              - namespace
              - result
              type: object
            maxItems: 500
            type: array
            x-kubernetes-list-type: atomic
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
          nodeName:
            description: nodeName is the node whose speaker wrote the slice.
            maxLength: 253
            minLength: 1
            type: string
        required:
        - nodeName
        type: object
    selectableFields:
    - jsonPath: .nodeName
    served: true
    storage: true
    subresources: {}
