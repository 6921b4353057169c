// Package backups serves the routes that make a backup and restore a topic. Each responds with lines of progress, and ends with
// its result or an error. A client that disconnects cancels the operation. Further routes start a backup in the background, and
// report the schedule, the running and failed backups, and the complete ones.
//
// Invariant: except for the status, the caller may alter the cluster, and the location is one that the node's settings allow.
//
// It must not open a location itself.
package backups
