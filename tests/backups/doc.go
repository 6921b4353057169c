// Package backups tests backups and restores from the outside: the built binary with SeaweedFS under load and faults, and embedded
// nodes where a test must stop a backup at a chosen request. What was restored is read with franz-go and nats.go.
//
// It is for tests only.
package backups
