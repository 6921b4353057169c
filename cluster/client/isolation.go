package client

// Isolation selects which transactional records a reader sees, like Kafka's isolation.level. It is an option of a Consumer, a
// Group and a Client. On a Client it is the default of all its readers, including Read and Follow.
type Isolation uint8

const (
	// ReadUncommitted returns every record as soon as it is replicated, including those of open and aborted transactions. It is
	// the default.
	ReadUncommitted Isolation = iota
	// ReadCommitted omits aborted records, and reads a partition only up to its first open transaction (the last stable offset).
	// A Group starts on a partition only when no transaction has a pending offset commit for it.
	ReadCommitted
)

func (i Isolation) apply(o *options)                 { o.isolation = i }
func (i Isolation) applyConsumer(o *consumerOptions) { o.isolation = i }
func (i Isolation) applyGroup(o *groupOptions)       { o.isolation = i }

// ask applies this isolation level to offset queries.
func (i Isolation) ask(q []OffsetQuery) []OffsetQuery {
	for n := range q {
		q[n].ReadCommitted = i == ReadCommitted
	}
	return q
}
