package record

// Headers that streams and queues honour, whichever gateway a record came through. Consumers of the log get the record
// regardless.
const (
	// HeaderDelay delays a record's delivery by queues for a time after its timestamp: a duration such as "90s" or "1h30m", or a
	// whole number of seconds.
	HeaderDelay = "Millstream-Delay"
	// HeaderTTL removes a record from queues and from its stream at a time after its timestamp, written as for HeaderDelay.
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
