// Package feed serves what a cluster is doing right now: the live feed, the lags of a group over time, and the actors.
//
//	first viewer → Source.Watch → a State each second → frame{patch, snapshot} → every viewer's own goroutine → its connection
//
// Invariants:
//   - One sample a second serves all viewers, and none is taken while there is no viewer.
//   - A frame is encoded once. A viewer that has missed one gets the next as a snapshot, so a slow one holds up nobody and
//     nothing piles up for it.
//   - Before each frame the viewer's login and right are checked again.
//
// It must not know where the figures come from.
package feed
