// Package chart tests the Helm chart with helm, a Kubernetes API server and the built binary.
//
// No kubelet, scheduler or controller runs. The tests take their place: they read what helm has stored in the API server, and run each
// container's arguments, variables and mounts as a process, in an empty root and in the network namespace of its pod.
//
// The tests must not use a kubeconfig or a server that they have not made. Those with a server run in namespaces of their own.
package chart
