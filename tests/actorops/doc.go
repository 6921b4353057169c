// Package actorops tests what operators do to virtual actors on a real node: new topologies, more partitions, skips, deleted messages
// and resets.
//
// It has only tests, which need the build tag integration.
package actorops
