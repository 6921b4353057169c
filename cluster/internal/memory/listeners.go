package memory

// Some memory of the listeners is in no pool, because it is held for as long as a client likes, or only for a moment. These limits keep
// it in proportion to the node's. Each has its full value from a limit of some GiB on.

// Connections is how many connections a listener may have, if the node has a limit of bytesEach for each: at most most.
func (p Plan) Connections(bytesEach int64, most int) int {
	return int(min(p.Limit/bytesEach, int64(most)))
}

// ConnectionBytes is about what a connection of a listener takes of Budget.Connections, with the stacks of its goroutines.
func ConnectionBytes(listener string) int64 {
	return map[string]int64{"nats": 16, "kafka": 32, "http": 48, "postgres": 64, "grpc": 96}[listener] << 10
}

// Decompressed is the most that one produced batch may decompress to, in bytes: at most most. Its buffer grows by doubling.
func (p Plan) Decompressed(most int) int { return int(min(p.Limit/12, int64(most))) }

// Subscriptions bounds the worst-case memory of core NATS subscriptions, in bytes: at most most.
func (p Plan) Subscriptions(most int) int { return int(min(p.Limit/8, int64(most))) }

// Outbox bounds the core NATS messages that are pending for one other node, in bytes: at most most.
func (p Plan) Outbox(most int) int { return int(min(max(p.Limit/48, 8*mib), int64(most))) }
