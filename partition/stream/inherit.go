package stream

// A stream that was moved here, from nats-server or from a snapshot, has copies but no positions. So a new source first searches the
// stream for the newest message with its own name, filters and destinations in nats.HeaderStreamSource, and continues after that, as in
// nats-server. Nothing proves that the origin is still the same stream, so the source reports it. Only that source waits for the search.
//
// The search cannot find copies that the stream has removed. If the stream may have had the source before, the source reports that too.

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
	found     map[string]foundCopy // the newest, by config.StreamSource.Key; nil while there is no search
	next, end record.Offset
	busy      bool
	again     retry
}

type foundCopy struct {
	sequence uint64 // in the origin; 0 for none
	at       uint64 // the sequence in this stream
}

func (c *Core) searchCopies() {
	s := &c.sourcing.search
	if s.found == nil {
		for _, f := range c.sourcing.feeds {
			if f.Unsearched && s.found == nil {
				*s = search{found: map[string]foundCopy{}, end: c.index.End()}
			}
			if f.Unsearched {
				s.found[f.source.Key()] = foundCopy{}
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
				s.found[key] = foundCopy{from.Sequence, sequence(r.Offset)}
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
			c.inherit(f, last)
		}
	}
	s.found = nil
	c.wakeAt(c.now) // for the sources that were added meanwhile
}

// inherit gives a source the result of its search.
func (c *Core) inherit(f *feed, last foundCopy) {
	source, found := &f.source, last.sequence > 0
	from := max(record.Offset(last.at), neverWrittenBefore(c.rules()))
	removed := c.index.Count(nil, from) < int64(c.index.End()-from)
	mayBeOld := f.Rowless || c.settings.Imported && source.StartSequence == 0 && source.StartTime == nil
	f.Unsearched, f.Rowless, f.savedAt = false, false, c.positions.demandSave(f.position)
	switch {
	case found && source.Queue != "": // to skip would be to acknowledge
		c.notify(f.position, "this stream had copies of stream %s already. Those that its consumer %s still has are copied twice",
			source.Name, source.Queue)
	case found && source.StartSequence > last.sequence: // the user has said where it continues
	case found:
		f.Next, f.Inherited, f.Started = record.Offset(min(last.sequence, 1<<62)), true, true
		twice := ""
		if removed {
			twice = ". Some of those may be copied twice, since this stream has removed later messages"
		}
		c.notify(f.position, "this stream had copies of stream %s already, so only its messages after sequence %d are copied%s. If message %d "+
			"here is no such copy, give the source another filter, which copies all messages, also those that are here",
			source.Name, last.sequence, twice, last.at)
	case removed && mayBeOld:
		c.notify(f.position, "this stream has come without a position in stream %s, and has removed messages. Any copies among those may be "+
			"copied twice; raise opt_start_seq to skip them", source.Name)
	}
}
