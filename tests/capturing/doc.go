// Package capturing tries the sources that capture databases: Load changes a table by transactions that overlap, Faults says whether
// a topic tells its story once, and Topics stands in for a member that crashes.
//
// It must not know which database it is, nor a connector.
package capturing
