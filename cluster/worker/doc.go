// Package worker runs connectors on a member: it keeps them in the metadata, has their tasks placed, and answers for them.
//
//	Create, Put, Pause … → settings are checked → a definition with its owner
//	the table changes → catalog → wishes → actors/connector → a life: secrets, rights, converters → package runner
//	Status → the actor of each member → what its lives have done
//
// Invariants:
//   - Every change compares and sets its definition, so it was decided on what it changes.
//   - What a reference to a secret stands for is never stored. No secret is in an answer, an error or a line of the log.
//   - A connector uses no topic, group or subject that its owner could not, but for those that are made for it.
//   - Nothing is written for the status: it lives in the memory of the members that run the tasks.
//
// It must not know doors, nor link a plugin.
package worker
