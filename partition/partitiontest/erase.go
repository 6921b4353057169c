package partitiontest

import (
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/erasure"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// erasures is what the history knows of records that were to be erased.
type erasures struct {
	answered []record.Offset
	orders   map[place]record.Offset // that leaders put into the log
	erased   map[record.Offset]bool  // by committed orders; known at the end of the run
	released map[record.Offset]bool  // before their order was committed: the local bytes go only with their bucket
}

// sparse reports whether the log may lack records.
func (c *Cluster) sparse() bool { return c.o.Compact || c.o.Erase }

// scheduleErasures erases records now and then: a random one, the newest, and the oldest with the log start moved past it.
func (c *Cluster) scheduleErasures() {
	if c.now.Sub(c.start) > c.o.Chaos {
		return
	}
	c.after(c.between(20*time.Millisecond, 600*time.Millisecond), c.scheduleErasures)
	h := c.leader()
	if h == nil || h.view.HighWatermark == h.view.Earliest() {
		return
	}
	start, end := h.view.Earliest(), h.view.HighWatermark
	at := [...]record.Offset{start, end - 1, start + record.Offset(c.rng.Int64N(int64(end-start)))}[min(c.rng.IntN(5), 2)]
	trim := func() {
		c.history.asked = max(c.history.asked, at+1)
		h.ask(func(req partition.ReqID) partition.Input { return partition.Trim{Req: req, To: at + 1} }, func(partition.Reply) {})
	}
	trims := c.o.Trim && at == start
	if trims && c.chance(0.2) {
		trim()
	}
	h.ask(func(req partition.ReqID) partition.Input {
		return partition.Erase{Req: req, Offset: at, Deadline: c.now.Add(2 * time.Second)}
	}, func(r partition.Reply) {
		if errors.Is(r.Err, fault.RecordNotFound) {
			c.reached["erase-too-late"]++
		}
		if r.Err == nil {
			c.history.answered = append(c.history.answered, at)
		}
	})
	if trims {
		trim()
	}
}

// erase has the store execute erasure orders.
func (h *host) erase(k partition.Rewrite) {
	if h.c.o.Break == EraseNext {
		k.Orders = slices.Clone(k.Orders).Add(erasure.Order{Offset: k.Orders[0].Offset + 1})
	}
	life, by := h.life, h.by
	work, eraser := k.Compaction(h.id)
	h.store.Compact(work, func(r state.CompactionResult, err error) {
		if errors.Is(err, fault.DiskFull) {
			h.exempt()
		}
		if h.up && h.life == life {
			h.c.reached["rewritten"]++
			h.live(0, func() {
				if errors.Is(err, fault.DiskFull) {
					h.exempt()
				}
				h.step(partition.Rewritten{By: by, Through: r.Through, Tombstone: eraser.Tombstone(), Err: h.told(err)})
			})
		}
	})
	h.settle()
}

// exempt notes that the host need not erase what lies below its log start now.
func (h *host) exempt() {
	if h.view != nil {
		h.excused = max(h.excused, h.view.LogStart)
	}
}

// ordered notes an order that a replica wants written.
func (e *erasures) ordered(entry state.Entry) {
	if o, err := erasure.Decode(entry.Payload()); entry.Type == state.EntryControl && err == nil {
		e.orders[place{entry.Index, entry.Term}] = o.Offset
	}
}

// left is what an order leaves of a record, where that is anything.
func left(s seen) seen {
	s.value, s.deletes = "", true
	return s
}

// is reports whether a record that was read is the one that was put at its offset, or what an order has left of that.
func (h *History) is(s seen) bool {
	return s == h.final(s.offset) || h.erased[s.offset] && s == left(h.final(s.offset))
}

// checkErased: P13, an acknowledged order is committed, and no file of a replica holds a record that a committed order names.
// Copies that were never committed are exempt, and so is a record below the start of a log that was reset or whose disk was full.
func (c *Cluster) checkErased() {
	h := &c.history
	for _, o := range h.answered {
		if !h.erased[o] {
			h.fail("P13", "the order to erase offset %d was answered, and is not in the log", o)
		}
	}
	copies := map[string]int{}
	for _, records := range h.made {
		for _, r := range records {
			copies[r.value]++
		}
	}
	for _, o := range slices.Sorted(maps.Keys(h.erased)) {
		if v := h.final(o).value; copies[v] == 1 && c.tiering.holds(v) {
			h.fail("P13", "an object still holds %s, which was erased at offset %d", v, o)
		}
	}
	for _, host := range c.hosts {
		if host.sick || host.out {
			continue
		}
		disk := host.store.Disk().Copy()
		for _, o := range slices.Sorted(maps.Keys(h.erased)) {
			v := h.final(o).value
			if o < host.excused || h.released[o] || copies[v] != 1 {
				continue
			}
			c.reached["erased"]++
			if o < h.start {
				c.reached["erased-below-start"]++
			}
			if disk.Damage([]byte(v)) > 0 {
				h.fail("P13", "host %d still holds %s, which was erased at offset %d", host.id, v, o)
			}
		}
	}
}
