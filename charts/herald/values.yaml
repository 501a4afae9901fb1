# Every value of the chart. The comment above a value is its line in README.md, which `make generate` writes.

image:
  # Registry and path of the images. The chart of a release contains the registry that it was made for.
  registry: localhost
  # Tag of both images. If empty, the chart's appVersion.
  tag: ""
  # Image pull policy: `IfNotPresent`, `Always` or `Never`.
  pullPolicy: IfNotPresent
  # Image pull secrets in this namespace, as `[{name: ...}]`.
  pullSecrets: []

# Source of the configuration: `crd` (API objects of group heraldlb.io) or `configmap` (documents in the ConfigMap `herald-config`, without CRDs). The ConfigMap is not part of the chart, so upgrades do not change it.
configSource: crd
# Serve only Services with this `spec.loadBalancerClass`. If empty, serve Services without a class and those of class `heraldlb.io/herald`.
lbClass: ""
# How soon a silent node is declared dead: `fast` (about 0.3 s), `default` (about 2 s) or `wan` (about 10 s).
failureDetection: fast

# Only report what Herald would do, without assigning or announcing addresses. Use this beside another load balancer, before a migration.
observe: false

# Allow the pods on OpenShift, which requires SecurityContextConstraints for them.
openshift: false

log:
  # Lowest log level to print: `debug`, `info`, `warn` or `error`.
  level: info
  # Log format: `logfmt` or `json`.
  format: logfmt

bgp:
  # Enable BGP. Without it, speakers can read only the Secret with the gossip key, and BGPPeers have the reason `BGPOff`.
  enabled: true
  # Allow routers to connect to port 179 of the nodes, for BGPPeers with `passive: true`. This grants speakers the capability NET_BIND_SERVICE.
  passive: false
  # Names of the Secrets with the passwords of BGPPeers. With a list, even an empty one, speakers can read only these and the gossip key. Without one, they can read all Secrets of the namespace, including `image.pullSecrets`.
  passwordSecrets: null

steering:
  # Keep connections when addresses move, with a container that has the capability NET_ADMIN. `auto`: unless `observe` is set. `false`: no such container, unless `returnPath.enabled` needs it. `true` also turns on the return path.
  enabled: auto
  # Port of the container's liveness probe, on the loopback interface of the nodes.
  healthPort: 7482
  # Resource requests and limits of the container.
  resources:
    requests: {cpu: 10m, memory: 32Mi}
    limits: {memory: 256Mi}

returnPath:
  # On nodes with several networks, send replies back by the interface and the router by which the requests came. With `steering.enabled: false`, the steering container does only this.
  enabled: false

crds:
  # Install the CustomResourceDefinitions, and update them with each upgrade.
  install: true
  # Keep them when the release is uninstalled. Deleting them deletes all pools, advertisements and peers.
  keep: true

controller:
  # Number of controllers. One is active, and the others are on standby.
  replicas: 2
  # Image with registry and tag or digest. If empty, derived from `image`.
  image: ""
  # Resource requests and limits.
  resources:
    requests: {cpu: 50m, memory: 48Mi}
    limits: {memory: 256Mi}
  # Priority class of the pods.
  priorityClassName: system-cluster-critical
  # Node selector of the pods.
  nodeSelector: {kubernetes.io/os: linux}
  # Affinity of the pods.
  affinity: {}
  # Topology spread constraints. By default, the pods run on two nodes if possible. A constraint without a `labelSelector` has no effect.
  topologySpreadConstraints:
  - maxSkew: 1
    topologyKey: kubernetes.io/hostname
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {app.kubernetes.io/name: herald, app.kubernetes.io/component: controller}
    matchLabelKeys: [pod-template-hash]
  # Tolerations of the pods.
  tolerations:
  - {key: node-role.kubernetes.io/control-plane, operator: Exists, effect: NoSchedule}
  # Environment variables, by name, each with a value or `{valueFrom: ...}`. `HERALD_...` sets any flag of the program. Go and the Kubernetes client read others, such as `GOMEMLIMIT`, `HTTPS_PROXY` and `KUBERNETES_SERVICE_HOST`. These variables override the chart's. If the chart has a value for a flag, use that value, because it also sets permissions. Ports and probes follow `HERALD_METRICS_BIND`.
  env: {}
  # Additional labels of the pods.
  podLabels: {}
  # Annotations of the pods.
  podAnnotations: {}

speaker:
  # Image with registry and tag or digest. If empty, derived from `image`.
  image: ""
  # Resource requests and limits. There is no CPU limit, because a throttled speaker appears dead to others.
  resources:
    requests: {cpu: 50m, memory: 64Mi}
    limits: {memory: 512Mi}
  # Priority class of the pods.
  priorityClassName: system-node-critical
  # Node selector of the pods. Only nodes with a speaker can announce Services.
  nodeSelector: {kubernetes.io/os: linux}
  # Affinity of the pods.
  affinity: {}
  # Tolerations of the pods. By default, speakers run on all nodes.
  tolerations:
  - {operator: Exists, effect: NoSchedule}
  - {operator: Exists, effect: NoExecute}
  # Number or percentage of speakers that a rolling update replaces at once. While one restarts, another stands in for it.
  maxUnavailable: 1
  # Environment variables, by name, each with a value or `{valueFrom: ...}`. `HERALD_...` sets any flag of the program. Go and the Kubernetes client read others, such as `GOMEMLIMIT`, `HTTPS_PROXY` and `KUBERNETES_SERVICE_HOST`. These variables override the chart's. If the chart has a value for a flag, use that value, because it also sets permissions. Ports and probes follow `HERALD_METRICS_BIND` and `HERALD_GOSSIP_BIND`.
  env: {}
  # Additional labels of the pods.
  podLabels: {}
  # Annotations of the pods.
  podAnnotations: {}

metrics:
  # Authentication for metrics: `none`, or `token` (over TLS, with a bearer token that the API server authorizes to get `/metrics`).
  auth: none
  # Secret of type `kubernetes.io/tls` for metrics and health probes. If empty, no TLS, or a self-signed certificate with `auth: token`.
  tlsSecret: ""
  # Add series for each Service and address.
  perService: false

monitoring:
  # Create PodMonitors for the Prometheus operator.
  podMonitor: false
  # Create a PrometheusRule with the alerts, for the Prometheus operator.
  prometheusRule: false
  # Create a ConfigMap with the dashboard and the label `grafana_dashboard`, for Grafana's sidecar.
  dashboard: false
  # Labels of the PodMonitors and the PrometheusRule, if the operator selects them by labels.
  labels: {}
  # Secret in this namespace with the bearer token for Prometheus if `metrics.auth` is `token`, as `{name: ..., key: ...}`.
  tokenSecret: {}
  # TLS settings of the PodMonitors if metrics use TLS, such as `{serverName: ..., ca: {secret: {name: ..., key: ca.crt}}}`. If empty, Prometheus does not verify the certificate, because it connects to the addresses of pods.
  tlsConfig: {}

networkPolicy:
  # Create a NetworkPolicy that allows the controllers only connections for the API server, metrics and health probes. NetworkPolicies do not apply to speakers, which use the host network.
  enabled: false
  # Clients that can read the controllers' metrics, as the `from` of a NetworkPolicy. If empty, all. Include the nodes if the network plugin does not always allow health probes.
  metricsFrom: []
  # Ports of the API server: of its Service and of its endpoints. Keep 443, because controllers also connect to this port of pods to check whether a silent node is alive.
  apiServerPorts: [443, 6443]
