// Package trace buffers, for a limited time, the traces of single records that the tasks of one application report on one node.
//
//	Book.SwitchOn → tasks check Book.On at each Step → Book.Put → Book.Answer → a Record, sent as JSON
//
// Invariants: a Book holds a bounded number of bytes, and evicts the oldest traces first; while tracing is off, a Step costs one
// atomic load; a record that a task attempt had not committed when it ended is never reported as done.
//
// It must not simulate what a record would have done, check permissions, or start a goroutine.
package trace
