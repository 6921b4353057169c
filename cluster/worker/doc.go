// Package worker runs connectors on a node. It stores their definitions in the metadata, has their tasks placed, and serves their
// status.
//
//	Create, Put, Pause … → settings are validated → a definition with its owner
//	the table changes → catalog → desired states → actors/connector → a task attempt: secrets, ACLs, converters → package runner
//	Status → the host actor of each node → the counters of its tasks
//	Mirrors → the tasks' progress and the metadata → a mirror's status; a request → runner.Operate → the plugin, beside its tasks
//	Resend → dead letters → runner.Resender → their topics, and a definition with the offsets that were sent
//
// Invariants:
//   - Every change is a compare-and-set of the definition, so it never overwrites a version that it has not seen.
//   - The value of a secret reference is never stored. No secret appears in a response, an error or a log line.
//   - A connector uses no topic, group or subject that its owner could not use, except those that are created for it.
//   - The status is not stored: it lives in the memory of the nodes that run the tasks.
//
// It must not know gateways, or link a plugin.
package worker
