// Package live computes the live state of a cluster (rates, lags and states) from the reports of its nodes.
//
//	each node → Part ┐
//	metadata → Shape ┴→ Core.Step → State → Diff → a JSON merge patch
//	                  → History.Note → lags of partitions over ten minutes
//	                  → Hour.Note → rates, lags and usage over an hour
//
// Invariants:
//   - A rate is the difference between two Parts of one node, by that node's own clock. So a counter reset, a recreated topic, a
//     leader change or a late response cannot distort a rate, and no rate is negative.
//   - Parts and States are never changed once they are handed over. No map or list of a State is nil.
//   - No content of a Part causes a panic: it may come from another build.
//
// It must not read a clock, send a request or take a lock.
package live
