// Package exec has the connectors exec-source, exec-sink and exec-task: a program in any language, spoken to in lines of JSON through
// its standard input and output.
//
// Invariants:
//   - Only programs that the member names are started, with the words that it gives. Settings reach them as data.
//   - A program of a sink or a task answers each line with one line, so a crash is known to be at one record.
//   - A record is refused for crashes only when the program has dealt with a later one since: else the fault may not be the record's.
//   - No program outlives its task.
//
// It must not use a shell.
package exec
