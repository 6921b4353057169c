package plan

// Timing describes how a node uses event time. Tasks derive from it which inputs hold their watermark back, and which wait for
// others.
type Timing struct {
	// UsesStreamTime marks a node that closes windows, detects late records or runs schedules.
	UsesStreamTime bool
	// Defers marks a node that may emit a record after newer ones have passed it.
	Defers bool
	// Retimes marks a node that may change a record's event time: a processor, or a source or sink of a topic with EventTime.
	Retimes bool
	// Table is the table in which a join looks its records up. The edge from there carries no records.
	Table *Node
	// TableFirst says that the join reads Table to its end before it looks a record up.
	TableFirst bool
	// JoinsTables marks a node that expects the rows of its tables in the partitions of their keys.
	JoinsTables bool
	// WrittenBy lists the other applications that write a source's topic.
	WrittenBy []*Graph
}

// JoinRuntime is a Runtime that counts the unmatched records of joins.
type JoinRuntime interface {
	Runtime
	// CountUnmatched counts a record that has found no match at n.
	CountUnmatched(n *Node)
}

// The reasons for skipping a record that lose no data.
const (
	WhyDuplicate = "duplicate"      // Deduplicate has seen the record before
	WhyStale     = "stale response" // a foreign-key join has sent a newer subscription since
)

// SkipsByDesign reports whether skipping records for this reason is intended.
func SkipsByDesign(why string) bool {
	return why == WhyDuplicate || why == WhyStale || why == WhyRefused || why == WhyCancelledTimer || why == WhyFailedCall
}
