# docs/alerts.md contains the solution for each alert. Severity critical: users are affected now, or by the next failure. Severity
# warning: solve it within a day.
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {name: herald}
spec:
  groups:
  - name: herald-controller
    rules:
    - alert: HeraldNoController
      expr: absent(herald_controller_leading == 1)
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: No Herald controller assigns addresses
        description: New Services get no address until a controller is running. Existing Services keep theirs.
    - alert: HeraldServicesWaiting
      expr: sum by (namespace) (herald_services{state="waiting"}) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: Services are waiting for an address
        description: Services have been without an address for ten minutes. Currently {{ $value }} are waiting.
    - alert: HeraldServicesUnreachable
      expr: sum by (namespace) (herald_services_reachability{state="unreached"}) > 0
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: Services do not answer other nodes
        description: For two minutes, other nodes have not reached all Services as clients would. Currently {{ $value }} are affected.
    - alert: HeraldPoolNearlyFull
      expr: |
        (herald_pool_addresses_in_use - herald_pool_addresses_outside) / herald_pool_addresses > 0.9
          and herald_pool_addresses >= 10
      for: 15m
      labels: {severity: warning}
      annotations:
        summary: A pool is nearly full
        description: '{{ $value | humanizePercentage }} of the {{ $labels.family }} addresses of pool {{ $labels.pool }} are in use.'
    - alert: HeraldLeaseNotRenewed
      expr: sum by (namespace, pool) (herald_pool_leases{state="not_renewed"}) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: DHCP leases are not renewed
        description: For ten minutes, {{ $value }} leases of pool {{ $labels.pool }} have not been renewed.
    - alert: HeraldLeaseEnded
      expr: sum by (namespace, pool) (herald_pool_leases{state="ended"}) > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: DHCP leases have ended
        description: '{{ $value }} leases of pool {{ $labels.pool }} have ended. The server may give the addresses of Services to other hosts.'
    - alert: HeraldConfigurationRefused
      expr: |
        sum by (namespace, kind) (herald_config_objects{state="refused"}) > 0
          or max by (namespace) (1 - herald_config_accepted) > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: Some configuration objects are not accepted
        description: Objects of kind {{ or $labels.kind "ConfigMap" }} are rejected. Their last accepted version stays in force.
    - alert: HeraldWritesFail
      expr: sum by (namespace, resource) (rate(herald_status_writes_total{result="error"}[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: The controller cannot write status
        description: Writes of {{ $labels.resource }} have failed for ten minutes and are being retried. New addresses may be missing from Services.
    - alert: HeraldAddressesReplaced
      expr: sum by (namespace) (increase(herald_service_addresses_replaced_total[15m])) > 3
      labels: {severity: critical}
      annotations:
        summary: Another client replaces addresses of Services
        description: Addresses that the controller assigned were replaced {{ $value | printf "%.0f" }} times in 15 minutes. A second load balancer probably serves the same Services.
  - name: herald-speaker
    rules:
    - alert: HeraldNoSpeakers
      expr: absent(herald_gossip_ready)
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: No speaker reports metrics
        description: Either no speaker is running, and no address is announced, or Prometheus cannot reach them.
    - alert: HeraldSpeakerNotReady
      expr: herald_gossip_ready == 0
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: A speaker announces nothing
        description: The speaker of node {{ $labels.instance }} has not joined the other speakers for five minutes.
    - alert: HeraldSpeakersMissing
      expr: herald_gossip_members < herald_gossip_wanted_members
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: Speakers are missing
        description: The speaker of node {{ $labels.instance }} reaches only {{ $value }} speakers, including itself. Each node should have one.
    - alert: HeraldSpeakerWritesFail
      expr: sum by (namespace, instance, resource) (rate(herald_report_writes_total{result="error"}[5m])) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: A speaker cannot write its status
        description: Writes of {{ $labels.resource }} by the speaker of node {{ $labels.instance }} have failed for ten minutes and are being retried. The node's reported state may be out of date.
    - alert: HeraldGossipUDPBlocked
      expr: herald_gossip_udp_blocked_members > 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: A firewall between nodes drops UDP
        description: The speaker of node {{ $labels.instance }} has not reached {{ $value }} other speakers by UDP for two minutes, while TCP works. Addresses move seconds late.
    - alert: HeraldServicePathDown
      expr: herald_service_path_down == 1
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: A node's service proxy is down
        description: kube-proxy of node {{ $labels.instance }}, or its replacement, is down. Other nodes have taken over its addresses.
    - alert: HeraldSteeringStopped
      expr: herald_steering_failed == 1 and on (namespace, instance) max_over_time(herald_steering_active[7d]) == 1
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: A node has stopped steering
        description: Node {{ $labels.instance }} has not steered for five minutes. Its connections break when an address moves.
  - name: herald-layer2
    rules:
    - alert: HeraldLinkSilent
      expr: herald_layer2_silent_interfaces > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: No neighbor answers on an interface of a node
        description: No neighbor has answered on {{ $value }} interfaces of node {{ $labels.instance }} for five minutes. Other nodes announce the addresses of these networks.
    - alert: HeraldAddressConflict
      expr: herald_layer2_conflicts > 0
      for: 1m
      labels: {severity: critical}
      annotations:
        summary: A host outside the cluster uses the address of a Service
        description: '{{ $value }} addresses of node {{ $labels.instance }} are also used by another host on the network, which receives part of the traffic.'
    - alert: HeraldKernelAnswers
      expr: herald_layer2_kernel_addresses > 0
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: A node's kernel answers for addresses of Services
        description: '{{ $value }} addresses of Services are bound to an interface of node {{ $labels.instance }}. Its kernel keeps answering when they move.'
    - alert: HeraldSocketsFail
      expr: herald_layer2_sockets_failed > 0
      for: 5m
      labels: {severity: critical}
      annotations:
        summary: A speaker cannot send on an interface
        description: '{{ $value }} {{ $labels.protocol }} sockets of node {{ $labels.instance }} cannot be opened.'
    - alert: HeraldPacketsDropped
      expr: rate(herald_layer2_dropped_total[5m]) > 0
      for: 10m
      labels: {severity: warning}
      annotations:
        summary: A speaker drops ARP or NDP packets
        description: The speaker of node {{ $labels.instance }} has dropped {{ $labels.protocol }} packets for ten minutes, because it is too slow.
    - alert: HeraldAddressesMoveOften
      expr: |
        sum by (namespace, reason) (increase(herald_layer2_takeovers_total{reason!~"Unclaimed|PodElsewhere|Cordoned"}[15m]))
          > on (namespace) group_left () 3 * max_over_time(sum by (namespace) (herald_layer2_announced_addresses)[15m:1m])
      labels: {severity: warning}
      annotations:
        summary: Addresses move repeatedly
        description: Owners changed {{ $value | humanize }} times in 15 minutes because of {{ $labels.reason }}. Each change broke connections.
  - name: herald-bgp
    rules:
    - alert: HeraldBGPSessionDown
      expr: herald_bgp_session_up == 0 unless on (namespace, instance, peer) herald_bgp_session_state{state="Disabled"}
      for: 2m
      labels: {severity: critical}
      annotations:
        summary: A BGP session is down
        description: Node {{ $labels.instance }} has had no BGP session with peer {{ $labels.peer }} for two minutes, so it receives no traffic from there.
    - alert: HeraldBGPSessionFlaps
      expr: increase(herald_bgp_sessions_established_total[15m]) > 3
      labels: {severity: warning}
      annotations:
        summary: A BGP session is unstable
        description: The session of node {{ $labels.instance }} with peer {{ $labels.peer }} was established {{ $value | humanize }} times in 15 minutes.
    - alert: HeraldBGPPrefixLimitNear
      expr: herald_bgp_received_prefixes > 0.25 * (herald_bgp_prefix_limit > 0)
      for: 5m
      labels: {severity: warning}
      annotations:
        summary: A router sends too many prefixes
        description: Peer {{ $labels.peer }} sends node {{ $labels.instance }} {{ $value | humanize }} prefixes, which Herald does not use. Above the limit, the session is closed.
    - alert: HeraldBFDSessionDown
      expr: herald_bfd_session_up == 0
      for: 2m
      labels: {severity: warning}
      annotations:
        summary: A BFD session is down
        description: Node {{ $labels.instance }} has had no BFD session with peer {{ $labels.peer }} for two minutes. Only BGP's hold timer detects a broken path.
