// Package live makes the picture of a cluster at work: rates, lags and states, of what its members tell.
//
//	each member → Part ┐
//	metadata → Shape   ┴→ Core.Step → State → Diff → a JSON merge patch
//	                    → History.Note → lags over ten minutes
//
// Invariants:
//   - A rate is the difference of two Parts of one member, by that member's own clock. So nothing is made of a counter that has
//     fallen, a topic that was made again, a leader that has moved or an answer that came late, and no rate is negative.
//   - Parts and States are never changed once they are handed over. No map or list of a State is nil.
//   - Whatever a Part holds, nothing here panics: it may come from another build.
//
// It must not read a clock, ask anybody or take a lock.
package live
