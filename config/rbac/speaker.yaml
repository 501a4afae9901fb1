# A speaker writes events, and the Speaker and AnnouncementSlices of its node. The policy herald-speaker-own-node prevents access to those of
# other nodes.
apiVersion: v1
kind: ServiceAccount
metadata: {name: herald-speaker, namespace: herald-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: herald-speaker}
rules:
- apiGroups: [""]
  resources: [services, nodes]
  verbs: [list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
- apiGroups: [heraldlb.io]
  resources: [ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities, nodesummaries]
  verbs: [list, watch]
- apiGroups: [heraldlb.io]
  resources: [speakers]
  verbs: [list, watch, create, delete]
- apiGroups: [heraldlb.io]
  resources: [speakers/status]
  verbs: [update]
- apiGroups: [heraldlb.io]
  resources: [announcementslices]
  verbs: [list, watch, create, update, delete]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: herald-speaker}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: herald-speaker}
subjects: [{kind: ServiceAccount, name: herald-speaker, namespace: herald-system}]
---
# In Herald's namespace: the gossip key, and the passwords of BGP peers, which can have any name; resourceNames may list them.
# The DaemonSet shows which nodes have speakers, and together with the namespace, whether a steering container that
# stops is removed. A speaker's own pod shows whether it is replaced, or its node shuts down.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: herald-speaker}
rules:
- apiGroups: [""]
  resources: [secrets]
  verbs: [list, watch]
- apiGroups: [apps]
  resources: [daemonsets]
  verbs: [list]
- apiGroups: [""]
  resources: [namespaces, pods]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: herald-speaker}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: herald-speaker}
subjects: [{kind: ServiceAccount, name: herald-speaker, namespace: herald-system}]
