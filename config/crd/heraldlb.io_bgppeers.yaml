---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
