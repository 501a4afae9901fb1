// Package light replaces etcd, Kubernetes' control plane, containerd and the kubelets in a light lab. It has an API
// server in memory, the controllers that Services need, and pods whose containers are plain processes on their node.
//
// A container runs the program that the lab has for its image, as root and with access to everything on the node. Pods
// support the command, the environment, HTTP readiness probes and the grace period, and on request HTTP liveness probes.
// Their volumes are empty directories that a node may lose. Tests that depend on more, such as permissions, limits or
// images, need a lab with containers.
package light
