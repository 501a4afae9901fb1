# Tests for promtool, run by the Go tests in this directory: when each alert fires, and when it does not. The labels are those of series
# from a lab.
evaluation_interval: 1m
tests:
- name: the controllers are gone, and one comes back
  interval: 1m
  input_series:
  - {series: 'herald_controller_leading{job="herald-controller",namespace="herald-system",instance="c1"}', values: '1x3 stale _x4 1x5'}
  - {series: 'herald_controller_leading{job="herald-controller",namespace="herald-system",instance="c2"}', values: '0x13'}
  alert_rule_test:
  - {alertname: HeraldNoController, eval_time: 3m}
  - alertname: HeraldNoController
    eval_time: 7m
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: No Herald controller assigns addresses
        description: New Services get no address until a controller is running. Existing Services keep theirs.
  - {alertname: HeraldNoController, eval_time: 12m}

- name: two Services wait for ten minutes, in the eyes of the controller that works
  interval: 1m
  input_series:
  - {series: 'herald_services{job="herald-controller",namespace="herald-system",instance="c1",state="waiting"}', values: '0 2x15 0x5'}
  - {series: 'herald_services{job="herald-controller",namespace="herald-system",instance="c2",state="waiting"}', values: '0x20'}
  - {series: 'herald_services{job="herald-controller",namespace="herald-system",instance="c1",state="assigned"}', values: '5x20'}
  alert_rule_test:
  - {alertname: HeraldServicesWaiting, eval_time: 10m}
  - alertname: HeraldServicesWaiting
    eval_time: 12m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: herald-system}
      exp_annotations:
        summary: Services are waiting for an address
        description: Services have been without an address for ten minutes. Currently 2 are waiting.
  - {alertname: HeraldServicesWaiting, eval_time: 18m}

- name: a Service does not answer other nodes for some minutes
  interval: 1m
  input_series:
  - {series: 'herald_services_reachability{job="herald-controller",namespace="herald-system",instance="c1",state="unreached"}', values: '0x3 1x6 0x5'}
  - {series: 'herald_services_reachability{job="herald-controller",namespace="herald-system",instance="c1",state="reached"}', values: '5x15'}
  alert_rule_test:
  - {alertname: HeraldServicesUnreachable, eval_time: 5m}
  - alertname: HeraldServicesUnreachable
    eval_time: 8m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: herald-system}
      exp_annotations:
        summary: Services do not answer other nodes
        description: For two minutes, other nodes have not reached all Services as clients would. Currently 1 are affected.
  - {alertname: HeraldServicesUnreachable, eval_time: 12m}

- name: a pool fills up; those who hold addresses outside of it do not count, and a pool of one address is no news
  interval: 1m
  input_series:
  - {series: 'herald_pool_addresses{job="herald-controller",namespace="herald-system",instance="c1",pool="lan",family="IPv4"}', values: '100x40'}
  - {series: 'herald_pool_addresses_in_use{job="herald-controller",namespace="herald-system",instance="c1",pool="lan",family="IPv4"}', values: '95x20 97x20'}
  - {series: 'herald_pool_addresses_outside{job="herald-controller",namespace="herald-system",instance="c1",pool="lan",family="IPv4"}', values: '5x40'}
  - {series: 'herald_pool_addresses{job="herald-controller",namespace="herald-system",instance="c1",pool="vip",family="IPv4"}', values: '1x40'}
  - {series: 'herald_pool_addresses_in_use{job="herald-controller",namespace="herald-system",instance="c1",pool="vip",family="IPv4"}', values: '1x40'}
  - {series: 'herald_pool_addresses_outside{job="herald-controller",namespace="herald-system",instance="c1",pool="vip",family="IPv4"}', values: '0x40'}
  alert_rule_test:
  - {alertname: HeraldPoolNearlyFull, eval_time: 20m}
  - alertname: HeraldPoolNearlyFull
    eval_time: 40m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-controller, namespace: herald-system, instance: c1, pool: lan, family: IPv4}
      exp_annotations:
        summary: A pool is nearly full
        description: 92% of the IPv4 addresses of pool lan are in use.

- name: an object is refused, and then a ConfigMap
  interval: 1m
  input_series:
  - {series: 'herald_config_objects{job="herald-controller",namespace="herald-system",instance="c1",kind="BGPPeer",state="refused"}', values: '1x10 0x30'}
  - {series: 'herald_config_objects{job="herald-controller",namespace="herald-system",instance="c1",kind="BGPPeer",state="accepted"}', values: '1x10 2x30'}
  - {series: 'herald_config_accepted{job="herald-controller",namespace="herald-system",instance="c1"}', values: '1x20 0x20'}
  - {series: 'herald_config_accepted{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '1x20 0x20'}
  alert_rule_test:
  - alertname: HeraldConfigurationRefused
    eval_time: 6m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: herald-system, kind: BGPPeer}
      exp_annotations:
        summary: Some configuration objects are not accepted
        description: Objects of kind BGPPeer are rejected. Their last accepted version stays in force.
  - {alertname: HeraldConfigurationRefused, eval_time: 18m}
  - alertname: HeraldConfigurationRefused
    eval_time: 30m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: herald-system}
      exp_annotations:
        summary: Some configuration objects are not accepted
        description: Objects of kind ConfigMap are rejected. Their last accepted version stays in force.

- name: writes conflict, which is ordinary, and then fail
  interval: 1m
  input_series:
  - {series: 'herald_status_writes_total{job="herald-controller",namespace="herald-system",instance="c1",resource="services",result="conflict"}', values: '0+1x60'}
  - {series: 'herald_status_writes_total{job="herald-controller",namespace="herald-system",instance="c1",resource="services",result="error"}', values: '0x20 1+2x40'}
  alert_rule_test:
  - {alertname: HeraldWritesFail, eval_time: 20m}
  - alertname: HeraldWritesFail
    eval_time: 35m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: herald-system, resource: services}
      exp_annotations:
        summary: The controller cannot write status
        description: Writes of services have failed for ten minutes and are being retried. New addresses may be missing from Services.

- name: an address is replaced once, and then again and again by two controllers that both serve a Service
  interval: 1m
  input_series:
  - {series: 'herald_service_addresses_replaced_total{job="herald-controller",namespace="herald-system",instance="c1"}', values: '0x5 1x30 1+2x5 11x20'}
  - {series: 'herald_service_addresses_replaced_total{job="herald-controller",namespace="herald-system",instance="c2"}', values: '0x60'}
  alert_rule_test:
  - {alertname: HeraldAddressesReplaced, eval_time: 10m}
  - alertname: HeraldAddressesReplaced
    eval_time: 42m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: herald-system}
      exp_annotations:
        summary: Another client replaces addresses of Services
        description: Addresses that the controller assigned were replaced 11 times in 15 minutes. A second load balancer probably serves the same Services.
  - {alertname: HeraldAddressesReplaced, eval_time: 60m}

- name: a speaker may not write, after a conflict, which is ordinary; the others may
  interval: 1m
  input_series:
  - {series: 'herald_report_writes_total{job="herald-speaker",namespace="herald-system",instance="n1",resource="speakers",result="conflict"}', values: '0+1x60'}
  - {series: 'herald_report_writes_total{job="herald-speaker",namespace="herald-system",instance="n1",resource="speakers",result="error"}', values: '0x20 1+6x40'}
  - {series: 'herald_report_writes_total{job="herald-speaker",namespace="herald-system",instance="n2",resource="speakers",result="error"}', values: '0x60'}
  alert_rule_test:
  - {alertname: HeraldSpeakerWritesFail, eval_time: 20m}
  - alertname: HeraldSpeakerWritesFail
    eval_time: 35m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: herald-system, instance: n1, resource: speakers}
      exp_annotations:
        summary: A speaker cannot write its status
        description: Writes of speakers by the speaker of node n1 have failed for ten minutes and are being retried. The node's reported state may be out of date.

- name: one speaker does not join, so that the others miss it; in the end none is heard of
  interval: 1m
  input_series:
  - {series: 'herald_gossip_ready{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '1x20'}
  - {series: 'herald_gossip_ready{job="herald-speaker",namespace="herald-system",instance="n2"}', values: '1x2 0x10 1x8'}
  - {series: 'herald_gossip_members{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '2x2 1x10 2x8'}
  - {series: 'herald_gossip_wanted_members{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '2x20'}
  alert_rule_test:
  - {alertname: HeraldSpeakerNotReady, eval_time: 5m}
  - alertname: HeraldSpeakerNotReady
    eval_time: 9m
    exp_alerts:
    - exp_labels: {severity: critical, job: herald-speaker, namespace: herald-system, instance: n2}
      exp_annotations:
        summary: A speaker announces nothing
        description: The speaker of node n2 has not joined the other speakers for five minutes.
  - alertname: HeraldSpeakersMissing
    eval_time: 9m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n1}
      exp_annotations:
        summary: Speakers are missing
        description: The speaker of node n1 reaches only 1 speakers, including itself. Each node should have one.
  - {alertname: HeraldSpeakersMissing, eval_time: 18m}
  - {alertname: HeraldNoSpeakers, eval_time: 18m}
  - alertname: HeraldNoSpeakers
    eval_time: 30m
    exp_alerts:
    - exp_labels: {severity: critical}
      exp_annotations:
        summary: No speaker reports metrics
        description: Either no speaker is running, and no address is announced, or Prometheus cannot reach them.

- name: what goes wrong on one node
  interval: 1m
  input_series:
  - {series: 'herald_service_path_down{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '0x2 1x60'}
  - {series: 'herald_service_path_down{job="herald-speaker",namespace="herald-system",instance="n2"}', values: '0x60'}
  - {series: 'herald_gossip_udp_blocked_members{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '0x2 2x60'}
  - {series: 'herald_gossip_udp_blocked_members{job="herald-speaker",namespace="herald-system",instance="n2"}', values: '0x60'}
  - {series: 'herald_layer2_silent_interfaces{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '0x2 1x60'}
  - {series: 'herald_layer2_silent_interfaces{job="herald-speaker",namespace="herald-system",instance="n2"}', values: '0x60'}
  - {series: 'herald_layer2_conflicts{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '0x2 2x60'}
  - {series: 'herald_layer2_kernel_addresses{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '0x2 1x60'}
  - {series: 'herald_layer2_sockets_failed{job="herald-speaker",namespace="herald-system",instance="n1",protocol="arp"}', values: '0x2 1x60'}
  - {series: 'herald_layer2_sockets_failed{job="herald-speaker",namespace="herald-system",instance="n1",protocol="ndp"}', values: '0x60'}
  - {series: 'herald_layer2_dropped_total{job="herald-speaker",namespace="herald-system",instance="n1",protocol="arp"}', values: '0x2 1+9x60'}
  - {series: 'herald_layer2_dropped_total{job="herald-speaker",namespace="herald-system",instance="n1",protocol="ndp"}', values: '7x60'}
  alert_rule_test:
  - alertname: HeraldServicePathDown
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n1}
      exp_annotations:
        summary: A node's service proxy is down
        description: kube-proxy of node n1, or its replacement, is down. Other nodes have taken over its addresses.
  - alertname: HeraldGossipUDPBlocked
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n1}
      exp_annotations:
        summary: A firewall between nodes drops UDP
        description: The speaker of node n1 has not reached 2 other speakers by UDP for two minutes, while TCP works. Addresses move seconds late.
  - alertname: HeraldLinkSilent
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n1}
      exp_annotations:
        summary: No neighbor answers on an interface of a node
        description: No neighbor has answered on 1 interfaces of node n1 for five minutes. Other nodes announce the addresses of these networks.
  - alertname: HeraldAddressConflict
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: critical, job: herald-speaker, namespace: herald-system, instance: n1}
      exp_annotations:
        summary: A host outside the cluster uses the address of a Service
        description: 2 addresses of node n1 are also used by another host on the network, which receives part of the traffic.
  - alertname: HeraldKernelAnswers
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n1}
      exp_annotations:
        summary: A node's kernel answers for addresses of Services
        description: 1 addresses of Services are bound to an interface of node n1. Its kernel keeps answering when they move.
  - alertname: HeraldSocketsFail
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: critical, job: herald-speaker, namespace: herald-system, instance: n1, protocol: arp}
      exp_annotations:
        summary: A speaker cannot send on an interface
        description: 1 arp sockets of node n1 cannot be opened.
  - alertname: HeraldPacketsDropped
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n1, protocol: arp}
      exp_annotations:
        summary: A speaker drops ARP or NDP packets
        description: The speaker of node n1 has dropped arp packets for ten minutes, because it is too slow.

- name: a node dies once, which is no news here; then a service path comes and goes
  interval: 1m
  input_series:
  - {series: 'herald_layer2_announced_addresses{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '4x80'}
  - {series: 'herald_layer2_announced_addresses{job="herald-speaker",namespace="herald-system",instance="n2"}', values: '0x80'}
  - {series: 'herald_layer2_takeovers_total{job="herald-speaker",namespace="herald-system",instance="n1",reason="Unclaimed"}', values: '0x2 500x78'}
  - {series: 'herald_layer2_takeovers_total{job="herald-speaker",namespace="herald-system",instance="n1",reason="PodElsewhere"}', values: '0+2x80'}
  - {series: 'herald_layer2_takeovers_total{job="herald-speaker",namespace="herald-system",instance="n1",reason="NotAlive"}', values: '0x5 4x75'}
  - {series: 'herald_layer2_takeovers_total{job="herald-speaker",namespace="herald-system",instance="n1",reason="ServicePathDown"}', values: '0x30 0+2x50'}
  alert_rule_test:
  - {alertname: HeraldAddressesMoveOften, eval_time: 10m}
  - {alertname: HeraldAddressesMoveOften, eval_time: 25m}
  - alertname: HeraldAddressesMoveOften
    eval_time: 60m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: herald-system, reason: ServicePathDown}
      exp_annotations:
        summary: Addresses move repeatedly
        description: Owners changed 30 times in 15 minutes because of ServicePathDown. Each change broke connections.

- name: a node dies, and a few minutes later the last Service is deleted
  interval: 1m
  input_series:
  - {series: 'herald_layer2_announced_addresses{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '2x10 0x30'}
  - {series: 'herald_layer2_takeovers_total{job="herald-speaker",namespace="herald-system",instance="n1",reason="NotAlive"}', values: '0x5 2x35'}
  alert_rule_test:
  - {alertname: HeraldAddressesMoveOften, eval_time: 8m}
  - {alertname: HeraldAddressesMoveOften, eval_time: 14m}

- name: of three routers one sends too much, one little, and one may send what it likes
  interval: 1m
  input_series:
  - {series: 'herald_bgp_received_prefixes{job="herald-speaker",namespace="herald-system",instance="n1",peer="chatty"}', values: '10 30000x20'}
  - {series: 'herald_bgp_prefix_limit{job="herald-speaker",namespace="herald-system",instance="n1",peer="chatty"}', values: '100000x20'}
  - {series: 'herald_bgp_received_prefixes{job="herald-speaker",namespace="herald-system",instance="n1",peer="quiet"}', values: '10000x20'}
  - {series: 'herald_bgp_prefix_limit{job="herald-speaker",namespace="herald-system",instance="n1",peer="quiet"}', values: '100000x20'}
  - {series: 'herald_bgp_received_prefixes{job="herald-speaker",namespace="herald-system",instance="n1",peer="free"}', values: '1000000x20'}
  - {series: 'herald_bgp_prefix_limit{job="herald-speaker",namespace="herald-system",instance="n1",peer="free"}', values: '0x20'}
  alert_rule_test:
  - {alertname: HeraldBGPPrefixLimitNear, eval_time: 4m}
  - alertname: HeraldBGPPrefixLimitNear
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n1, peer: chatty}
      exp_annotations:
        summary: A router sends too many prefixes
        description: Peer chatty sends node n1 30k prefixes, which Herald does not use. Above the limit, the session is closed.

- name: of two peers one is down; one that was disabled is not missed; BFD with it is down too
  interval: 1m
  input_series:
  - {series: 'herald_bgp_session_up{job="herald-speaker",namespace="herald-system",instance="n1",peer="router"}', values: '1x2 0x20'}
  - {series: 'herald_bgp_session_state{job="herald-speaker",namespace="herald-system",instance="n1",peer="router",state="Active"}', values: '_x2 1x20'}
  - {series: 'herald_bgp_session_up{job="herald-speaker",namespace="herald-system",instance="n1",peer="old"}', values: '0x20'}
  - {series: 'herald_bgp_session_state{job="herald-speaker",namespace="herald-system",instance="n1",peer="old",state="Disabled"}', values: '1x20'}
  - {series: 'herald_bgp_sessions_established_total{job="herald-speaker",namespace="herald-system",instance="n1",peer="router"}', values: '1x20'}
  - {series: 'herald_bgp_sessions_established_total{job="herald-speaker",namespace="herald-system",instance="n2",peer="router"}', values: '1x4 1+1x16'}
  - {series: 'herald_bfd_session_up{job="herald-speaker",namespace="herald-system",instance="n1",peer="router"}', values: '1x2 0x20'}
  alert_rule_test:
  - {alertname: HeraldBGPSessionDown, eval_time: 3m}
  - alertname: HeraldBGPSessionDown
    eval_time: 8m
    exp_alerts:
    - exp_labels: {severity: critical, job: herald-speaker, namespace: herald-system, instance: n1, peer: router}
      exp_annotations:
        summary: A BGP session is down
        description: Node n1 has had no BGP session with peer router for two minutes, so it receives no traffic from there.
  - alertname: HeraldBFDSessionDown
    eval_time: 8m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n1, peer: router}
      exp_annotations:
        summary: A BFD session is down
        description: Node n1 has had no BFD session with peer router for two minutes. Only BGP's hold timer detects a broken path.
  - {alertname: HeraldBGPSessionFlaps, eval_time: 4m}
  - alertname: HeraldBGPSessionFlaps
    eval_time: 20m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n2, peer: router}
      exp_annotations:
        summary: A BGP session is unstable
        description: The session of node n2 with peer router was established 15 times in 15 minutes.

- name: two leases are not renewed, end, and are granted again
  interval: 1m
  input_series:
  - {series: 'herald_pool_leases{job="herald-controller",namespace="herald-system",instance="c1",pool="dhcp",state="not_renewed"}', values: '0 2x14 0x10'}
  - {series: 'herald_pool_leases{job="herald-controller",namespace="herald-system",instance="c1",pool="dhcp",state="ended"}', values: '0x15 2x4 0x5'}
  alert_rule_test:
  - {alertname: HeraldLeaseNotRenewed, eval_time: 9m}
  - alertname: HeraldLeaseNotRenewed
    eval_time: 12m
    exp_alerts:
    - exp_labels: {severity: warning, namespace: herald-system, pool: dhcp}
      exp_annotations:
        summary: DHCP leases are not renewed
        description: For ten minutes, 2 leases of pool dhcp have not been renewed.
  - {alertname: HeraldLeaseEnded, eval_time: 12m}
  - alertname: HeraldLeaseEnded
    eval_time: 18m
    exp_alerts:
    - exp_labels: {severity: critical, namespace: herald-system, pool: dhcp}
      exp_annotations:
        summary: DHCP leases have ended
        description: 2 leases of pool dhcp have ended. The server may give the addresses of Services to other hosts.
  - {alertname: HeraldLeaseEnded, eval_time: 23m}

- name: steering fails on n1, has never worked on n2, and is turned off on n3
  interval: 1m
  input_series:
  - {series: 'herald_steering_active{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '1x2 0x9 1x3'}
  - {series: 'herald_steering_failed{job="herald-speaker",namespace="herald-system",instance="n1"}', values: '0x2 1x9 0x3'}
  - {series: 'herald_steering_active{job="herald-speaker",namespace="herald-system",instance="n2"}', values: '0x16'}
  - {series: 'herald_steering_failed{job="herald-speaker",namespace="herald-system",instance="n2"}', values: '1x16'}
  - {series: 'herald_steering_active{job="herald-speaker",namespace="herald-system",instance="n3"}', values: '1x2 0x13'}
  - {series: 'herald_steering_failed{job="herald-speaker",namespace="herald-system",instance="n3"}', values: '0x16'}
  alert_rule_test:
  - {alertname: HeraldSteeringStopped, eval_time: 7m}
  - alertname: HeraldSteeringStopped
    eval_time: 10m
    exp_alerts:
    - exp_labels: {severity: warning, job: herald-speaker, namespace: herald-system, instance: n1}
      exp_annotations:
        summary: A node has stopped steering
        description: Node n1 has not steered for five minutes. Its connections break when an address moves.
  - {alertname: HeraldSteeringStopped, eval_time: 15m}
