// Package capturing tests change data capture sources. Load changes a table with overlapping transactions, Faults checks that a
// topic has each change exactly once, and Topics simulates a node that crashes.
//
// It must not depend on a particular database or connector.
package capturing
