apiVersion: v1
kind: ServiceAccount
metadata: {name: herald-controller, namespace: herald-system}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: herald-controller}
rules:
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [services/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [namespaces]
  verbs: [list, watch]
- apiGroups: [heraldlb.io]
  resources: [ipaddresspools, l2advertisements, bgpadvertisements, bgppeers, bfdprofiles, communities]
  verbs: [list, watch]
- apiGroups: [heraldlb.io]
  resources:
  - ipaddresspools/status
  - l2advertisements/status
  - bgpadvertisements/status
  - bgppeers/status
  - bfdprofiles/status
  - communities/status
  verbs: [patch]
- apiGroups: [heraldlb.io]
  resources: [speakers, announcementslices]
  verbs: [list, watch]
- apiGroups: [heraldlb.io]
  resources: [nodesummaries]
  verbs: [list, watch, create, update]
- apiGroups: [""]
  resources: [nodes]
  verbs: [list, watch]
- apiGroups: [events.k8s.io]
  resources: [events]
  verbs: [create]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [list, watch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: herald-controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: herald-controller}
subjects: [{kind: ServiceAccount, name: herald-controller, namespace: herald-system}]
---
# In Herald's namespace: the Lease for leader election, and the gossip key, which it creates once.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: herald-controller}
rules:
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [herald-controller]
  verbs: [get, update]
- apiGroups: [""]
  resources: [secrets]
  verbs: [create]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [herald-gossip]
  verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: herald-controller}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: herald-controller}
subjects: [{kind: ServiceAccount, name: herald-controller, namespace: herald-system}]
