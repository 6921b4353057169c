// Package exec has the connectors exec-source, exec-sink and exec-task. Each runs a program in any language, and exchanges JSON
// lines with it through standard input and output.
//
// Invariants:
//   - Only programs in the node's configuration are started, with the arguments given there. Connector settings reach them as
//     data.
//   - The program of a sink or a task responds to each line with one line, so a crash can be attributed to one record.
//   - A record is rejected for causing crashes only if the program has since processed a later record. Otherwise the record may
//     not be the cause.
//   - No program outlives its task.
//
// The package must not use a shell.
package exec
