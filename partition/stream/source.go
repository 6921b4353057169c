package stream

import (
	"maps"
	"slices"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream/index"
	"github.com/millstream-io/millstream/proto/record"
)

// source is the index as one queue sees it.
type source struct {
	c      *Core
	filter *index.Filter
}

func (c *Core) source(cfg queue.Config) queue.Source {
	if cfg.Share.Unindexed {
		return offsetSource{&c.view, cfg.Share.Settings.ReadCommitted}
	}
	return source{c, index.NewFilter(cfg.Filters...)}
}

// Next implements queue.Source.
func (s source) Next(from record.Offset) (queue.Entry, bool) {
	e, ok := s.c.index.Next(s.filter, from)
	return entryOf(e), ok
}

// Get implements queue.Source.
func (s source) Get(offset record.Offset) (queue.Entry, bool) {
	e, ok := s.c.index.Get(offset)
	return entryOf(e), ok && s.filter.Match(e.Subject)
}

// Count implements queue.Source.
func (s source) Count(from record.Offset) int64 { return s.c.index.Count(s.filter, from) }

// End implements queue.Source.
func (s source) End() record.Offset { return s.c.index.End() }

func entryOf(e index.Entry) queue.Entry {
	return queue.Entry{Offset: e.Offset, Bytes: e.Bytes, NotBefore: e.NotBefore}
}

// beginOf finds where a new queue starts.
func (c *Core) beginOf(cfg queue.Config) (b queue.Begin, err error) {
	b.From = c.index.End()
	switch filter := index.NewFilter(cfg.Filters...); cfg.Start {
	case queue.StartFirst, queue.StartOffset:
		b.From = max(c.index.First(), cfg.StartOffset)
	case queue.StartTime:
		b.From = c.index.FirstAt(cfg.StartTime)
	case queue.StartLast:
		if last, ok := c.index.Last(filter); ok {
			b.From = last
		}
	case queue.StartLastPerSubject:
		b.Chosen, err = c.index.LastPerSubject(filter)
	}
	return b, err
}

// lastPerSubjectBetween returns the last offset in [from, to) of each subject that passes the filters, ascending.
func (c *Core) lastPerSubjectBetween(filters []string, from, to record.Offset) []record.Offset {
	filter, last := index.NewFilter(filters...), map[string]record.Offset{}
	for e, ok := c.index.Next(filter, from); ok && e.Offset < to; e, ok = c.index.Next(filter, e.Offset+1) {
		last[e.Subject] = e.Offset
	}
	return slices.Sorted(maps.Values(last))
}

// observer passes the changes of the index on to the queues that they concern.
type observer struct{ c *Core }

// Added implements index.Observer.
func (o observer) Added(offset record.Offset, subject string) {
	o.c.live.visit(subject, func(s *slot) bool {
		s.q.Added(offset)
		o.c.notified(s)
		return true
	})
	if o.c.interested() && !o.c.needed(offset, subject) {
		o.c.unwanted = append(o.c.unwanted, offset)
	}
}

// Removed implements index.Observer.
func (o observer) Removed(offset record.Offset, subject string) {
	o.c.live.visit(subject, func(s *slot) bool {
		s.q.Removed(o.c.wall, offset)
		o.c.notified(s)
		return true
	})
}
