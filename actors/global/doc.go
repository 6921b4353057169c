// Package global is the actor that maintains a global table: it keeps a host's copy of a topic up to date.
//
//	Keep → responses, Changed, Tick → actors.Stepper: task.Global.Step on the pool → effects → ports
//
// Invariants: one job at a time uses the core; after Halt or an error, the state store is closed before Keep gets its response.
//
// It must not write to a log, call user code, or block.
package global
