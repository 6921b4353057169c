package plan

// Count is how many records a node has been given, and how many it has passed on to other nodes or written.
type Count struct{ In, Out int64 }

// Counting is an Instance that counts what goes from one of its nodes to another. What comes into sources and leaves sinks is for
// the Runtime to count.
type Counting interface {
	Instance

	// TakeCounts adds what it has counted to into, by the IDs of the nodes, and begins at zero again.
	TakeCounts(into []Count)

	// Emits reports whether any node receives what n emits.
	Emits(n *Node) bool

	// BeforeTimers has f called where the operators are done with a record and go on to what its event time has made due; nil: nothing
	// is called.
	BeforeTimers(f func())
}
