// Package loglevel lets operators change a node's log levels while it runs, as Kafka's broker loggers (KIP-412).
//
// A logger uses its own level, else that of Root, else the level of the program's handler. Levels are kept in memory, and apply to
// one node until it stops. Checking a level takes no lock.
//
// It must not know about ACLs or other nodes.
package loglevel
