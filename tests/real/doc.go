// Package real tests the built binary on a real disk with real faults: kill -9 under load, with
// a topology that keeps state (tests/smoke has it without one), and rows on disk that are gone, damaged, or of another boot;
// transactions whose clients are killed too; and clusters of three whose members are killed, frozen, or cut off from each other in
// network namespaces, which needs root.
// A cluster of 0.2.0, or with -upgrade-from of an earlier commit, becomes one of this build, node by node.
// Members with TLS and logins get a new certificate under load, a crowd that never logs in, and secrets that are then looked for.
//
// Invariants: every acknowledgement is written down before the fault, every record is read back after it; a
// checker that finds nothing wrong has a negative control that it does find.
package real
