package record

// Headers that streams and queues obey, whatever door a record came through. Readers of the log get the record regardless.
const (
	// HeaderDelay keeps a record from queues for a while after its timestamp: a duration such as "90s" or "1h30m", or a
	// whole number of seconds.
	HeaderDelay = "Millstream-Delay"
	// HeaderTTL takes a record from queues and from its stream so long after its timestamp, written as for HeaderDelay.
	HeaderTTL = "Millstream-TTL"
)

// Headers that a queue adds to a dead letter: where the record was, and why it was given up. Numbers are decimal.
const (
	HeaderDeadTopic      = "Millstream-Dead-Topic"
	HeaderDeadPartition  = "Millstream-Dead-Partition"
	HeaderDeadOffset     = "Millstream-Dead-Offset"
	HeaderDeadQueue      = "Millstream-Dead-Queue"
	HeaderDeadDeliveries = "Millstream-Dead-Deliveries"
	HeaderDeadReason     = "Millstream-Dead-Reason"
)
