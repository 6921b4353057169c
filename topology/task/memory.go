package task

// A task buffers fetched records, changed rows and outputs that are not acknowledged. Config limits each of them for one task, but a node
// may run thousands. So before each Step the task asks the node how much it may hold, and lowers its limits to fit. After the Step it
// reports what it holds. It never waits for memory: with smaller buffers it only fetches and commits more often.
//
// Example: the node allows 8 MiB. Changed rows are then committed at 2 MiB, since as much again may be on its way to the database.
// Reading stops at 2 MiB of output, and each of four inputs fetches 512 KiB. The buffers of processors share 2 MiB.

import (
	"math"

	"github.com/millstream-io/millstream/proto/record"
)

// Memory is a task's part of the memory that all tasks of a node buffer in.
type Memory interface {
	// Hold reports that the task holds n bytes now, and returns the most that it should hold. It must not block.
	Hold(n int64) (most int64)
}

// elasticCalls is a plan.Calls whose records and results count as the task's buffers, as those of actors do.
type elasticCalls interface {
	Fit(most int64)
	Held() int
	// Flushed is called when there is room for the effects of a further result.
	Flushed()
}

// processorBuffers is a plan.Instance whose processors may keep rows in memory until a commit, as those of SQL do.
type processorBuffers interface {
	FitBuffers(mostBytes int)
	BufferedBytes() int
	SettleBuffers(succeeded bool)
}

const (
	// The limits fall no lower than these, so that a task makes progress on a node whose memory is full.
	leastBufferBytes = 256 << 10
	leastFetchBytes  = 64 << 10
	hugeRecordBytes  = 2 << 20

	// A task that writes to many partitions forgets the idle ones while memory is full: their number grows with the square of the tasks.
	outPartitionBytes = 1 << 10
	keptPartitions    = 16
)

// buffers is what a task knows of its memory.
type buffers struct {
	held       int64 // as last reported
	fetchBytes int   // to ask for from each input
	batchBytes int   // to hold of each input's decompressed batch
	tight      bool  // the node allows less than Config does
	full       bool  // and less than the least limits

	processors processorBuffers // may be nil
}

// fitBuffers sets the limits for one Step.
func (c *Core) fitBuffers() {
	b, memory := &c.buffers, c.cfg.common.Memory
	if b.fetchBytes, b.batchBytes = c.cfg.MaxFetchBytes, record.MaxDecompressedBytes; memory == nil {
		return
	}
	quarter := memory.Hold(b.held) / 4
	within := func(configured int, allowed, least int64) int {
		return int(min(int64(configured), max(allowed, least)))
	}
	c.stores.maxBytes = within(c.cfg.MaxDirtyBytes, quarter, leastBufferBytes)
	c.out.limit = within(c.cfg.MaxUnsentBytes, quarter, leastBufferBytes)
	b.fetchBytes = within(c.cfg.MaxFetchBytes, quarter/int64(max(1, len(c.inputs))), leastFetchBytes)
	b.batchBytes = within(record.MaxDecompressedBytes, 4*quarter/int64(max(1, len(c.inputs))), 0)
	if calls, ok := c.calls.(elasticCalls); ok {
		calls.Fit(2 * quarter)
	}
	if b.processors != nil {
		b.processors.FitBuffers(within(math.MaxInt, quarter, leastBufferBytes))
	}
	b.tight, b.full = c.stores.maxBytes < c.cfg.MaxDirtyBytes, quarter < leastBufferBytes
}

// reportBuffers tells the node what the task holds after a Step.
func (c *Core) reportBuffers() {
	inOperators := 0
	if p := c.buffers.processors; p != nil {
		inOperators = p.BufferedBytes()
	}
	if calls, ok := c.calls.(elasticCalls); ok {
		if inOperators += calls.Held(); !c.full() {
			calls.Flushed()
		}
	}
	switch {
	case c.cfg.common.Memory == nil:
	case c.phase == phaseStopped:
		c.releaseBuffers()
	default:
		if c.buffers.full && c.out.partitions > keptPartitions {
			c.out.forgetIdle()
		}
		c.hold(int64(c.out.bytes + c.out.kept + c.out.partitions*outPartitionBytes + c.inputBytes() + c.rowBytes() + inOperators))
	}
}

func (c *Core) settleBuffers(succeeded bool) {
	if p := c.buffers.processors; p != nil {
		p.SettleBuffers(succeeded)
	}
}

// forgetIdle frees the output partitions that have no record. put makes them again.
func (o *outbox) forgetIdle() {
	for _, t := range o.order {
		for i, p := range t.parts {
			if p != nil && !t.fixed && p.flight == nil && len(p.closed)+p.origins.len() == 0 && p.pause == (pause{}) {
				p.freeBuilder(o)
				t.parts[i], o.partitions = nil, o.partitions-1
			}
		}
	}
}

func (c *Core) releaseBuffers() { c.hold(0) }

func (c *Core) hold(n int64) {
	if n != c.buffers.held {
		c.buffers.held = n
		c.cfg.common.Memory.Hold(n)
	}
}

// inputBytes counts a fetch from when it is sent, if records are known to be there: many tasks may start at once.
func (c *Core) inputBytes() (n int) {
	for _, in := range c.inputs {
		in.forgetHugeRecord(c.buffers.batchBytes)
		if !in.empty() || in.asked && in.position < in.end {
			n += in.fetchBytes + in.reader.Held()
		}
	}
	for _, l := range c.changelogs {
		if l != nil && l.asked && l.next < l.end {
			n += c.buffers.fetchBytes
		}
	}
	return n
}

// mustTakeHugeRecord reports whether the next record is processed although the Step has been interrupted. Decompressing it may have
// used up the Step's time, and every task that waits for a worker would otherwise hold such a record.
func (c *Core) mustTakeHugeRecord(in *inputPartition) bool {
	return in.hasHead && record.RecordSize(&in.head) > hugeRecordBytes && !c.callsFull() && !c.cannotWrite()
}

// forgetHugeRecord closes a compressed batch after a record that alone exceeds most bytes. read opens it again, at the position.
func (in *inputPartition) forgetHugeRecord(most int) {
	if most = max(most, hugeRecordBytes); !in.hasHead && in.reader.Held() > most && record.RecordSize(&in.head) > most {
		in.reader, in.head, in.reading = record.Reader{}, record.Record{}, false
	}
}

// rowBytes is the memory of changed rows. An empty layer keeps its memory for the next rows, unless it is larger than the
// node allows now.
func (c *Core) rowBytes() (n int) {
	d := c.stores.dirty
	if d == nil {
		return 0
	}
	for _, l := range [...]*layer{d.active, d.frozen, d.spare} {
		if l == nil {
			continue
		}
		oversized := c.buffers.tight && l.footprint() > 2*c.stores.maxBytes
		if l.empty() && l != d.frozen && oversized {
			*l = layer{}
		}
		n += l.footprint()
	}
	return n
}

// footprint is size, and what the layer keeps for further rows.
func (l *layer) footprint() int {
	return l.arena.used + arenaBlock*len(l.arena.spare) + rowOverhead*cap(l.rows)
}
