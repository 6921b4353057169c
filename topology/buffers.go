package topology

// processorBuffer is memory in which a processor keeps rows until the next commit.
type processorBuffer struct {
	fit    func(mostBytes int)
	held   func() int
	settle func(succeeded bool)
}

// AddBuffer makes a processor's memory follow the limits and the rollbacks of its task. Call it in Init. Between records, fit gets the
// most bytes that it should hold, and held returns what it holds. settle follows at least each record, and is told whether the task
// keeps what was stored and forwarded since the last call.
//
// Unstable: it is for the planner of SQL.
func (c *ProcessorContext[K, V]) AddBuffer(fit func(mostBytes int), held func() int, settle func(succeeded bool)) {
	c.in.buffers = append(c.in.buffers, processorBuffer{fit, held, settle})
}

// FitBuffers divides some memory equally among the buffers.
func (in *instance) FitBuffers(mostBytes int) {
	for _, b := range in.buffers {
		b.fit(mostBytes / len(in.buffers))
	}
}

// BufferedBytes is what the buffers hold.
func (in *instance) BufferedBytes() (n int) {
	for _, b := range in.buffers {
		n += b.held()
	}
	return n
}

// SettleBuffers tells the buffers whether the task keeps the effects of a record.
func (in *instance) SettleBuffers(succeeded bool) {
	for _, b := range in.buffers {
		b.settle(succeeded)
	}
}
