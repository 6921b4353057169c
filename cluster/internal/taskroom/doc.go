// Package taskroom refuses a client's new or grown application if its tasks would not fit into the memory of the nodes. It refuses
// new partitions of the application's inputs likewise.
//
// It estimates the memory of all applications from their topologies and the partitions of their inputs, and divides that by the nodes
// that take tasks. For example, 600 tasks with state stores need 720 MiB, and a node of 512 MiB has 192 MiB for applications.
//
// The limit differs between nodes, so it is checked before a definition is proposed, and never when one is applied or run.
package taskroom
