// Package connector runs the tasks of connectors on a node. One host actor keeps the task leases and supervises one task actor
// for each running task.
//
//	desired states, table, time, ended attempts → hosting.Step → a heartbeat to the controller; attempts to start and to stop
//	host actor ─ runTask, stopTask → task actor → Tasks.Run on its own goroutine ─ Outcome → host actor
//
// hosting is a pure core. Each connector has its own, so that no connector disturbs another. After an error or a panic it waits
// as package supervise says, and requests a new epoch for the task's next attempt.
//
// Invariants:
//   - An epoch serves one attempt. A task has one attempt at a time on a node, unless an attempt ignores its stop for AbandonTime.
//   - Tasks with new settings start after all nodes have stopped the old tasks, and all of them are placed in one step.
//   - No attempt starts without a lease. An attempt is stopped when the lease expires, or a little later if it can be fenced.
//
// It must not know what a task does, read settings, or block in an actor.
package connector
