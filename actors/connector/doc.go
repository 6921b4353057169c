// Package connector hosts the tasks of connectors on a member: it offers to run them, and begins and ends their lives as the table of
// the metadata places them.
//
//	wishes, table, time, ends of lives → hosting.Step → an offer to the controller; lives to begin and to stop → ports
//
// hosting is a pure core, one for each connector, so that none disturbs another. The actor carries out what they decide.
//
// Invariants:
//   - An epoch serves one life, and a task has one life here at a time, unless that does not end when it is told to.
//   - Tasks with new settings begin when all members have given up the old ones, and all of them are placed in one step.
//   - No life begins without a lease, and none outlasts it for long.
//
// It must not know what a task does, read settings, or block.
package connector
