// Package global is the shell of the keeper of a global table: it keeps a host's copy of a topic up to date.
//
//	Keep → answers, Changed, Tick → queue → one job at a time: task.Global.Step → effects → ports
//
// Invariants: the core is touched by one job at a time; a keeper that ends by Halt or by an error has closed its rows when it
// answers Keep.
//
// It must not write to a log, call user code, or block.
package global
