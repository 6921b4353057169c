// Package membership makes a data directory a member of a cluster: what the directory remembers of that, and how a new
// one founds a cluster or finds one.
//
//	Open → Begin (counts the start) → Settle ─▶ of a cluster already, or told to join nobody: at once
//	                                         └▶ new: ask all addresses → founding.Decide → wait, found, or join at one
//
// Invariants:
//   - A start is counted before anything else of the directory is opened, so an older copy of it tells on itself.
//   - A directory belongs to one cluster for good, and learns so in one durable step. Only a recovery gives it another.
//   - With a list of addresses nobody founds a cluster alone.
//
// It must not know the controller: who lets others in is handed to it.
package membership
