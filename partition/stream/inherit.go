package stream

// A stream that was moved here, from nats-server or from a snapshot, has copies but no positions. So a new source first searches the
// stream for the newest message with its own name, filters and destinations in nats.HeaderStreamSource, and continues after that, as in
// nats-server. Nothing proves that the origin is still the same stream, so the source reports it. Only that source waits for the search.

import (
	"cmp"

	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// Searched is the response to Effects.Search.
type Searched Fetched

func (Searched) input() {}

// search is one pass over the log, for all sources that waited for one when it began.
type search struct {
	found     map[string]uint64 // the newest sequence, by config.StreamSource.Key; nil while there is no search
	next, end record.Offset
	busy      bool
	again     retry
}

func (c *Core) searchCopies() {
	s := &c.sourcing.search
	if s.found == nil {
		for _, f := range c.sourcing.feeds {
			if f.Unsearched && s.found == nil {
				*s = search{found: map[string]uint64{}, end: c.index.End()}
			}
			if f.Unsearched {
				s.found[f.source.Key()] = 0
			}
		}
	}
	if s.found == nil || s.busy {
		return
	}
	if s.next = max(s.next, c.index.First()); s.next >= s.end {
		c.endSearch()
	} else if c.due(s.again.at) {
		s.busy, c.out.Search = true, &Fetch{From: s.next, MaxBytes: fetchBytes}
	}
}

func (c *Core) onSearched(in Searched) {
	s := &c.sourcing.search
	c.see(in.View)
	before := s.next
	err := cmp.Or(in.Err, eachRecord(in.Batches, func(r *record.Record) {
		if from, ok := nats.ParseStreamSource(header(r, nats.HeaderStreamSource)); ok {
			key := from.Stream + " " + from.Filters + " " + from.Destinations
			if _, wanted := s.found[key]; wanted {
				s.found[key] = from.Sequence
			}
		}
	}, func(b record.Batch) { s.next = max(s.next, b.LastOffset()+1) }))
	if s.busy = false; s.next == before {
		s.again.failed(c.now)
	}
	for _, f := range c.sourcing.feeds {
		if f.Unsearched {
			f.trouble = err
		}
	}
}

func (c *Core) endSearch() {
	s := &c.sourcing.search
	for _, f := range c.sourcing.feeds {
		if last, searched := s.found[f.source.Key()]; searched && f.Unsearched {
			f.Unsearched, f.Next, f.Inherited, f.Started = false, record.Offset(min(last, 1<<62)), last > 0, last > 0
			if f.savedAt = c.positions.demandSave(f.position); last > 0 {
				c.notify(f.position, "this stream had copies of stream %s already, so only its messages after sequence %d are copied",
					f.source.Name, last)
			}
		}
	}
	s.found = nil
	c.wakeAt(c.now) // for the sources that were added meanwhile
}
