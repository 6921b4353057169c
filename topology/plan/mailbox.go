package plan

// KindActor is the kind of the node that runs the handler of an actor type.
const KindActor = "actor"

// MinMailboxPartitions is the least that a new mailbox gets by default. The count cannot grow later.
const MinMailboxPartitions = 4

// The reasons for which an actor skips a message without losing data.
const (
	WhyRefused        = "refused by the actor"
	WhyCancelledTimer = "cancelled timer"
	WhyFailedCall     = "failed call" // its caller has got the error
)

// Mailbox is an actor type. It is a sub-topology of its own: Source → Node → sinks. Its topic is also among Graph.Repartitions, but
// has any number of sinks, through which the graph has cycles.
type Mailbox struct {
	Type          string
	Source, Node  *Node
	State, System *Store
	Methods       []string // see mailbox.Methods

	Replies  *Node            // the sink of the replies to clients; its topic has as many partitions as the mailbox
	Sends    map[string]*Node // the sinks of mailboxes, by actor type
	Emits    map[string]*Node // the sinks of emitted records, by the topic that the handler names
	EmitsAny *Node            // the sink for all other topics; nil: there are none
}

// mailboxPartitions returns the count of a mailbox for which none was requested. One that exists keeps its count, so that inputs can
// be added, removed and enlarged without moving an actor away from its state.
func (c *counter) mailboxPartitions(topic string) int {
	if n := c.of(topic); n > 0 {
		return n
	}
	most := MinMailboxPartitions
	for _, input := range c.graph.SourceTopics() {
		most = max(most, c.of(input))
	}
	return most
}
