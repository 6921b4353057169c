package cluster

import (
	"cmp"
	"log/slog"

	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/probe"
)

// memoryPlan divides the node's memory. It takes the zero fields for defaults, so c must not be filled yet.
func (c Config) memoryPlan() memory.Plan {
	s := memory.Settings{
		Limit: cmp.Or(c.MemoryBytes, memory.Available()), InFlight: c.RequestBytes, State: c.StateBytes, TailCache: c.TailCacheBytes,
		SQL: c.SQL != nil, Connectors: c.Connect != nil, Tiering: c.ObjectStore.URL != "",
		Capacity: memory.Capacity(cmp.Or(c.HeapBytes, c.MemoryBytes)), IsBudget: c.HeapBytes != 0 || c.MemoryBytes != 0,
	}
	if c.MemoryBytes == 0 && s.Limit == memory.Capacity(0) { // Go has no limit
		s.Limit = s.Capacity
	}
	if c.SQL != nil {
		s.Query = c.SQL.Limits.SessionBytes
	}
	return memory.Divide(s)
}

// withShares fills the fields that name a share of the memory.
func (c Config) withShares(p memory.Plan) Config {
	c.RequestBytes, c.StateBytes, c.TailCacheBytes = p.InFlight(), p.State, p.TailCache
	if c.SQL != nil {
		sql := *c.SQL // the caller's stays as it is
		sql.Limits.SessionBytes = p.Query
		c.SQL = &sql
	}
	return c
}

func (c Config) validateMemory(bad func(field, format string, args ...any)) {
	if c.MemoryBytes != 0 && c.MemoryBytes < memory.MinLimit {
		bad("MemoryBytes", "%d is below %d, what an idle node needs", c.MemoryBytes, memory.MinLimit)
	}
	if c.RequestBytes < memory.MinRequestBytes {
		bad("RequestBytes", "%d is below %d, less than one large request needs", c.RequestBytes, memory.MinRequestBytes)
	}
	if c.StateBytes < memory.MinStateBytes {
		bad("StateBytes", "%d is below %d, what a few tasks need", c.StateBytes, memory.MinStateBytes)
	}
	if c.TailCacheBytes < leastTailShare {
		bad("TailCacheBytes", "%d is below %d, the share of one partition", c.TailCacheBytes, leastTailShare)
	}
}

func openMemory(p memory.Plan, log *slog.Logger) *memory.Budget {
	if p.Overcommitted() {
		log.Warn("the shares of memory exceed the limit when all are full; give the node more, or lower tasks.state_bytes, "+
			"storage.tail_cache_bytes and sql.session_bytes", "limit", p.Limit, "shares", p.Total())
	}
	return memory.New(p)
}

// newProber watches the memory for which clients wait. The pools come before the listeners, which may fail for lack of it.
func newProber(log *slog.Logger, b *memory.Budget) *probe.Prober {
	p := probe.New(log)
	p.AddPool("requests", b.Requests)
	p.AddPool("responses", b.Responses)
	return p
}
