// Package trace keeps, for a while, what the tasks of one application on one member have told of single records.
//
//	Book.SwitchOn → the tasks ask Book.On at each Step → Book.Put → Book.Answer → a Record, which can travel
//
// Invariants: a book holds a bounded number of bytes, and the oldest traces go first; while tracing is off, a Step costs it one atomic
// load; what a life of a task had not committed when it ended is never told as done.
//
// It must not work out what a record would have done, check rights, or start a goroutine.
package trace
