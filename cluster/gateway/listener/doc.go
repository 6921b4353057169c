// Package listener is where the doors of a member meet the network: what they may listen on, how a listener is opened, and
// how many connections it takes.
//
//	Door.Open → listener → Limit → taken, up to a number
//	                             ↘ closed at once, and counted
//
// Invariants:
//   - Without Anywhere nobody beyond this machine reaches a door.
//   - The place of a connection is free again once it has been closed, however often.
//
// It must not know what is spoken on a connection.
package listener
