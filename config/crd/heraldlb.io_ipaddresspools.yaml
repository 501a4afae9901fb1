---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  annotations:
    controller-gen.kubebuilder.io/version: v0.23.0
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
