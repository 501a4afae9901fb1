# Rendered from config/steering by `make manifests`: edit there.
apiVersion: v1
kind: Namespace
metadata:
  labels:
    app.kubernetes.io/part-of: herald
    pod-security.kubernetes.io/audit: privileged
    pod-security.kubernetes.io/enforce: privileged
    pod-security.kubernetes.io/warn: privileged
  name: herald-system
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    app.kubernetes.io/part-of: herald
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
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    app.kubernetes.io/part-of: herald
  name: bfdprofiles.heraldlb.io
spec:
  group: heraldlb.io
  names:
    kind: BFDProfile
    listKind: BFDProfileList
    plural: bfdprofiles
    shortNames:
    - bfd
    singular: bfdprofile
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.receiveInterval
      name: Receive ms
      type: integer
    - jsonPath: .spec.transmitInterval
      name: Transmit ms
      type: integer
    - jsonPath: .spec.detectMultiplier
      name: Multiplier
      type: integer
    - jsonPath: .status.conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          BFDProfile contains BFD settings (RFC 5880) that BGPPeers refer to. Sessions are asynchronous, without echo and
          without authentication.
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
          spec:
            description: |-
              BFDProfileSpec is the desired state of a profile. The intervals are negotiated with the peer: the slower side
              decides.
            properties:
              detectMultiplier:
                default: 3
                description: detectMultiplier is the number of consecutive packets
                  that must be missing before the path is considered down.
                format: int32
                maximum: 255
                minimum: 2
                type: integer
              minimumTtl:
                default: 254
                description: minimumTtl is the lowest accepted TTL of packets in a
                  multihop session. For a single hop it is always 255.
                format: int32
                maximum: 254
                minimum: 1
                type: integer
              passiveMode:
                description: passiveMode waits for the peer's first packet before
                  sending any.
                type: boolean
              receiveInterval:
                default: 300
                description: receiveInterval is the minimum interval between received
                  packets, in milliseconds.
                format: int32
                maximum: 60000
                minimum: 10
                type: integer
              transmitInterval:
                default: 300
                description: transmitInterval is the minimum interval between sent
                  packets, in milliseconds.
                format: int32
                maximum: 60000
                minimum: 10
                type: integer
            type: object
          status:
            description: ConfigurationStatus is what the controller observed of a
              configuration object.
            properties:
              conditions:
                description: |-
                  conditions: "Accepted" says whether the object is accepted, and if not why; "ResolvedRefs" says whether all that
                  it names is in force too.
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
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    app.kubernetes.io/part-of: herald
  name: bgpadvertisements.heraldlb.io
spec:
  group: heraldlb.io
  names:
    kind: BGPAdvertisement
    listKind: BGPAdvertisementList
    plural: bgpadvertisements
    shortNames:
    - bgpadv
    singular: bgpadvertisement
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.ipAddressPools
      name: Pools
      type: string
    - jsonPath: .spec.peers
      name: Peers
      type: string
    - jsonPath: .spec.communities
      name: Communities
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResolvedRefs")].status
      name: Refs
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          BGPAdvertisement selects the pools whose addresses are announced with BGP, the nodes and peers involved, and the
          attributes of the routes.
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
          spec:
            description: |-
              BGPAdvertisementSpec is the desired state of an advertisement. An empty spec announces each address of all pools
              individually, from all nodes to all peers.
            properties:
              aggregationLength:
                default: 32
                description: |-
                  aggregationLength is the length of the IPv4 prefixes that are announced instead of individual addresses. An
                  address is still announced individually if the pool does not contain its whole prefix.
                format: int32
                maximum: 32
                minimum: 1
                type: integer
              aggregationLengthV6:
                default: 128
                description: aggregationLengthV6 is the length of the IPv6 prefixes
                  that are announced instead of individual addresses.
                format: int32
                maximum: 128
                minimum: 1
                type: integer
              asPathPrepend:
                description: |-
                  asPathPrepend is the number of additional times that the own AS number is added to the AS path. It makes routers
                  prefer other routes.
                format: int32
                maximum: 32
                minimum: 0
                type: integer
              communities:
                description: |-
                  communities to attach to each route: a standard community (64512:100), a large community (large:64512:1:2), a
                  route target or route origin (rt:64512:100, soo:192.0.2.1:100), a link bandwidth in bytes per second
                  (lb:64512:125000000), a well-known name (no-export, no-advertise, no-export-subconfed, no-peer,
                  graceful-shutdown, accept-own, blackhole, llgr-stale, no-llgr) or a name that a Community defines.
                items:
                  maxLength: 64
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - message: must be a community such as 64512:100, a large one as
                      large:64512:1:2, an extended one as rt:64512:100, soo:64512:100
                      or lb:64512:125000000, or the name of one
                    rule: self.matches('^([0-9]{1,5}:[0-9]{1,5}|large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}|(rt|soo):([0-9]{1,10}|[0-9]{1,3}([.][0-9]{1,3}){3}):[0-9]{1,10}|lb:[0-9]{1,5}:[0-9]{1,10}|[A-Za-z][A-Za-z0-9._-]*)$')
                  - message: 'each half of a community is 65535 at most: use larger
                      ones as large:64512:1:2'
                    rule: '!self.matches(''^[0-9]{1,5}:[0-9]{1,5}$'') || self.split('':'').all(n,
                      int(n) <= 65535)'
                  - message: each part of a large community is 4294967295 at most
                    rule: '!self.matches(''^large(:[0-9]{1,10}){3}$'') || self.substring(6).split('':'').all(n,
                      int(n) <= 4294967295)'
                  - message: the number of an extended community is 65535 at most,
                      and 4294967295 after an AS number up to 65535
                    rule: '!self.matches(''^(rt|soo):[0-9]{1,10}:[0-9]{1,10}$'') ||
                      (int(self.split('':'')[1]) <= 4294967295 && int(self.split('':'')[2])
                      <= (int(self.split('':'')[1]) <= 65535 ? 4294967295 : 65535))'
                  - message: the space of an extended community is an AS number or
                      an IPv4 address, and the number after an address is 65535 at
                      most
                    rule: '!self.matches(''^(rt|soo):[0-9]{1,3}[.]'') || (isIP(self.split('':'')[1])
                      && int(self.split('':'')[2]) <= 65535)'
                  - message: a link bandwidth has an AS number, 65535 at most, and
                      bytes a second, 1 to 4294967295
                    rule: '!self.matches(''^lb:[0-9]{1,5}:[0-9]{1,10}$'') || (int(self.split('':'')[1])
                      <= 65535 && int(self.split('':'')[2]) >= 1 && int(self.split('':'')[2])
                      <= 4294967295)'
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              distribution:
                default: EntryNode
                description: |-
                  distribution controls which nodes serve the connections to the addresses. EntryNode: the node that the router chooses
                  serves them. AllNodes: each node serves a share, whatever the router chooses, or with followPods each one that
                  has endpoints. This requires the steering container of the speakers.
                enum:
                - EntryNode
                - AllNodes
                type: string
              followPods:
                default: true
                description: |-
                  followPods prefers the nodes with ready endpoints of a Service with externalTrafficPolicy Cluster, for TCP and UDP with
                  distribution AllNodes. Its connections then depend on fewer nodes. It changes no route.
                type: boolean
              ipAddressPoolSelectors:
                description: ipAddressPoolSelectors select pools by their labels.
                  At least one selector must match.
                items:
                  description: |-
                    A label selector is a label query over a set of resources. The result of matchLabels and
                    matchExpressions are ANDed. An empty label selector matches all objects. A null
                    label selector matches no objects.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label selector requirements.
                        The requirements are ANDed.
                      items:
                        description: |-
                          A label selector requirement is a selector that contains values, a key, and an operator that
                          relates the key and values.
                        properties:
                          key:
                            description: key is the label key that the selector applies
                              to.
                            type: string
                          operator:
                            description: |-
                              operator represents a key's relationship to a set of values.
                              Valid operators are In, NotIn, Exists and DoesNotExist.
                            type: string
                          values:
                            description: |-
                              values is an array of string values. If the operator is In or NotIn,
                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                              the values array must be empty. This array is replaced during a strategic
                              merge patch.
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: |-
                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              ipAddressPools:
                description: |-
                  ipAddressPools lists the pools to announce, in addition to those that ipAddressPoolSelectors match. If neither is
                  set, all pools are announced.
                items:
                  maxLength: 253
                  minLength: 1
                  type: string
                maxItems: 1024
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              localPref:
                description: localPref is the LOCAL_PREF attribute. Only internal
                  peers receive it.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              med:
                description: |-
                  med is the MULTI_EXIT_DISC attribute. Of several routes into the cluster, a peer prefers the one with the lowest
                  value.
                format: int64
                maximum: 4294967295
                minimum: 0
                type: integer
              nodeSelectors:
                description: |-
                  nodeSelectors select the nodes that announce the addresses, by their labels. At least one selector must match. If
                  omitted, all nodes announce them.
                items:
                  description: |-
                    A label selector is a label query over a set of resources. The result of matchLabels and
                    matchExpressions are ANDed. An empty label selector matches all objects. A null
                    label selector matches no objects.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label selector requirements.
                        The requirements are ANDed.
                      items:
                        description: |-
                          A label selector requirement is a selector that contains values, a key, and an operator that
                          relates the key and values.
                        properties:
                          key:
                            description: key is the label key that the selector applies
                              to.
                            type: string
                          operator:
                            description: |-
                              operator represents a key's relationship to a set of values.
                              Valid operators are In, NotIn, Exists and DoesNotExist.
                            type: string
                          values:
                            description: |-
                              values is an array of string values. If the operator is In or NotIn,
                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                              the values array must be empty. This array is replaced during a strategic
                              merge patch.
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: |-
                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              peers:
                description: peers lists the BGPPeers that receive the routes. If
                  omitted, all peers receive them.
                items:
                  maxLength: 253
                  minLength: 1
                  type: string
                maxItems: 1024
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              returnPath:
                default: Symmetric
                description: |-
                  returnPath controls on which path replies to requests from other networks leave. Symmetric: by the interface and the
                  router by which the request came. Routed: as the routes of the node say, for networks that are asymmetric on
                  purpose. Unless the return path of the speakers is turned on, all replies are routed.
                enum:
                - Symmetric
                - Routed
                type: string
              serviceSelectors:
                description: |-
                  serviceSelectors select Services by their labels. At least one selector must match. If omitted, the addresses of
                  all Services are announced.
                items:
                  description: |-
                    A label selector is a label query over a set of resources. The result of matchLabels and
                    matchExpressions are ANDed. An empty label selector matches all objects. A null
                    label selector matches no objects.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label selector requirements.
                        The requirements are ANDed.
                      items:
                        description: |-
                          A label selector requirement is a selector that contains values, a key, and an operator that
                          relates the key and values.
                        properties:
                          key:
                            description: key is the label key that the selector applies
                              to.
                            type: string
                          operator:
                            description: |-
                              operator represents a key's relationship to a set of values.
                              Valid operators are In, NotIn, Exists and DoesNotExist.
                            type: string
                          values:
                            description: |-
                              values is an array of string values. If the operator is In or NotIn,
                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                              the values array must be empty. This array is replaced during a strategic
                              merge patch.
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: |-
                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
            type: object
          status:
            description: ConfigurationStatus is what the controller observed of a
              configuration object.
            properties:
              conditions:
                description: |-
                  conditions: "Accepted" says whether the object is accepted, and if not why; "ResolvedRefs" says whether all that
                  it names is in force too.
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
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    app.kubernetes.io/part-of: herald
  name: bgppeers.heraldlb.io
spec:
  group: heraldlb.io
  names:
    kind: BGPPeer
    listKind: BGPPeerList
    plural: bgppeers
    shortNames:
    - peer
    singular: bgppeer
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.peerAddress
      name: Address
      type: string
    - jsonPath: .spec.interface
      name: Interface
      priority: 1
      type: string
    - jsonPath: .spec.peerASN
      name: ASN
      type: integer
    - jsonPath: .spec.myASN
      name: My ASN
      type: integer
    - jsonPath: .spec.bfdProfile
      name: BFD
      type: string
    - jsonPath: .status.conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResolvedRefs")].status
      name: Refs
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: BGPPeer is a router with which the speakers establish BGP sessions.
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
          spec:
            description: BGPPeerSpec is the desired state of a peer.
            properties:
              bfdProfile:
                description: bfdProfile is the name of the BFDProfile to use for the
                  peer. If omitted, BFD is disabled.
                maxLength: 253
                minLength: 1
                type: string
              bfdStrictMode:
                description: |-
                  bfdStrictMode delays the BGP session until BFD is up, also after BFD has detected a broken path. The router must
                  be able to start BFD without a BGP session.
                type: boolean
              connectTime:
                default: 10s
                description: connectTime is the interval between connection attempts,
                  in whole seconds from 1s to 65535s.
                maxLength: 20
                minLength: 2
                pattern: ^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$
                type: string
                x-kubernetes-validations:
                - message: must be whole seconds
                  rule: duration(self).getMilliseconds() % 1000 == 0
                - message: connectTime is from 1s to 65535s
                  rule: duration(self) >= duration('1s') && duration(self) <= duration('65535s')
              disabled:
                description: disabled closes the session and keeps it closed.
                type: boolean
              dynamicASN:
                description: 'dynamicASN accepts any AS number of the router: the
                  own one for internal, any other for external.'
                enum:
                - internal
                - external
                type: string
              ebgpMultiHop:
                description: ebgpMultiHop allows an external peer to be more than
                  one hop away.
                type: boolean
              families:
                description: |-
                  families are the IP families of the routes that the peer receives. If omitted, it is the family of the peer's
                  address, or both for an unnumbered peer.
                items:
                  description: IPFamily is an IP family, written as in a Service.
                  enum:
                  - IPv4
                  - IPv6
                  type: string
                maxItems: 2
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              gracefulRestart:
                description: |-
                  gracefulRestart lets the router keep the routes while a speaker restarts (RFC 4724). It is disabled by default,
                  because without BFD a router would keep the routes of a dead node for the same time.
                properties:
                  enabled:
                    default: true
                    description: enabled offers graceful restart to the router.
                    type: boolean
                  longLivedStaleTime:
                    description: |-
                      longLivedStaleTime is how much longer the router can use the routes if it has no better ones (RFC 9494), in whole
                      seconds from 1s to 16777215s. If omitted, it does not use them.
                    maxLength: 20
                    minLength: 2
                    pattern: ^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be whole seconds
                      rule: duration(self).getMilliseconds() % 1000 == 0
                    - message: longLivedStaleTime is from 1s to 16777215s
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('16777215s')
                  restartTime:
                    default: 120s
                    description: restartTime is how long the router waits for the
                      session to be re-established, in whole seconds from 1s to 4095s.
                    maxLength: 20
                    minLength: 2
                    pattern: ^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$
                    type: string
                    x-kubernetes-validations:
                    - message: must be whole seconds
                      rule: duration(self).getMilliseconds() % 1000 == 0
                    - message: restartTime is from 1s to 4095s
                      rule: duration(self) >= duration('1s') && duration(self) <=
                        duration('4095s')
                type: object
                x-kubernetes-validations:
                - message: longLivedStaleTime needs graceful restart to be enabled
                  rule: '!has(self.longLivedStaleTime) || !has(self.enabled) || self.enabled'
              holdTime:
                default: 90s
                description: |-
                  holdTime is how long the session stays up without a message from the router, in whole seconds: 3s to 65535s, or
                  0s for no limit. The lower value of the two sides is used.
                maxLength: 20
                minLength: 2
                pattern: ^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$
                type: string
                x-kubernetes-validations:
                - message: must be whole seconds
                  rule: duration(self).getMilliseconds() % 1000 == 0
                - message: holdTime is 0s, or from 3s to 65535s
                  rule: duration(self) == duration('0s') || duration(self) >= duration('3s')
                    && duration(self) <= duration('65535s')
              interface:
                description: |-
                  interface is the node's interface to the router. Without an address, the peer is unnumbered: the speaker finds it
                  by its IPv6 router advertisements.
                maxLength: 15
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: must be the name of an interface, without spaces and slashes
                  rule: self.matches(r'^[^/\s]+$')
              keepaliveTime:
                description: |-
                  keepaliveTime is the interval between keepalive messages, in whole seconds, at most a third of holdTime. If
                  omitted, it is a third of holdTime.
                maxLength: 20
                minLength: 2
                pattern: ^([0-9]{1,8}([.][0-9]{1,3})?[hms]|[0-9]{1,8}ms)+$
                type: string
                x-kubernetes-validations:
                - message: must be whole seconds
                  rule: duration(self).getMilliseconds() % 1000 == 0
                - message: keepaliveTime is 1s at least
                  rule: duration(self) >= duration('1s')
              localASN:
                description: localASN is the AS number that this peer sees instead
                  of myASN, also in the AS path of routes.
                format: int64
                maximum: 4294967294
                minimum: 1
                type: integer
              myASN:
                description: myASN is the AS number of the nodes.
                format: int64
                maximum: 4294967294
                minimum: 1
                type: integer
              myASNFrom:
                description: myASNFrom reads the AS number of each node from its Node.
                properties:
                  nodeAnnotation:
                    description: nodeAnnotation is the key of the Node's annotation
                      that contains the value.
                    maxLength: 317
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: must be the key of a label or annotation, such as example.com/rack-router
                      rule: self.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$')
                  nodeLabel:
                    description: nodeLabel is the key of the Node's label that contains
                      the value.
                    maxLength: 317
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: must be the key of a label or annotation, such as example.com/rack-router
                      rule: self.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$')
                type: object
                x-kubernetes-validations:
                - message: set either nodeAnnotation or nodeLabel
                  rule: has(self.nodeAnnotation) != has(self.nodeLabel)
              nodeSelectors:
                description: |-
                  nodeSelectors select the nodes that establish a session with the peer, by their labels. At least one selector
                  must match. If omitted, all nodes do.
                items:
                  description: |-
                    A label selector is a label query over a set of resources. The result of matchLabels and
                    matchExpressions are ANDed. An empty label selector matches all objects. A null
                    label selector matches no objects.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label selector requirements.
                        The requirements are ANDed.
                      items:
                        description: |-
                          A label selector requirement is a selector that contains values, a key, and an operator that
                          relates the key and values.
                        properties:
                          key:
                            description: key is the label key that the selector applies
                              to.
                            type: string
                          operator:
                            description: |-
                              operator represents a key's relationship to a set of values.
                              Valid operators are In, NotIn, Exists and DoesNotExist.
                            type: string
                          values:
                            description: |-
                              values is an array of string values. If the operator is In or NotIn,
                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                              the values array must be empty. This array is replaced during a strategic
                              merge patch.
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: |-
                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              passive:
                description: passive waits for the router to open the connection.
                type: boolean
              passwordSecret:
                description: |-
                  passwordSecret refers to a Secret in Herald's namespace. Its key "password" authenticates the session (TCP MD5,
                  RFC 2385).
                properties:
                  name:
                    description: name of the Secret.
                    maxLength: 253
                    minLength: 1
                    type: string
                required:
                - name
                type: object
              peerASN:
                description: peerASN is the AS number of the router. The session is
                  internal if it equals myASN.
                format: int64
                maximum: 4294967294
                minimum: 1
                type: integer
              peerAddress:
                description: peerAddress is the address of the router. An IPv6 link-local
                  address also requires interface.
                maxLength: 64
                minLength: 2
                type: string
                x-kubernetes-validations:
                - message: must be an IP address, without zone and not IPv4-mapped;
                    the zone is the field interface
                  rule: isIP(self)
                - message: 'must be the address of one router: this one is multicast,
                    broadcast or unspecified'
                  rule: '!isIP(self) || ip(self).isGlobalUnicast() || ip(self).isLinkLocalUnicast()
                    || ip(self).isLoopback()'
              peerAddressFrom:
                description: peerAddressFrom finds the address of the peer for each
                  node, so that one BGPPeer can serve many racks.
                properties:
                  defaultGateway:
                    description: |-
                      defaultGateway selects the gateway of the node's default route of this family. With sourceInterface, only
                      routes through that interface count.
                    enum:
                    - IPv4
                    - IPv6
                    type: string
                  nodeAddress:
                    description: |-
                      nodeAddress selects a routing daemon on the node itself, at the Node's first InternalIP of this family. The
                      session comes from 127.0.0.1 or ::1, unless sourceAddress or sourceInterface is set.
                    enum:
                    - IPv4
                    - IPv6
                    type: string
                  nodeAnnotation:
                    description: nodeAnnotation is the key of the Node's annotation
                      that contains the value.
                    maxLength: 317
                    minLength: 1
                    type: string
                    x-kubernetes-validations:
                    - message: must be the key of a label or annotation, such as example.com/rack-router
                      rule: self.matches('^([a-z0-9]([-a-z0-9.]*[a-z0-9])?/)?[A-Za-z0-9]([-A-Za-z0-9_.]*[A-Za-z0-9])?$')
                type: object
                x-kubernetes-validations:
                - message: set one of nodeAnnotation, nodeAddress and defaultGateway
                  rule: '(has(self.nodeAnnotation) ? 1 : 0) + (has(self.nodeAddress)
                    ? 1 : 0) + (has(self.defaultGateway) ? 1 : 0) == 1'
              peerPort:
                default: 179
                description: peerPort is the TCP port of the router.
                format: int32
                maximum: 65535
                minimum: 1
                type: integer
              routerID:
                description: |-
                  routerID is the BGP identifier of the node, in the form of an IPv4 address. If omitted, each node derives its
                  own. Set it only if nodeSelectors select a single node.
                maxLength: 15
                minLength: 7
                type: string
                x-kubernetes-validations:
                - message: must be an IPv4 address other than 0.0.0.0
                  rule: isIP(self) && ip(self).family() == 4 && !ip(self).isUnspecified()
              sourceAddress:
                description: sourceAddress is the node's address for the session.
                  If omitted, the kernel selects it.
                maxLength: 64
                minLength: 2
                type: string
                x-kubernetes-validations:
                - message: must be an IP address of the node, without zone and not
                    IPv4-mapped
                  rule: isIP(self) && (ip(self).isGlobalUnicast() || ip(self).isLinkLocalUnicast()
                    || ip(self).isLoopback())
              sourceInterface:
                description: sourceInterface is the node's interface whose address
                  is used for the session.
                maxLength: 15
                minLength: 1
                type: string
                x-kubernetes-validations:
                - message: must be the name of an interface, without spaces and slashes
                  rule: self.matches(r'^[^/\s]+$')
              ttlSecurity:
                description: ttlSecurity accepts only packets from a limited number
                  of hops away (GTSM, RFC 5082).
                properties:
                  minimumTtl:
                    default: 255
                    description: 'minimumTtl is the lowest accepted TTL: 255 for a
                      peer on the same link, and one less for each router in between.'
                    format: int32
                    maximum: 255
                    minimum: 1
                    type: integer
                type: object
            type: object
            x-kubernetes-validations:
            - message: name the peer by one of peerAddress, peerAddressFrom and interface
                (unnumbered)
              rule: '(has(self.peerAddress) ? 1 : 0) + (has(self.peerAddressFrom)
                ? 1 : 0) + (has(self.interface) && !has(self.peerAddress) ? 1 : 0)
                == 1'
            - message: 'interface goes with a peerAddress exactly when that is an
                IPv6 link-local one: add or remove it'
              rule: '!has(self.peerAddress) || !isIP(self.peerAddress) || has(self.interface)
                == (ip(self.peerAddress).family() == 6 && ip(self.peerAddress).isLinkLocalUnicast())'
            - message: set either myASN or myASNFrom
              rule: has(self.myASN) != has(self.myASNFrom)
            - message: set either peerASN or dynamicASN
              rule: has(self.peerASN) != has(self.dynamicASN)
            - message: 'localASN is the same as myASN: remove it'
              rule: '!has(self.localASN) || !has(self.myASN) || self.localASN != self.myASN'
            - message: 'ttlSecurity and ebgpMultiHop are mutually exclusive: for a
                distant peer use ttlSecurity alone with a lower minimumTtl'
              rule: '!has(self.ttlSecurity) || !has(self.ebgpMultiHop) || !self.ebgpMultiHop'
            - message: 'a peer on an interface is one hop away: remove ebgpMultiHop'
              rule: '!has(self.interface) || !has(self.ebgpMultiHop) || !self.ebgpMultiHop'
            - message: set either sourceAddress or sourceInterface
              rule: '!has(self.sourceAddress) || !has(self.sourceInterface)'
            - message: sourceAddress and peerAddress must have the same IP family
              rule: '!has(self.sourceAddress) || !has(self.peerAddress) || !isIP(self.sourceAddress)
                || !isIP(self.peerAddress) || ip(self.sourceAddress).family() == ip(self.peerAddress).family()'
            - message: bfdStrictMode needs a bfdProfile
              rule: '!has(self.bfdStrictMode) || !self.bfdStrictMode || has(self.bfdProfile)'
            - message: 'keepaliveTime must be a third of holdTime or less: omit it
                for a third'
              rule: '!has(self.holdTime) || !has(self.keepaliveTime) || duration(self.keepaliveTime)
                + duration(self.keepaliveTime) + duration(self.keepaliveTime) <= duration(self.holdTime)'
          status:
            description: ConfigurationStatus is what the controller observed of a
              configuration object.
            properties:
              conditions:
                description: |-
                  conditions: "Accepted" says whether the object is accepted, and if not why; "ResolvedRefs" says whether all that
                  it names is in force too.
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
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    app.kubernetes.io/part-of: herald
  name: communities.heraldlb.io
spec:
  group: heraldlb.io
  names:
    kind: Community
    listKind: CommunityList
    plural: communities
    singular: community
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.communities[*].name
      name: Names
      type: string
    - jsonPath: .status.conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: Community defines names for BGP communities, for use in BGPAdvertisements.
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
          spec:
            description: CommunitySpec is the desired state of a Community.
            properties:
              communities:
                description: communities are the names and their values. A name must
                  be unique among all Community objects.
                items:
                  description: CommunityAlias is a name for a community.
                  properties:
                    name:
                      description: |-
                        name of the community. It starts with a letter, followed by letters, digits, dots, underscores and hyphens.
                        Well-known names cannot be redefined.
                      maxLength: 64
                      minLength: 1
                      type: string
                      x-kubernetes-validations:
                      - message: a name begins with a letter, and letters, digits,
                          dots, underscores and hyphens may follow
                        rule: self.matches('^[A-Za-z][A-Za-z0-9._-]*$')
                      - message: 'is a well-known community, which BGPAdvertisements
                          can use without this: choose another name'
                        rule: '!(self in [''no-export'', ''no-advertise'', ''no-export-subconfed'',
                          ''no-peer'', ''graceful-shutdown'', ''accept-own'', ''blackhole'',
                          ''llgr-stale'', ''no-llgr''])'
                    value:
                      description: |-
                        value is a standard community (64512:100), a large community (large:64512:1:2), a route target (rt:64512:100), a
                        route origin (soo:192.0.2.1:100) or a link bandwidth in bytes per second (lb:64512:125000000).
                      maxLength: 64
                      minLength: 3
                      type: string
                      x-kubernetes-validations:
                      - message: must be a community such as 64512:100, a large one
                          as large:64512:1:2, or an extended one as rt:64512:100,
                          soo:64512:100 or lb:64512:125000000
                        rule: self.matches('^([0-9]{1,5}:[0-9]{1,5}|large:[0-9]{1,10}:[0-9]{1,10}:[0-9]{1,10}|(rt|soo):([0-9]{1,10}|[0-9]{1,3}([.][0-9]{1,3}){3}):[0-9]{1,10}|lb:[0-9]{1,5}:[0-9]{1,10})$')
                      - message: 'each half of a community is 65535 at most: use larger
                          ones as large:64512:1:2'
                        rule: '!self.matches(''^[0-9]{1,5}:[0-9]{1,5}$'') || self.split('':'').all(n,
                          int(n) <= 65535)'
                      - message: each part of a large community is 4294967295 at most
                        rule: '!self.matches(''^large(:[0-9]{1,10}){3}$'') || self.substring(6).split('':'').all(n,
                          int(n) <= 4294967295)'
                      - message: the number of an extended community is 65535 at most,
                          and 4294967295 after an AS number up to 65535
                        rule: '!self.matches(''^(rt|soo):[0-9]{1,10}:[0-9]{1,10}$'')
                          || (int(self.split('':'')[1]) <= 4294967295 && int(self.split('':'')[2])
                          <= (int(self.split('':'')[1]) <= 65535 ? 4294967295 : 65535))'
                      - message: the space of an extended community is an AS number
                          or an IPv4 address, and the number after an address is 65535
                          at most
                        rule: '!self.matches(''^(rt|soo):[0-9]{1,3}[.]'') || (isIP(self.split('':'')[1])
                          && int(self.split('':'')[2]) <= 65535)'
                      - message: a link bandwidth has an AS number, 65535 at most,
                          and bytes a second, 1 to 4294967295
                        rule: '!self.matches(''^lb:[0-9]{1,5}:[0-9]{1,10}$'') || (int(self.split('':'')[1])
                          <= 65535 && int(self.split('':'')[2]) >= 1 && int(self.split('':'')[2])
                          <= 4294967295)'
                  required:
                  - name
                  - value
                  type: object
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
                x-kubernetes-validations:
                - message: 'a name is listed twice: remove one'
                  rule: self.all(x, self.exists_one(y, y.name == x.name))
            required:
            - communities
            type: object
          status:
            description: ConfigurationStatus is what the controller observed of a
              configuration object.
            properties:
              conditions:
                description: |-
                  conditions: "Accepted" says whether the object is accepted, and if not why; "ResolvedRefs" says whether all that
                  it names is in force too.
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
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    app.kubernetes.io/part-of: herald
  name: ipaddresspools.heraldlb.io
spec:
  group: heraldlb.io
  names:
    kind: IPAddressPool
    listKind: IPAddressPoolList
    plural: ipaddresspools
    shortNames:
    - pool
    singular: ipaddresspool
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.addresses
      name: Addresses
      type: string
    - jsonPath: .spec.autoAssign
      name: Auto
      type: boolean
    - jsonPath: .status.conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .status.conditions[?(@.type=="Available")].status
      name: Available
      type: string
    - jsonPath: .status.ipv4.assigned
      name: IPv4 used
      type: integer
    - jsonPath: .status.ipv4.available
      name: IPv4 free
      type: string
    - jsonPath: .status.ipv6.assigned
      name: IPv6 used
      type: integer
    - jsonPath: .status.ipv6.available
      name: IPv6 free
      type: string
    - jsonPath: .spec.drain
      name: Drain
      priority: 1
      type: boolean
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: IPAddressPool is a set of addresses that the controller may give
          to Services of type LoadBalancer.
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
          spec:
            description: IPAddressPoolSpec is the desired state of a pool.
            properties:
              addresses:
                description: |-
                  addresses of the pool. Each entry is a CIDR prefix (192.0.2.0/24, 2001:db8::/64), an inclusive range
                  (192.0.2.10-192.0.2.20) or an address. A pool can contain IPv4 and IPv6 entries. All addresses of a prefix are used, including
                  the first and the last. An IPv6 entry whose first 64 bits are zero (::1:0/112) contains only the host part of addresses: their
                  prefix is that of the nodes, and when it changes, Services get new addresses. Required without dhcp or nodes.
                items:
                  maxLength: 96
                  minLength: 2
                  type: string
                  x-kubernetes-validations:
                  - message: must be an address, a prefix such as 192.0.2.0/24 or
                      a range such as 192.0.2.10-192.0.2.20, without zone and not
                      IPv4-mapped
                    rule: isIP(self.trim()) || isCIDR(self.trim()) || self.matches('^[^-]+-[^-]+$')
                      && isIP(self.split('-')[0].trim()) && isIP(self.split('-')[1].trim())
                  - message: 'the prefix has bits set beyond its length: clear them,
                      or use a range'
                    rule: '!isCIDR(self.trim()) || cidr(self.trim()) == cidr(self.trim()).masked()'
                  - message: 'the range mixes IPv4 and IPv6: use one range for each'
                    rule: self.matches('^[^-:]*(-[^-:]*)?$') || self.matches('^[^-]*:[^-]*(-[^-]*:[^-]*)?$')
                  - message: 'the range ends before it starts: use its lowest address
                      first'
                    rule: '!self.matches(''^[0-9. ]+-[0-9. ]+$'') || !isIP(self.split(''-'')[0].trim())
                      || !isIP(self.split(''-'')[1].trim()) || [self.replace('' '',
                      '''').replace(''-'', ''.'').split(''.'')].all(n, int(n[0]) *
                      16777216 + int(n[1]) * 65536 + int(n[2]) * 256 + int(n[3]) <=
                      int(n[4]) * 16777216 + int(n[5]) * 65536 + int(n[6]) * 256 +
                      int(n[7]))'
                  - message: 'Services cannot use unspecified, loopback, link-local,
                      multicast or broadcast addresses: remove them'
                    rule: 'isIP(self.trim()) ? ip(self.trim()).isGlobalUnicast() &&
                      !self.trim().startsWith(''0.'') : isCIDR(self.trim()) ? [''0.0.0.0/8'',
                      ''127.0.0.0/8'', ''169.254.0.0/16'', ''224.0.0.0/4'', ''255.255.255.255/32'',
                      ''::/127'', ''fe80::/10'', ''ff00::/8''].all(no, !cidr(self.trim()).containsCIDR(no)
                      && !cidr(no).containsCIDR(self.trim())) : !self.matches(''^[^-]+-[^-]+$'')
                      || !isIP(self.split(''-'')[0].trim()) || !isIP(self.split(''-'')[1].trim())
                      || ip(self.split(''-'')[0].trim()).isGlobalUnicast() && ip(self.split(''-'')[1].trim()).isGlobalUnicast()
                      && (!self.matches(''^[0-9. -]+$'') || [self.replace('' '', '''').replace(''-'',
                      ''.'').split(''.'')].all(n, [[0, 255], [32512, 32767], [43518,
                      43518], [57344, 61439]].all(no, int(n[0]) * 256 + int(n[1])
                      > no[1] || int(n[4]) * 256 + int(n[5]) < no[0])))'
                maxItems: 1024
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              autoAssign:
                default: true
                description: autoAssign allows the pool to serve Services that request
                  neither this pool nor one of its addresses.
                type: boolean
              avoidBuggyIPs:
                description: |-
                  avoidBuggyIPs excludes IPv4 addresses that end in .0 or .255. Some old network devices treat them as network and
                  broadcast addresses.
                type: boolean
              dhcp:
                description: |-
                  dhcp makes the pool lease an IPv4 address for each Service from the DHCP server of the nodes' network. {} is
                  enough. Such addresses are announced by ARP only.
                properties:
                  clusterName:
                    description: |-
                      clusterName is what the MAC addresses of new leases are derived from, together with the Service. Set it so that
                      a cluster that is built again has the same ones. Clusters on one network need different names. If omitted, it is
                      the UID of the namespace kube-system.
                    maxLength: 63
                    minLength: 1
                    type: string
                  hostname:
                    default: '{name}-{namespace}'
                    description: |-
                      hostname is the host name of each lease, which many routers add to their DNS. {name} and {namespace} stand for
                      those of the Service. With {name} alone, a Service can take the name of another host on the network.
                    maxLength: 63
                    pattern: ^([a-z0-9]|\{name\}|\{namespace\})(-*([a-z0-9]|\{name\}|\{namespace\}))*$
                    type: string
                  maxLeases:
                    default: 20
                    description: maxLeases is the maximum number of addresses that
                      the pool takes from the server, which other hosts need too.
                    format: int32
                    maximum: 250
                    minimum: 1
                    type: integer
                type: object
              drain:
                description: drain stops the pool from assigning addresses to Services.
                  Services that have an address of the pool keep it.
                type: boolean
              egress:
                description: |-
                  egress sets whether the pods of Services use the Services' addresses of this pool for connections out of the
                  cluster. The annotation heraldlb.io/egress of a Service overrides the policy.
                properties:
                  except:
                    description: |-
                      except lists destinations to which connections do not have the Service's address, as addresses (192.0.2.1) or
                      prefixes (192.0.2.0/24). Other pods and the nodes need not be listed.
                    items:
                      maxLength: 96
                      minLength: 2
                      type: string
                      x-kubernetes-validations:
                      - message: must be an address or a prefix such as 192.0.2.0/24,
                          without zone and not IPv4-mapped
                        rule: isIP(self.trim()) || isCIDR(self.trim())
                      - message: 'the prefix has bits set beyond its length: clear
                          them'
                        rule: '!isCIDR(self.trim()) || cidr(self.trim()) == cidr(self.trim()).masked()'
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  policy:
                    default: None
                    description: |-
                      policy is "None", "Preferred" or "Required". With None, connections of pods have the address of their node. With
                      Preferred, they have the Service's address. If a node cannot use that address, they have the node's address
                      instead with Preferred, and are dropped with Required.
                    enum:
                    - None
                    - Preferred
                    - Required
                    type: string
                type: object
              exclude:
                description: |-
                  exclude lists addresses that the pool never assigns, such as those of routers and other hosts, in the same format
                  as addresses. A Service that already has an excluded address keeps it.
                items:
                  maxLength: 96
                  minLength: 2
                  type: string
                  x-kubernetes-validations:
                  - message: must be an address, a prefix such as 192.0.2.0/24 or
                      a range such as 192.0.2.10-192.0.2.20, without zone and not
                      IPv4-mapped
                    rule: isIP(self.trim()) || isCIDR(self.trim()) || self.matches('^[^-]+-[^-]+$')
                      && isIP(self.split('-')[0].trim()) && isIP(self.split('-')[1].trim())
                  - message: 'the prefix has bits set beyond its length: clear them,
                      or use a range'
                    rule: '!isCIDR(self.trim()) || cidr(self.trim()) == cidr(self.trim()).masked()'
                  - message: 'the range mixes IPv4 and IPv6: use one range for each'
                    rule: self.matches('^[^-:]*(-[^-:]*)?$') || self.matches('^[^-]*:[^-]*(-[^-]*:[^-]*)?$')
                  - message: 'the range ends before it starts: use its lowest address
                      first'
                    rule: '!self.matches(''^[0-9. ]+-[0-9. ]+$'') || !isIP(self.split(''-'')[0].trim())
                      || !isIP(self.split(''-'')[1].trim()) || [self.replace('' '',
                      '''').replace(''-'', ''.'').split(''.'')].all(n, int(n[0]) *
                      16777216 + int(n[1]) * 65536 + int(n[2]) * 256 + int(n[3]) <=
                      int(n[4]) * 16777216 + int(n[5]) * 65536 + int(n[6]) * 256 +
                      int(n[7]))'
                maxItems: 1024
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              namespaceQuota:
                description: |-
                  namespaceQuota is the maximum number of addresses of this pool that the Services of one namespace can hold. If
                  omitted, there is no limit.
                format: int32
                maximum: 2147483647
                minimum: 1
                type: integer
              nodes:
                description: |-
                  nodes makes Services use the addresses that nodes already have, each Service with ports of its own. Nothing is
                  announced, so no address moves when a node fails.
                properties:
                  addressType:
                    description: |-
                      addressType is "ExternalIP", "InternalIP" or "Both": the type of the addresses in the status of the Nodes. If
                      omitted, a node's ExternalIP is used if it has one of the IP family, and else its InternalIP. If an ExternalIP is on
                      no interface of its node, as behind NAT, the InternalIP is used too.
                    enum:
                    - ExternalIP
                    - InternalIP
                    - Both
                    type: string
                  ports:
                    description: |-
                      ports that Services may have, for all protocols: single ones ("443") or inclusive ranges ("8000-8099"). A Service
                      takes its ports away from the programs of the nodes. Those of SSH, Kubernetes and Herald are always refused.
                    items:
                      maxLength: 11
                      minLength: 1
                      pattern: ^[1-9][0-9]*(-[1-9][0-9]*)?$
                      x-kubernetes-int-or-string: true
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  selectors:
                    description: selectors select the nodes by their labels. A node
                      must match one of them. If omitted, all nodes are selected.
                    items:
                      description: |-
                        A label selector is a label query over a set of resources. The result of matchLabels and
                        matchExpressions are ANDed. An empty label selector matches all objects. A null
                        label selector matches no objects.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector
                            requirements. The requirements are ANDed.
                          items:
                            description: |-
                              A label selector requirement is a selector that contains values, a key, and an operator that
                              relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                description: |-
                                  operator represents a key's relationship to a set of values.
                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: |-
                                  values is an array of string values. If the operator is In or NotIn,
                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                  the values array must be empty. This array is replaced during a strategic
                                  merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: |-
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                required:
                - ports
                type: object
              prefixWithin:
                description: |-
                  prefixWithin selects the prefix for host parts (see addresses) if the nodes have several: it must be within this one, for
                  example fd00::/8 or the range of a provider. If omitted, global prefixes precede unique local ones.
                maxLength: 43
                minLength: 4
                type: string
                x-kubernetes-validations:
                - message: must be an IPv6 prefix of at most 64 bits, such as fd00::/8,
                    without bits set beyond its length
                  rule: isCIDR(self) && cidr(self).ip().family() == 6 && cidr(self).prefixLength()
                    <= 64 && cidr(self) == cidr(self).masked()
              serviceAllocation:
                description: serviceAllocation selects the Services that the pool
                  serves, and sets the pool's priority.
                properties:
                  namespaceSelectors:
                    description: |-
                      namespaceSelectors select namespaces by their labels. At least one selector must match, unless the namespace is
                      listed in namespaces.
                    items:
                      description: |-
                        A label selector is a label query over a set of resources. The result of matchLabels and
                        matchExpressions are ANDed. An empty label selector matches all objects. A null
                        label selector matches no objects.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector
                            requirements. The requirements are ANDed.
                          items:
                            description: |-
                              A label selector requirement is a selector that contains values, a key, and an operator that
                              relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                description: |-
                                  operator represents a key's relationship to a set of values.
                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: |-
                                  values is an array of string values. If the operator is In or NotIn,
                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                  the values array must be empty. This array is replaced during a strategic
                                  merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: |-
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  namespaces:
                    description: namespaces lists namespaces whose Services the pool
                      serves, in addition to those that namespaceSelectors match.
                    items:
                      maxLength: 63
                      minLength: 1
                      type: string
                    maxItems: 1024
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                  priority:
                    description: 'priority orders the pools that can serve a Service:
                      the lowest number is used first, and 0 is used last.'
                    format: int32
                    maximum: 2147483647
                    minimum: 0
                    type: integer
                  serviceSelectors:
                    description: serviceSelectors select Services by their labels.
                      At least one selector must match.
                    items:
                      description: |-
                        A label selector is a label query over a set of resources. The result of matchLabels and
                        matchExpressions are ANDed. An empty label selector matches all objects. A null
                        label selector matches no objects.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector
                            requirements. The requirements are ANDed.
                          items:
                            description: |-
                              A label selector requirement is a selector that contains values, a key, and an operator that
                              relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                description: |-
                                  operator represents a key's relationship to a set of values.
                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: |-
                                  values is an array of string values. If the operator is In or NotIn,
                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                  the values array must be empty. This array is replaced during a strategic
                                  merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: |-
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    maxItems: 64
                    minItems: 1
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
            type: object
            x-kubernetes-validations:
            - message: 'the pool has no addresses: set addresses, or write dhcp: {}
                or nodes: {ports: ["80", "443"]}'
              rule: has(self.addresses) || has(self.dhcp) || has(self.nodes)
            - message: 'with nodes, all Services use the same addresses: remove addresses,
                dhcp, exclude, prefixWithin, avoidBuggyIPs, namespaceQuota and egress'
              rule: '!has(self.nodes) || !has(self.addresses) && !has(self.dhcp) &&
                !has(self.exclude) && !has(self.prefixWithin) && !has(self.namespaceQuota)
                && !has(self.egress) && !(has(self.avoidBuggyIPs) && self.avoidBuggyIPs)'
            - message: 'with dhcp, the server chooses the addresses: remove addresses,
                exclude, prefixWithin and avoidBuggyIPs'
              rule: '!has(self.dhcp) || !has(self.addresses) && !has(self.exclude)
                && !has(self.prefixWithin) && !(has(self.avoidBuggyIPs) && self.avoidBuggyIPs)'
          status:
            description: IPAddressPoolStatus is the observed state of a pool.
            properties:
              conditions:
                description: |-
                  conditions of the pool. "Accepted" reports whether the pool is valid and in use, and if not, why. "Available"
                  reports whether it has addresses for new Services.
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
              declined:
                description: declined lists the addresses that a pool with dhcp has
                  declined within the last day. It declines at most three.
                items:
                  description: DeclinedAddress is an address that a DHCP server may
                    block, because speakers have declined it.
                  properties:
                    address:
                      description: address that the server has offered.
                      maxLength: 15
                      type: string
                    time:
                      description: time at which it was last declined, to within an
                        hour.
                      format: date-time
                      type: string
                  required:
                  - address
                  - time
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              ipv4:
                description: ipv4 counts the pool's IPv4 addresses. Omitted if it
                  has none.
                properties:
                  assigned:
                    description: assigned is the number of addresses that Services
                      hold, including those counted in outside.
                    format: int64
                    minimum: 0
                    type: integer
                  available:
                    description: available is the number of addresses that are free
                      for new Services, as a decimal number.
                    pattern: ^(0|[1-9][0-9]{0,38})$
                    type: string
                  outside:
                    description: |-
                      outside is the number of assigned addresses that are no longer part of the pool. Services keep them until they
                      release them.
                    format: int64
                    minimum: 0
                    type: integer
                  total:
                    description: total is the number of addresses that the pool can
                      assign, without excluded addresses, as a decimal number.
                    pattern: ^(0|[1-9][0-9]{0,38})$
                    type: string
                required:
                - assigned
                - available
                - outside
                - total
                type: object
              ipv6:
                description: ipv6 counts the pool's IPv6 addresses. Omitted if it
                  has none.
                properties:
                  assigned:
                    description: assigned is the number of addresses that Services
                      hold, including those counted in outside.
                    format: int64
                    minimum: 0
                    type: integer
                  available:
                    description: available is the number of addresses that are free
                      for new Services, as a decimal number.
                    pattern: ^(0|[1-9][0-9]{0,38})$
                    type: string
                  outside:
                    description: |-
                      outside is the number of assigned addresses that are no longer part of the pool. Services keep them until they
                      release them.
                    format: int64
                    minimum: 0
                    type: integer
                  total:
                    description: total is the number of addresses that the pool can
                      assign, without excluded addresses, as a decimal number.
                    pattern: ^(0|[1-9][0-9]{0,38})$
                    type: string
                required:
                - assigned
                - available
                - outside
                - total
                type: object
              leases:
                description: leases of a pool with dhcp, sorted by MAC address. The
                  controller lists them, and the speakers get and renew them.
                items:
                  description: PoolLease is a lease that the speakers are to get,
                    keep or release.
                  properties:
                    address:
                      description: address that the server has granted. Omitted until
                        it has.
                      maxLength: 15
                      type: string
                    assist:
                      description: assist lets other nodes renew the lease too, because
                        the owner of the address fails to.
                      type: boolean
                    declined:
                      description: declined is an address that the server offers although
                        it cannot be used. Speakers decline no other one.
                      maxLength: 15
                      type: string
                    expires:
                      description: expires is when the lease ends. It is present only
                        while the lease cannot be renewed, and if it is known.
                      format: date-time
                      type: string
                    hostname:
                      description: hostname that the server is given.
                      maxLength: 63
                      type: string
                    interface:
                      description: |-
                        interface is one interface that has or had the subnet of the address, as NODE/NAME. If it gets another subnet,
                        the lease follows.
                      maxLength: 512
                      type: string
                    mac:
                      description: mac is the MAC address by which the server knows
                        the lease. No interface has it.
                      maxLength: 17
                      type: string
                    moveTo:
                      description: |-
                        moveTo is a subnet in which speakers ask for another address, because the lease has lost its own. 0.0.0.0/0 stands
                        for the network of new leases.
                      maxLength: 18
                      type: string
                    releasedAt:
                      description: releasedAt is when the speakers were asked to release
                        the lease. It is removed when one has done so.
                      format: date-time
                      type: string
                    unusedSince:
                      description: |-
                        unusedSince is when the last Service left the address. The lease is kept for ten minutes, in case the Service is
                        created again.
                      format: date-time
                      type: string
                  required:
                  - mac
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - mac
                x-kubernetes-list-type: map
              portsInUse:
                description: |-
                  portsInUse lists the ports that Services use on the addresses of a pool with nodes, at most 1,000. The API server
                  refuses edits that conflict with them.
                items:
                  description: PortInUse is a port that a Service uses on the address
                    of a node.
                  properties:
                    assigned:
                      description: 'assigned: this pool has assigned the port.'
                      type: boolean
                    port:
                      description: port is the number of the port.
                      format: int32
                      type: integer
                    protocol:
                      description: protocol is "TCP", "UDP" or "SCTP".
                      type: string
                    selector:
                      additionalProperties:
                        type: string
                      description: selector of the Service, if a pool has assigned
                        the port. A Service with the same pods may add the port.
                      type: object
                    service:
                      description: service is the namespace and name of the Service.
                        The API server, k0s and MicroK8s are "default/kubernetes".
                      type: string
                  required:
                  - port
                  - protocol
                  - service
                  type: object
                maxItems: 1000
                type: array
                x-kubernetes-list-type: atomic
              usedByHosts:
                description: |-
                  usedByHosts lists addresses of the pool that are not assigned, because a host outside the cluster had them first,
                  at most 100.
                items:
                  type: string
                maxItems: 100
                type: array
                x-kubernetes-list-type: atomic
            type: object
        required:
        - spec
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    app.kubernetes.io/part-of: herald
  name: l2advertisements.heraldlb.io
spec:
  group: heraldlb.io
  names:
    kind: L2Advertisement
    listKind: L2AdvertisementList
    plural: l2advertisements
    shortNames:
    - l2adv
    singular: l2advertisement
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.ipAddressPools
      name: Pools
      type: string
    - jsonPath: .spec.interfaces
      name: Interfaces
      type: string
    - jsonPath: .status.conditions[?(@.type=="Accepted")].status
      name: Accepted
      type: string
    - jsonPath: .status.conditions[?(@.type=="ResolvedRefs")].status
      name: Refs
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          L2Advertisement selects the pools whose addresses are announced with ARP and NDP, and the nodes and interfaces that
          announce them.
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
          spec:
            description: |-
              L2AdvertisementSpec is the desired state of an advertisement. An empty spec announces all pools from all nodes, on
              each interface whose subnet contains the address.
            properties:
              distribution:
                default: EntryNode
                description: |-
                  distribution controls which nodes serve the connections to the addresses. EntryNode: the owner of an address serves
                  all of them. AllNodes: each node serves a share, or with followPods each one that has endpoints. This requires
                  the steering container of the speakers.
                enum:
                - EntryNode
                - AllNodes
                type: string
              followPods:
                default: true
                description: |-
                  followPods prefers the nodes with ready endpoints of a Service with externalTrafficPolicy Cluster: as the owner,
                  and for TCP and UDP with distribution AllNodes. Its connections then depend on fewer nodes. preferredNodeSelectors come first.
                type: boolean
              interfaces:
                description: |-
                  interfaces lists the interfaces on which to announce the addresses, even if their subnets do not contain them. An
                  entry is a name or a shell pattern: eth*, eth?, bond[0-3], eth[!0]. If omitted, each interface whose subnet
                  contains the address is used.
                items:
                  maxLength: 63
                  minLength: 1
                  type: string
                  x-kubernetes-validations:
                  - message: must be the name of an interface or a pattern such as
                      eth*, eth? or bond[0-3], without spaces, slashes and backslashes
                    rule: self.matches(r'^([^][\\/\s]|\[\^?([^][\\/\s^-](-[^][\\/\s^-])?)+\])+$')
                maxItems: 256
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              ipAddressPoolSelectors:
                description: ipAddressPoolSelectors select pools by their labels.
                  At least one selector must match.
                items:
                  description: |-
                    A label selector is a label query over a set of resources. The result of matchLabels and
                    matchExpressions are ANDed. An empty label selector matches all objects. A null
                    label selector matches no objects.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label selector requirements.
                        The requirements are ANDed.
                      items:
                        description: |-
                          A label selector requirement is a selector that contains values, a key, and an operator that
                          relates the key and values.
                        properties:
                          key:
                            description: key is the label key that the selector applies
                              to.
                            type: string
                          operator:
                            description: |-
                              operator represents a key's relationship to a set of values.
                              Valid operators are In, NotIn, Exists and DoesNotExist.
                            type: string
                          values:
                            description: |-
                              values is an array of string values. If the operator is In or NotIn,
                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                              the values array must be empty. This array is replaced during a strategic
                              merge patch.
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: |-
                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              ipAddressPools:
                description: |-
                  ipAddressPools lists the pools to announce, in addition to those that ipAddressPoolSelectors match. If neither is
                  set, all pools are announced.
                items:
                  maxLength: 253
                  minLength: 1
                  type: string
                maxItems: 1024
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              nodeSelectors:
                description: |-
                  nodeSelectors select the nodes that can announce the addresses, by their labels. At least one selector must
                  match. If omitted, all nodes can announce them.
                items:
                  description: |-
                    A label selector is a label query over a set of resources. The result of matchLabels and
                    matchExpressions are ANDed. An empty label selector matches all objects. A null
                    label selector matches no objects.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label selector requirements.
                        The requirements are ANDed.
                      items:
                        description: |-
                          A label selector requirement is a selector that contains values, a key, and an operator that
                          relates the key and values.
                        properties:
                          key:
                            description: key is the label key that the selector applies
                              to.
                            type: string
                          operator:
                            description: |-
                              operator represents a key's relationship to a set of values.
                              Valid operators are In, NotIn, Exists and DoesNotExist.
                            type: string
                          values:
                            description: |-
                              values is an array of string values. If the operator is In or NotIn,
                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                              the values array must be empty. This array is replaced during a strategic
                              merge patch.
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: |-
                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              preferredNodeSelectors:
                description: |-
                  preferredNodeSelectors give weights to nodes. Of the nodes that can announce an address, the one with the highest
                  sum of matching weights is preferred.
                items:
                  description: PreferredNodeSelector gives a weight to the nodes that
                    it matches.
                  properties:
                    preference:
                      description: preference selects nodes by their labels.
                      properties:
                        matchExpressions:
                          description: matchExpressions is a list of label selector
                            requirements. The requirements are ANDed.
                          items:
                            description: |-
                              A label selector requirement is a selector that contains values, a key, and an operator that
                              relates the key and values.
                            properties:
                              key:
                                description: key is the label key that the selector
                                  applies to.
                                type: string
                              operator:
                                description: |-
                                  operator represents a key's relationship to a set of values.
                                  Valid operators are In, NotIn, Exists and DoesNotExist.
                                type: string
                              values:
                                description: |-
                                  values is an array of string values. If the operator is In or NotIn,
                                  the values array must be non-empty. If the operator is Exists or DoesNotExist,
                                  the values array must be empty. This array is replaced during a strategic
                                  merge patch.
                                items:
                                  type: string
                                type: array
                                x-kubernetes-list-type: atomic
                            required:
                            - key
                            - operator
                            type: object
                          type: array
                          x-kubernetes-list-type: atomic
                        matchLabels:
                          additionalProperties:
                            type: string
                          description: |-
                            matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                            map is equivalent to an element of matchExpressions, whose key field is "key", the
                            operator is "In", and the values array contains only "value". The requirements are ANDed.
                          type: object
                      type: object
                      x-kubernetes-map-type: atomic
                    weight:
                      description: weight of a node that matches preference.
                      format: int32
                      maximum: 100
                      minimum: 1
                      type: integer
                  required:
                  - preference
                  - weight
                  type: object
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
              rebalance:
                default: Never
                description: |-
                  rebalance controls when an address moves from a working owner to a preferred node. Never: the preference only
                  chooses new owners. OnPreference: the address moves as soon as preferredNodeSelectors prefer another node. Without
                  steering, that breaks its connections.
                enum:
                - Never
                - OnPreference
                type: string
              returnPath:
                default: Symmetric
                description: |-
                  returnPath controls on which path replies to requests from other networks leave. Symmetric: by the interface and the
                  router by which the request came. Routed: as the routes of the node say, for networks that are asymmetric on
                  purpose. Unless the return path of the speakers is turned on, all replies are routed.
                enum:
                - Symmetric
                - Routed
                type: string
              serviceSelectors:
                description: |-
                  serviceSelectors select Services by their labels. At least one selector must match. If omitted, the addresses of
                  all Services are announced.
                items:
                  description: |-
                    A label selector is a label query over a set of resources. The result of matchLabels and
                    matchExpressions are ANDed. An empty label selector matches all objects. A null
                    label selector matches no objects.
                  properties:
                    matchExpressions:
                      description: matchExpressions is a list of label selector requirements.
                        The requirements are ANDed.
                      items:
                        description: |-
                          A label selector requirement is a selector that contains values, a key, and an operator that
                          relates the key and values.
                        properties:
                          key:
                            description: key is the label key that the selector applies
                              to.
                            type: string
                          operator:
                            description: |-
                              operator represents a key's relationship to a set of values.
                              Valid operators are In, NotIn, Exists and DoesNotExist.
                            type: string
                          values:
                            description: |-
                              values is an array of string values. If the operator is In or NotIn,
                              the values array must be non-empty. If the operator is Exists or DoesNotExist,
                              the values array must be empty. This array is replaced during a strategic
                              merge patch.
                            items:
                              type: string
                            type: array
                            x-kubernetes-list-type: atomic
                        required:
                        - key
                        - operator
                        type: object
                      type: array
                      x-kubernetes-list-type: atomic
                    matchLabels:
                      additionalProperties:
                        type: string
                      description: |-
                        matchLabels is a map of {key,value} pairs. A single {key,value} in the matchLabels
                        map is equivalent to an element of matchExpressions, whose key field is "key", the
                        operator is "In", and the values array contains only "value". The requirements are ANDed.
                      type: object
                  type: object
                  x-kubernetes-map-type: atomic
                maxItems: 64
                minItems: 1
                type: array
                x-kubernetes-list-type: atomic
            type: object
          status:
            description: ConfigurationStatus is what the controller observed of a
              configuration object.
            properties:
              conditions:
                description: |-
                  conditions: "Accepted" says whether the object is accepted, and if not why; "ResolvedRefs" says whether all that
                  it names is in force too.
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
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    app.kubernetes.io/part-of: herald
  name: nodesummaries.heraldlb.io
spec:
  group: heraldlb.io
  names:
    kind: NodeSummary
    listKind: NodeSummaryList
    plural: nodesummaries
    singular: nodesummary
  scope: Cluster
  versions:
  - additionalPrinterColumns:
    - jsonPath: .ready
      name: Ready
      type: boolean
    - jsonPath: .unschedulable
      name: Unschedulable
      type: boolean
    - jsonPath: .draining
      name: Draining
      type: boolean
    - jsonPath: .addresses
      name: Addresses
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1beta1
    schema:
      openAPIV3Schema:
        description: |-
          NodeSummary is what speakers need to know of the other nodes. It has the name and the labels of its Node, and is deleted
          with it. Only the controller writes it, when something changes. Speakers watch it instead of the Node, which the kubelet
          updates every few minutes.
        properties:
          addresses:
            description: addresses lists the Node's addresses of type InternalIP,
              in the Node's order.
            items:
              type: string
            maxItems: 64
            type: array
            x-kubernetes-list-type: atomic
          apiVersion:
            description: |-
              APIVersion defines the versioned schema of this representation of an object.
              Servers should convert recognized schemas to the latest internal value, and
              may reject unrecognized values.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#resources
            type: string
          draining:
            description: 'draining: the Node is being deleted or shut down, or marked
              for a drain.'
            type: boolean
          kind:
            description: |-
              Kind is a string value representing the REST resource this object represents.
              Servers may infer this from the endpoint the client submits requests to.
              Cannot be updated.
              In CamelCase.
              More info: https://git.k8s.io/community/contributors/devel/sig-architecture/api-conventions.md#types-kinds
            type: string
          kubeletPort:
            description: kubeletPort is the port of the node's kubelet. Omitted if
              it is unknown.
            format: int32
            type: integer
          metadata:
            type: object
          networkUnavailable:
            description: 'networkUnavailable: the Node has the condition NetworkUnavailable.'
            type: boolean
          ready:
            description: 'ready: the Node has the condition Ready.'
            type: boolean
          taints:
            description: |-
              taints lists the Node's taints that keep pods away permanently. Kubernetes' own taints for conditions of nodes, such as
              `node.kubernetes.io/not-ready`, are omitted.
            items:
              description: |-
                The node this Taint is attached to has the "effect" on
                any pod that does not tolerate the Taint.
              properties:
                effect:
                  description: |-
                    Required. The effect of the taint on pods
                    that do not tolerate the taint.
                    Valid effects are NoSchedule, PreferNoSchedule and NoExecute.
                  type: string
                key:
                  description: Required. The taint key to be applied to a node.
                  type: string
                timeAdded:
                  description: TimeAdded represents the time at which the taint was
                    added.
                  format: date-time
                  type: string
                value:
                  description: The taint value corresponding to the taint key.
                  type: string
              required:
              - effect
              - key
              type: object
            type: array
            x-kubernetes-list-type: atomic
          unschedulable:
            description: 'unschedulable: the Node is cordoned.'
            type: boolean
        type: object
    served: true
    storage: true
    subresources: {}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
  labels:
    app.kubernetes.io/part-of: herald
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
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
---
apiVersion: v1
kind: ServiceAccount
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
rules:
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - create
- apiGroups:
  - coordination.k8s.io
  resourceNames:
  - herald-controller
  resources:
  - leases
  verbs:
  - get
  - update
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - create
- apiGroups:
  - ""
  resourceNames:
  - herald-gossip
  resources:
  - secrets
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
  namespace: herald-system
rules:
- apiGroups:
  - ""
  resources:
  - secrets
  verbs:
  - list
  - watch
- apiGroups:
  - apps
  resources:
  - daemonsets
  verbs:
  - list
- apiGroups:
  - ""
  resources:
  - namespaces
  - pods
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-view
  namespace: herald-system
rules:
- apiGroups:
  - ""
  resources:
  - pods
  - pods/log
  verbs:
  - get
  - list
- apiGroups:
  - ""
  resourceNames:
  - herald-config
  - herald-config-accepted
  - herald-config-status
  resources:
  - configmaps
  verbs:
  - get
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
rules:
- apiGroups:
  - ""
  resources:
  - services
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - services/status
  verbs:
  - patch
- apiGroups:
  - ""
  resources:
  - namespaces
  verbs:
  - list
  - watch
- apiGroups:
  - heraldlb.io
  resources:
  - ipaddresspools
  - l2advertisements
  - bgpadvertisements
  - bgppeers
  - bfdprofiles
  - communities
  verbs:
  - list
  - watch
- apiGroups:
  - heraldlb.io
  resources:
  - ipaddresspools/status
  - l2advertisements/status
  - bgpadvertisements/status
  - bgppeers/status
  - bfdprofiles/status
  - communities/status
  verbs:
  - patch
- apiGroups:
  - heraldlb.io
  resources:
  - speakers
  - announcementslices
  verbs:
  - list
  - watch
- apiGroups:
  - heraldlb.io
  resources:
  - nodesummaries
  verbs:
  - list
  - watch
  - create
  - update
- apiGroups:
  - ""
  resources:
  - nodes
  verbs:
  - list
  - watch
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-pods
rules:
- apiGroups:
  - ""
  resources:
  - pods
  verbs:
  - list
- apiGroups:
  - ""
  resources:
  - pods/status
  verbs:
  - patch
- apiGroups:
  - coordination.k8s.io
  resources:
  - leases
  verbs:
  - list
  - watch
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
rules:
- apiGroups:
  - ""
  resources:
  - services
  - nodes
  verbs:
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - list
  - watch
- apiGroups:
  - heraldlb.io
  resources:
  - ipaddresspools
  - l2advertisements
  - bgpadvertisements
  - bgppeers
  - bfdprofiles
  - communities
  - nodesummaries
  verbs:
  - list
  - watch
- apiGroups:
  - heraldlb.io
  resources:
  - speakers
  verbs:
  - list
  - watch
  - create
  - delete
- apiGroups:
  - heraldlb.io
  resources:
  - speakers/status
  verbs:
  - update
- apiGroups:
  - heraldlb.io
  resources:
  - announcementslices
  verbs:
  - list
  - watch
  - create
  - update
  - delete
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - create
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-view
rules:
- apiGroups:
  - heraldlb.io
  resources:
  - '*'
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - ""
  resources:
  - services
  - nodes
  - namespaces
  verbs:
  - get
  - list
  - watch
- apiGroups:
  - discovery.k8s.io
  resources:
  - endpointslices
  verbs:
  - list
  - watch
- apiGroups:
  - apps
  resources:
  - deployments
  - daemonsets
  verbs:
  - get
  - list
- apiGroups:
  - events.k8s.io
  resources:
  - events
  verbs:
  - list
  - watch
- apiGroups:
  - cilium.io
  resources:
  - ciliumloadbalancerippools
  verbs:
  - list
- apiGroups:
  - crd.projectcalico.org
  resources:
  - ippools
  verbs:
  - list
- apiGroups:
  - crd.projectcalico.org
  resourceNames:
  - default
  resources:
  - kubecontrollersconfigurations
  verbs:
  - get
- apiGroups:
  - ""
  resourceNames:
  - cilium-config
  resources:
  - configmaps
  verbs:
  - get
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: herald-controller
subjects:
- kind: ServiceAccount
  name: herald-controller
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
  namespace: herald-system
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: herald-speaker
subjects:
- kind: ServiceAccount
  name: herald-speaker
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: herald-controller
subjects:
- kind: ServiceAccount
  name: herald-controller
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-pods
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: herald-controller-pods
subjects:
- kind: ServiceAccount
  name: herald-controller
  namespace: herald-system
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: herald-speaker
subjects:
- kind: ServiceAccount
  name: herald-speaker
  namespace: herald-system
---
apiVersion: apps/v1
kind: Deployment
metadata:
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/name: herald
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
spec:
  replicas: 2
  selector:
    matchLabels:
      app.kubernetes.io/component: controller
      app.kubernetes.io/name: herald
  template:
    metadata:
      labels:
        app.kubernetes.io/component: controller
        app.kubernetes.io/name: herald
        heraldlb.io/manifest-revision: "6"
    spec:
      containers:
      - env:
        - name: HERALD_METRICS_BIND
          value: :7480
        image: localhost/herald-controller:dev
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 10
          timeoutSeconds: 10
        name: controller
        ports:
        - containerPort: 7480
          name: metrics
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: metrics
          periodSeconds: 2
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 50m
            memory: 48Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            drop:
            - ALL
          readOnlyRootFilesystem: true
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: system-cluster-critical
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: herald-controller
      terminationGracePeriodSeconds: 10
      tolerations:
      - effect: NoSchedule
        key: node-role.kubernetes.io/control-plane
        operator: Exists
      topologySpreadConstraints:
      - labelSelector:
          matchLabels:
            app.kubernetes.io/component: controller
            app.kubernetes.io/name: herald
        matchLabelKeys:
        - pod-template-hash
        maxSkew: 1
        topologyKey: kubernetes.io/hostname
        whenUnsatisfiable: ScheduleAnyway
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  labels:
    app.kubernetes.io/component: controller
    app.kubernetes.io/name: herald
    app.kubernetes.io/part-of: herald
  name: herald-controller
  namespace: herald-system
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      app.kubernetes.io/component: controller
      app.kubernetes.io/name: herald
  unhealthyPodEvictionPolicy: AlwaysAllow
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-pods
  namespace: herald-system
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:herald-controller$')
    name: the-controller
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - pods/status
      scope: '*'
  validations:
  - expression: object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({})
      && object.metadata.?annotations.orValue({}) == oldObject.metadata.?annotations.orValue({})
      && object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
      && object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([])
    message: Herald's controller cannot change metadata of pods
    reason: Forbidden
  - expression: size(variables.is) == size(variables.was) && variables.is.all(k, k
      == 'conditions' || k in variables.was && variables.is[k] == variables.was[k])
      && size(variables.has) == size(variables.had) && variables.has.all(c, c.type
      == 'Ready' || c in variables.had)
    message: Herald's controller can change only the condition Ready in the status
      of a pod
    reason: Forbidden
  - expression: variables.has.all(c, c.type != 'Ready' || variables.had.exists(h,
      h == c || h.type == 'Ready' && ( h.status == 'True' && c.status == 'False' &&
      c.?reason.orValue('') == 'HeraldNodeUnreachable' || h.status == 'False' && c.status
      == 'True' && h.?reason.orValue('') == 'HeraldNodeUnreachable')))
    message: Herald's controller can set the condition Ready of pods only to False
      with the reason HeraldNodeUnreachable, and back to True
    reason: Forbidden
  variables:
  - expression: dyn(oldObject.status)
    name: was
  - expression: dyn(object.status)
    name: is
  - expression: oldObject.status.?conditions.orValue([])
    name: had
  - expression: object.status.?conditions.orValue([])
    name: has
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-services
  namespace: herald-system
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:herald-controller$')
    name: the-controller
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - services/status
      scope: '*'
  validations:
  - expression: object.metadata.?labels.orValue({}) == oldObject.metadata.?labels.orValue({})
      && (object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
      || has(oldObject.metadata.deletionTimestamp) && object.metadata.?finalizers.orValue([])
      == oldObject.metadata.?finalizers.orValue([]).filter(f, f != 'service.kubernetes.io/load-balancer-cleanup'))
      && object.metadata.?ownerReferences.orValue([]) == oldObject.metadata.?ownerReferences.orValue([])
    message: Herald's controller cannot change labels, finalizers or owners of Services
    reason: Forbidden
  - expression: variables.has.all(k, k in variables.own || k in variables.had && variables.had[k]
      == variables.has[k]) && variables.had.all(k, k in variables.own || k in variables.has)
    message: Herald's controller can change only the annotations heraldlb.io/pool
      and heraldlb.io/allocated-addresses of Services
    reason: Forbidden
  variables:
  - expression: oldObject.metadata.?annotations.orValue({})
    name: had
  - expression: object.metadata.?annotations.orValue({})
    name: has
  - expression: '[''heraldlb.io/pool'', ''heraldlb.io/allocated-addresses'']'
    name: own
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-reserved-ports
  namespace: herald-system
spec:
  failurePolicy: Ignore
  matchConditions:
  - expression: 'object.spec.type == ''LoadBalancer'' && oldObject.?status.?conditions.orValue([]).exists(c,
      c.type == ''heraldlb.io/Allocated'' && c.message.matches(''^(Holds [^;]*; u|U)ses
      addresses of nodes: ''))'
    name: has-addresses-of-nodes
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - services
      scope: '*'
  validations:
  - expression: size(variables.refused) == 0
    messageExpression: '''the Service has addresses of nodes, where SSH, Kubernetes
      or Herald needs port '' + string(variables.refused[0].port) + '': use another
      port, or first move the Service to another pool'''
    reason: Forbidden
  variables:
  - expression: '{22: true, 179: true, 2379: true, 2380: true, 2381: true, 2382: true,
      3784: true, 4784: true, 4789: true, 6081: true, 6443: true, 6444: true, 7480:
      true, 7481: true, 7482: true, 7947: true, 7948: true, 8472: true, 9345: true,
      10248: true, 10249: true, 10250: true, 10251: true, 10252: true, 10253: true,
      10254: true, 10255: true, 10256: true, 10257: true, 10258: true, 10259: true}'
    name: reserved
  - expression: oldObject.spec.ports.filter(p, p.port in variables.reserved)
    name: before
  - expression: object.spec.ports.filter(p, p.port in variables.reserved)
    name: after
  - expression: variables.after.filter(p, !variables.before.exists(o, o.port == p.port
      && o.protocol == p.protocol))
    name: refused
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-pool-in-use
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: '!has(oldObject.metadata.annotations) || !(''heraldlb.io/allow-release''
      in oldObject.metadata.annotations) || oldObject.metadata.annotations[''heraldlb.io/allow-release'']
      != ''true'''
    name: release-not-allowed
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - heraldlb.io
      apiVersions:
      - '*'
      operations:
      - DELETE
      resources:
      - ipaddresspools
      scope: '*'
  validations:
  - expression: variables.ipv4 + variables.ipv6 == 0
    messageExpression: '''Services have '' + string(variables.ipv4) + '' IPv4 and
      '' + string(variables.ipv6) + '' IPv6 addresses of pool '' + oldObject.metadata.name
      + '', and would lose them. The annotation heraldlb.io/pool of the Services names
      it. '' + ''Set spec.drain: true and wait until they have released them, or annotate
      the pool with '' + ''heraldlb.io/allow-release: "true" to remove the addresses
      now'''
    reason: Forbidden
  variables:
  - expression: 'has(oldObject.status) && has(oldObject.status.ipv4) ? oldObject.status.ipv4.assigned
      : 0'
    name: ipv4
  - expression: 'has(oldObject.status) && has(oldObject.status.ipv6) ? oldObject.status.ipv6.assigned
      : 0'
    name: ipv6
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-pool-ports
spec:
  failurePolicy: Ignore
  matchConditions:
  - expression: has(object.spec.nodes) && object.metadata.?annotations[?'heraldlb.io/allow-release'].orValue('')
      != 'true'
    name: release-not-allowed
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - heraldlb.io
      apiVersions:
      - '*'
      operations:
      - UPDATE
      resources:
      - ipaddresspools
      scope: '*'
  validations:
  - expression: size(variables.removed) == 0
    messageExpression: '''Service '' + variables.removed[0].service + '' has port
      '' + string(variables.removed[0].port) + '', and would lose its addresses. Keep
      the port in spec.nodes.ports, change the Service first, or annotate the pool
      with '' + ''heraldlb.io/allow-release: "true"'''
    reason: Forbidden
  variables:
  - expression: object.spec.nodes.ports.map(entry, string(entry).split('-').map(n,
      int(n)))
    name: ranges
  - expression: oldObject.?status.?portsInUse.orValue([]).filter(u, u.?assigned.orValue(false)
      && !variables.ranges.exists(r, r[0] <= u.port && u.port <= r[size(r) - 1]))
    name: removed
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-service-ports
spec:
  failurePolicy: Ignore
  matchConditions:
  - expression: 'has(params.spec.nodes) && object.spec.type == ''LoadBalancer'' &&
      oldObject.?status.?conditions.orValue([]).exists(c, c.type == ''heraldlb.io/Allocated''
      && c.message.matches(''^(Holds [^;]*; u|U)ses addresses of nodes: ''))'
    name: has-addresses-of-nodes
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - ""
      apiVersions:
      - v1
      operations:
      - UPDATE
      resources:
      - services
      scope: '*'
  paramKind:
    apiVersion: heraldlb.io/v1beta1
    kind: IPAddressPool
  validations:
  - expression: size(variables.unlisted) == 0
    messageExpression: '''the Service would lose its addresses, because port '' +
      string(variables.unlisted[0].port) + '' is not in spec.nodes.ports of pool ''
      + params.metadata.name + '': add it there first, or use another port'''
    reason: Forbidden
  - expression: size(variables.taken) == 0
    messageExpression: '''the Service would lose its addresses, because Service ''
      + variables.taken[0].service + '' uses port '' + string(variables.taken[0].port)
      + '' there: use another port, or first remove it from that Service'''
    reason: Forbidden
  variables:
  - expression: 'oldObject.status.conditions.exists(c, c.type == ''heraldlb.io/Allocated''
      && (c.message.find(''^(Holds [^;]*; u|U)ses addresses of nodes: [^;]*'') + ''
      '').contains('' from pool '' + params.metadata.name + '' ''))'
    name: hasPool
  - expression: '[oldObject, object].map(s, s.metadata.?annotations[?''heraldlb.io/address-pool'']
      .or(s.metadata.?annotations[?''metallb.io/address-pool'']) .or(s.metadata.?annotations[?''metallb.universe.tf/address-pool''])
      .orValue('''').split('','').map(name, name.trim()).filter(name, name != ''''))'
    name: pools
  - expression: '[oldObject, object].map(s, s.metadata.?annotations[?''heraldlb.io/addresses'']
      .or(s.metadata.?annotations[?''metallb.io/loadBalancerIPs'']) .or(s.metadata.?annotations[?''metallb.universe.tf/loadBalancerIPs''])
      .orValue('''').trim() + s.spec.?loadBalancerIP.orValue(''''))'
    name: addresses
  - expression: 'size(variables.pools[1]) > 0 ? !(params.metadata.name in variables.pools[1])
      : !(variables.addresses[1] in ['''', variables.addresses[0]]) || size(variables.pools[0])
      > 0 && !params.spec.?autoAssign.orValue(true)'
    name: leaves
  - expression: variables.hasPool && !variables.leaves || variables.pools[1] == [params.metadata.name]
    name: needsPool
  - expression: object.spec.ports.filter(p, variables.needsPool && !oldObject.spec.ports.exists(o,
      o.port == p.port && o.protocol == p.protocol))
    name: added
  - expression: params.spec.nodes.ports.map(entry, string(entry).split('-').map(n,
      int(n)))
    name: ranges
  - expression: variables.added.filter(p, !variables.ranges.exists(r, r[0] <= p.port
      && p.port <= r[size(r) - 1]))
    name: unlisted
  - expression: params.?status.?portsInUse.orValue([]).filter(u, variables.added.exists(p,
      p.port == u.port && p.protocol == u.protocol) && !(u.service == object.metadata.namespace
      + '/' + object.metadata.name || u.service.startsWith(object.metadata.namespace
      + '/') && has(u.selector) && u.selector == object.spec.?selector.orValue({})))
    name: taken
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker-own-node
spec:
  failurePolicy: Fail
  matchConditions:
  - expression: request.userInfo.username.matches('^system:serviceaccount:[^:]+:herald-speaker$')
    name: a-speaker
  matchConstraints:
    matchPolicy: Equivalent
    namespaceSelector: {}
    objectSelector: {}
    resourceRules:
    - apiGroups:
      - heraldlb.io
      apiVersions:
      - '*'
      operations:
      - CREATE
      - UPDATE
      - DELETE
      resources:
      - speakers
      - speakers/status
      - announcementslices
      scope: '*'
  validations:
  - expression: variables.node != ''
    message: this token contains no node name; speakers must use the token of their
      pod, which contains it since Kubernetes 1.32
    reason: Forbidden
  - expression: request.resource.resource != 'speakers' || variables.object.metadata.name
      == variables.node
    messageExpression: '''the speaker of node '' + variables.node + '' can write only
      the Speaker with the same name'''
    reason: Forbidden
  - expression: request.resource.resource != 'announcementslices' || variables.object.nodeName
      == variables.node && (oldObject == null || oldObject.nodeName == variables.node)
      && (request.operation == 'DELETE' || variables.object.metadata.name.startsWith(variables.prefix)
      && variables.object.metadata.name.substring(size(variables.prefix)).matches('^(0|[1-9][0-9]{0,3})$'))
    messageExpression: '''the speaker of node '' + variables.node + '' can write only
      AnnouncementSlices with this nodeName, named '' + variables.prefix + '' and
      a number from 0 to 9999'''
    reason: Forbidden
  - expression: object == null || !has(object.metadata.finalizers) || object.metadata.finalizers.all(f,
      oldObject != null && has(oldObject.metadata.finalizers) && f in oldObject.metadata.finalizers)
    message: speakers cannot add finalizers, which would keep their objects after
      the Node is deleted
    reason: Forbidden
  variables:
  - expression: '''authentication.kubernetes.io/node-name'' in request.userInfo.extra
      ? request.userInfo.extra[''authentication.kubernetes.io/node-name''][0] : '''''
    name: node
  - expression: 'object != null ? object : oldObject'
    name: object
  - expression: variables.node + '-'
    name: prefix
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-pods
  namespace: herald-system
spec:
  policyName: herald-controller-pods
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-controller-services
  namespace: herald-system
spec:
  policyName: herald-controller-services
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-reserved-ports
  namespace: herald-system
spec:
  policyName: herald-reserved-ports
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-pool-in-use
spec:
  policyName: herald-pool-in-use
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-pool-ports
spec:
  policyName: herald-pool-ports
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-service-ports
spec:
  paramRef:
    parameterNotFoundAction: Allow
    selector: {}
  policyName: herald-service-ports
  validationActions:
  - Deny
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  labels:
    app.kubernetes.io/part-of: herald
  name: herald-speaker-own-node
spec:
  policyName: herald-speaker-own-node
  validationActions:
  - Deny
---
apiVersion: apps/v1
kind: DaemonSet
metadata:
  labels:
    app.kubernetes.io/component: speaker
    app.kubernetes.io/name: herald
    app.kubernetes.io/part-of: herald
  name: herald-speaker
  namespace: herald-system
spec:
  selector:
    matchLabels:
      app.kubernetes.io/component: speaker
      app.kubernetes.io/name: herald
  template:
    metadata:
      labels:
        app.kubernetes.io/component: speaker
        app.kubernetes.io/name: herald
        heraldlb.io/manifest-revision: "6"
    spec:
      containers:
      - env:
        - name: HERALD_NODE_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: spec.nodeName
        - name: HERALD_METRICS_BIND
          value: :7481
        - name: HERALD_STEERING_SOCKET
          value: /run/herald/steering.sock
        - name: HERALD_POD_NAME
          valueFrom:
            fieldRef:
              apiVersion: v1
              fieldPath: metadata.name
        image: localhost/herald-speaker:dev
        imagePullPolicy: IfNotPresent
        livenessProbe:
          failureThreshold: 3
          httpGet:
            path: /healthz
            port: metrics
          periodSeconds: 10
          timeoutSeconds: 10
        name: speaker
        ports:
        - containerPort: 7481
          name: metrics
        - containerPort: 7947
          name: gossip-tcp
          protocol: TCP
        - containerPort: 7947
          name: gossip-udp
          protocol: UDP
        readinessProbe:
          failureThreshold: 2
          httpGet:
            path: /readyz
            port: metrics
          periodSeconds: 2
        resources:
          limits:
            memory: 512Mi
          requests:
            cpu: 50m
            memory: 64Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            add:
            - NET_RAW
            drop:
            - ALL
          readOnlyRootFilesystem: true
        volumeMounts:
        - mountPath: /run/herald
          name: steering
      - args:
        - steer
        env:
        - name: HERALD_HEALTH_BIND
          value: 127.0.0.1:7482
        image: localhost/herald-speaker:dev
        imagePullPolicy: IfNotPresent
        livenessProbe:
          httpGet:
            host: 127.0.0.1
            path: /healthz
            port: 7482
          periodSeconds: 5
          terminationGracePeriodSeconds: 1
          timeoutSeconds: 3
        name: steering
        resources:
          limits:
            memory: 256Mi
          requests:
            cpu: 10m
            memory: 32Mi
        securityContext:
          allowPrivilegeEscalation: false
          capabilities:
            add:
            - NET_ADMIN
            - NET_RAW
            drop:
            - ALL
          readOnlyRootFilesystem: true
          runAsGroup: 0
        volumeMounts:
        - mountPath: /run/herald
          name: steering
        - mountPath: /var/run/secrets/kubernetes.io/serviceaccount
          name: steering
          readOnly: true
          subPath: no-token
      hostNetwork: true
      nodeSelector:
        kubernetes.io/os: linux
      priorityClassName: system-node-critical
      securityContext:
        runAsGroup: 65532
        runAsNonRoot: true
        runAsUser: 65532
        seccompProfile:
          type: RuntimeDefault
      serviceAccountName: herald-speaker
      terminationGracePeriodSeconds: 10
      tolerations:
      - effect: NoSchedule
        operator: Exists
      - effect: NoExecute
        operator: Exists
      volumes:
      - emptyDir:
          medium: Memory
          sizeLimit: 1Mi
        name: steering
  updateStrategy:
    rollingUpdate:
      maxUnavailable: 1
    type: RollingUpdate
