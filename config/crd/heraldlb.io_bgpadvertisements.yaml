---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
