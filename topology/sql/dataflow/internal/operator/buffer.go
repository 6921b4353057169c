package operator

// Buffer is a Flusher whose memory grows with its input; see topology.ProcessorContext.AddBuffer.
type Buffer interface {
	Fit(mostBytes int)
	Held() int
	Settle(succeeded bool)
}

// budget is the memory of a Buffer.
type budget struct {
	bytes   int
	allowed int // by the task; 0: any amount
}

// Fit implements Buffer.
func (b *budget) Fit(mostBytes int) { b.allowed = max(mostBytes, 1) }

// Held implements Buffer.
func (b *budget) Held() int { return b.bytes }

// exceeds reports whether the operator holds more than its own limit, or than its task allows.
func (b *budget) exceeds(limit int) bool {
	return b.bytes > limit || b.allowed > 0 && b.bytes > b.allowed
}
