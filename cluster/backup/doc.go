// Package backup has the settings, options and results of backups. The operations are in package cluster:
//
//	Member.Backup, Member.RestoreTopic             on a running cluster
//	BackupStore.List, Verify, Prune and Restore    without one
//
// A backup is the whole cluster as it was at one instant. Below this package, archive is the stored format and service the part
// that runs in a node.
//
// It must not do I/O.
package backup
