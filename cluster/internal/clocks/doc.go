// Package clocks tracks how far a node's clock is ahead of the median clock of its cluster, so that one wrong clock expires no records.
//
// A node learns the skew of another when their link opens, and those of all nodes with each response of the controller. If two others
// are 0 s and 3,600 s behind it, the median skew is 0, and its own clock counts. If both are 3,600 s behind, it is an hour ahead.
//
// A Tracker is safe for concurrent use, and its zero value is ready. It must not read a clock: the time is an argument.
package clocks
