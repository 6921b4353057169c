package relay

// The reads of a stream's mirror and sources. A node of 0.3.0 never gets any: see meta.KnowPublishing.

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
)

// Tail implements broker.Origins.
func (r *Relay) Tail(at broker.At, t stream.Tail, done func(stream.Tailed, error)) {
	askStream(r, at, t, idempotent, done)
}

func tailCodecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{
		request(280, small, now, (*writer).tail, (*reader).tail),
		compact(281, bulk, (*writer).tailed, (*reader).tailed),
	}
}

func (w *writer) tail(t stream.Tail) {
	w.number(int64(t.Done))
	w.number(int64(t.From))
	w.count(len(t.Filters))
	for _, filter := range t.Filters {
		w.text(filter)
	}
	w.number(int64(t.Limit))
	w.number(int64(t.Wait))
	w.text(t.Queue)
	w.reached(t.Seen)
	w.tally(t.Tally)
	if w.flag(!t.Time.IsZero()); !t.Time.IsZero() {
		w.number(t.Time.Unix())
		w.number(int64(t.Time.Nanosecond()))
	}
}

func (r *reader) tail() stream.Tail {
	t := stream.Tail{
		Done: record.Offset(r.number()), From: record.Offset(r.number()), Filters: list(r, r.text), Limit: int(r.number()),
		Wait: time.Duration(r.number()), Queue: r.text(), Seen: r.reached(), Tally: r.tally(),
	}
	if r.flag() {
		t.Time = time.Unix(r.number(), r.number()).UTC()
	}
	return t
}

func (w *writer) tailed(a stream.Tailed) {
	w.text(a.Prefix)
	w.number(int64(a.Began))
	w.number(int64(a.Next))
	w.number(a.Pending)
	w.number(int64(a.End))
	w.number(a.Missed)
	w.tally(a.Tally)
	w.count(len(a.Unsure))
	for _, o := range a.Unsure {
		w.number(int64(o))
	}
	w.reached(a.Seen)
	w.flag(a.Diverged)
	w.records(a.Records)
}

func (r *reader) tailed() stream.Tailed {
	return stream.Tailed{
		Prefix: r.text(), Began: record.Offset(r.number()), Next: record.Offset(r.number()), Pending: r.number(),
		End: record.Offset(r.number()), Missed: r.number(),
		Tally: r.tally(), Unsure: list(r, func() record.Offset { return record.Offset(r.number()) }),
		Seen: r.reached(), Diverged: r.flag(), Records: list(r, r.record),
	}
}

func (w *writer) tally(t stream.Tally) {
	w.number(t.Deleted)
	w.number(t.Evicted)
	w.number(t.Queue)
	w.number(t.Filters)
	w.number(t.SinceMs)
	w.number(t.MarkMs)
	w.number(int64(t.Mark))
	w.number(t.Gaps)
	w.number(int64(t.GapsAt))
}

func (r *reader) tally() stream.Tally {
	return stream.Tally{
		Deleted: r.number(), Evicted: r.number(), Queue: r.number(), Filters: r.number(),
		SinceMs: r.number(), MarkMs: r.number(), Mark: record.Offset(r.number()), Gaps: r.number(), GapsAt: record.Offset(r.number()),
	}
}

func (w *writer) reached(seen stream.Reached) {
	w.number(int64(seen.Term))
	w.number(int64(seen.End))
}

func (r *reader) reached() stream.Reached {
	return stream.Reached{Term: record.Epoch(r.number()), End: record.Offset(r.number())}
}
