package broker

// Mark implements Inner.
func (b *Broker) Mark(_ Mark, done func(error)) { done(NoTransactions("")) }

// AbortInPartition implements Port.
func (b *Broker) AbortInPartition(_ Mark, done func(error)) { done(NoTransactions("")) }
