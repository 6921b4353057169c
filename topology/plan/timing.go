package plan

// Timing is what a node has to do with event time. Tasks derive from it which inputs hold their watermark back, and which wait for others.
type Timing struct {
	// UsesStreamTime marks a node that closes windows, finds records late or runs schedules.
	UsesStreamTime bool
	// Defers marks a node that may emit a record after newer ones have passed it.
	Defers bool
	// Retimes marks a node at which records may get another event time: a processor, or a source or sink of a topic with EventTime.
	Retimes bool
	// Table is the table in which a join looks its records up. The edge from there carries no records.
	Table *Node
	// TableFirst says that the join reads Table to its end before it looks a record up.
	TableFirst bool
	// JoinsTables marks a node that expects the rows of its tables in the partitions of their keys.
	JoinsTables bool
	// WrittenBy is the other applications that write the topic of a source.
	WrittenBy []*Graph
}

// JoinRuntime is a Runtime that counts the misses of joins.
type JoinRuntime interface {
	Runtime
	// CountUnmatched tells that a record has found no partner at n.
	CountUnmatched(n *Node)
}

// The reasons for a skip by which nothing is lost.
const (
	WhyDuplicate = "duplicate"      // Deduplicate has seen the record before
	WhyStale     = "stale response" // a join by foreign key has asked again since
)

// SkipsByDesign reports whether records that are skipped for a reason are meant to be.
func SkipsByDesign(why string) bool { return why == WhyDuplicate || why == WhyStale }
