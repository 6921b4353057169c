// Package writeload writes checksummed records over the Kafka protocol while a test injects faults, and then checks the log.
//
//	CreateTopic → Start … a fault … stop → Check
//
// Invariant: every acknowledgement is in the Journal before Check reads the log. The negative controls are in tests/smoke.
//
// It is for tests only.
package writeload
