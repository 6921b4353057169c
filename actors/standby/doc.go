// Package standby is the actor of a standby replica: it keeps the state stores of a task that runs on another node up to date.
//
//	Fenced, Fetched, Tick → actors.Stepper: task.Standby.Step on a worker → effects → ports
//
// Invariants: one job at a time uses the core; after Halt or an error, the state stores are handed over or closed before the stop
// is reported.
//
// It must not write to a log, call user code, or block.
package standby
