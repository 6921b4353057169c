package plan

// Count is how many records a node has received, and how many it has forwarded or written.
type Count struct{ In, Out int64 }

// Counting is an Instance that counts the records between its nodes. The Runtime counts the input of sources and the output of
// sinks.
type Counting interface {
	Instance

	// TakeCounts adds its counts to into, indexed by node ID, and resets them.
	TakeCounts(into []Count)

	// Emits reports whether any node receives what n emits.
	Emits(n *Node) bool

	// BeforeTimers registers f, which is called after the operators have processed a record and before the timers that its event
	// time fires. nil removes it.
	BeforeTimers(f func())
}
