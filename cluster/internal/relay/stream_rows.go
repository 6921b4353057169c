package relay

import (
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/queuestate"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// OpenRows implements broker.StreamRows.
func (r *Relay) OpenRows(at broker.At, o broker.OpenRows, done func(queuestate.Life, error)) {
	askStream(r, at, o, idempotent, done)
}

// LoadRows implements broker.StreamRows.
func (r *Relay) LoadRows(at broker.At, q queuestate.Load, done func(queuestate.Loaded, error)) {
	askStream(r, at, q, idempotent, done)
}

// SaveRows implements broker.StreamRows.
func (r *Relay) SaveRows(at broker.At, s broker.SaveRows, done func(stream.Done, error)) {
	askStream(r, at, s, idempotent, done)
}

// HasQueues implements broker.StreamRows.
func (r *Relay) HasQueues(at broker.At, q queuestate.HasQueues, done func(queuestate.Has, error)) {
	askStream(r, at, q, idempotent, done)
}

// PageOfQueues implements broker.StreamRows.
func (r *Relay) PageOfQueues(at broker.At, q queuestate.Queues, done func(queuestate.Listed, error)) {
	askStream(r, at, q, idempotent, done)
}

// ListQueues implements broker.Streams.
func (r *Relay) ListQueues(_ broker.Who, deadline time.Time, done func([]stream.Listed, error)) {
	broker.ListQueues(r, r.by(deadline), done)
}

func rowCodecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{
		request(230, bulk, now, (*writer).save, (*reader).save),
		rareRequest[broker.OpenRows](231, now),
		rare[queuestate.Life](232, small),
		rareRequest[queuestate.Load](233, now),
		rare[queuestate.Loaded](234, bulk),
		rareRequest[queuestate.HasQueues](235, now),
		rare[queuestate.Has](236, small),
		rareRequest[queuestate.Queues](237, now),
		rare[queuestate.Listed](238, bulk),
	}
}

func (w *writer) save(s broker.SaveRows) {
	n := headBytes
	for _, row := range s.Rows {
		n += len(row.Key) + len(row.Value) + 8
	}
	w.grow(n)
	w.raw(s.Stream.Topic[:])
	w.number(int64(s.Stream.Partition))
	w.number(int64(s.Life.Term))
	w.number(int64(s.Life.Count))
	w.number(int64(s.Number))
	w.count(len(s.Rows))
	for _, row := range s.Rows {
		w.nullable(row.Key)
		w.nullable(row.Value)
	}
}

func (r *reader) save() (s broker.SaveRows) {
	copy(s.Stream.Topic[:], r.raw(len(s.Stream.Topic)))
	s.Stream.Partition = record.Partition(r.number())
	s.Life, s.Number = queuestate.Life{Term: record.Epoch(r.number()), Count: uint64(r.number())}, uint64(r.number())
	s.Rows = list(r, func() state.StateRow { return state.StateRow{Key: r.nullable(), Value: r.nullable()} })
	return s
}
