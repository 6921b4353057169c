package stream

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
)

// readBytes is what a read asks for. Beyond the batch of the first wanted record, it may find others.
const readBytes = 64 << 10

// reads fetches single records whose content the core needs, and the index lacks: the totals of counters, and schedules that are due.
type reads struct {
	wanted []record.Offset // ascending
	busy   bool
	from   record.Offset // of the read in flight
	again  retry
}

func (r *reads) want(o record.Offset) {
	if i, found := slices.BinarySearch(r.wanted, o); !found {
		r.wanted = slices.Insert(r.wanted, i, o)
	}
}

func (r *reads) wants(o record.Offset) bool {
	_, found := slices.BinarySearch(r.wanted, o)
	return found
}

// take removes an offset, and reports whether it was wanted.
func (r *reads) take(o record.Offset) bool {
	i, found := slices.BinarySearch(r.wanted, o)
	if found {
		r.wanted = slices.Delete(r.wanted, i, i+1)
	}
	return found
}

// read requests the first wanted record.
func (c *Core) read() {
	if r := &c.reads; len(r.wanted) > 0 && !r.busy && c.due(r.again.at) {
		r.busy, r.from = true, r.wanted[0]
		c.out.Read = &Fetch{From: r.from, MaxBytes: readBytes}
	}
}

func (c *Core) onRead(in Read) {
	r := &c.reads
	r.busy = false
	c.see(in.View)
	end := r.from
	err := cmp.Or(in.Err, eachRecord(in.Batches, c.onReadRecord, func(b record.Batch) { end = max(end, b.LastOffset()+1) }))
	var gone []record.Offset
	r.wanted = slices.DeleteFunc(r.wanted, func(o record.Offset) bool {
		missing := err == nil && r.from <= o && o < end
		if missing && c.serving {
			gone = append(gone, o)
			c.wholeAt = max(c.wholeAt, c.view.LastStable) // compaction has seen a newer record
		}
		return missing || o < c.view.LogStart
	})
	c.onMissing(gone)
	if r.wants(r.from) {
		c.trouble = cmp.Or(err, c.trouble)
		r.again.failed(c.now)
	} else {
		r.again = retry{}
	}
}

func (c *Core) onReadRecord(r *record.Record) {
	switch {
	case !c.reads.take(r.Offset):
	case c.rules().AllowSchedules:
		c.scheduling.keep(r)
	default:
		c.totals.learn(r)
	}
}
