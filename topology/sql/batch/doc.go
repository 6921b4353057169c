// Package batch evaluates a relational plan over the rows that its sources have now.
//
//	rel.Plan → a closure for each node → Scanner.Scan pushes rows through them → emit
//
// No row is late for it, and the end of the input closes all windows.
//
// Invariants:
//   - A row is only lent to its receiver, which neither changes it nor keeps it. Its values may be kept.
//   - Everything that is held across rows counts against one memory limit.
//   - No row is returned after the query has failed or was canceled.
//   - The hints of a Request only narrow a scan. The whole condition is still evaluated for each row.
//
// The package must not do I/O or start goroutines.
package batch
