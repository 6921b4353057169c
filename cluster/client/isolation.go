package client

// Isolation says which records of transactions a reader gets. It is an option of a Consumer, of a Group, and of a Client,
// where it is the default of all its readers, those of Read and Follow too.
type Isolation uint8

const (
	// ReadUncommitted gives every record as soon as it is replicated, also those of transactions that are open or were
	// aborted. It is the default.
	ReadUncommitted Isolation = iota
	// ReadCommitted leaves aborted records out, and reads a partition no further than to its first open transaction. A
	// Group begins a partition only when no transaction is about to move its position there.
	ReadCommitted
)

func (i Isolation) apply(o *options)                 { o.isolation = i }
func (i Isolation) applyConsumer(o *consumerOptions) { o.isolation = i }
func (i Isolation) applyGroup(o *groupOptions)       { o.isolation = i }

// ask makes queries those of a reader with this isolation.
func (i Isolation) ask(q []OffsetQuery) []OffsetQuery {
	for n := range q {
		q[n].ReadCommitted = i == ReadCommitted
	}
	return q
}
