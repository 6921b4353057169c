// Package standby is the shell of a standby: it keeps the rows of a task up to date that runs on another member.
//
//	Fenced, Fetched, Tick → queue → one job at a time: task.Standby.Step → effects → ports
//
// Invariants: the core is touched by one job at a time; a life that ends by Halt or by an error has closed its rows, or handed
// them over, when its end is reported.
//
// It must not write to a log, call user code, or block.
package standby
