package topology

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/join"
	"github.com/millstream-io/millstream/topology/plan"
)

// JoinGrace delays the lookup of a stream's records in a versioned table until stream time has passed their own time plus grace
// (KIP-923), so that versions that arrive that much out of order are still found. Records are emitted in event-time order. They
// wait in the store "<name>-buffer", where name comes from Named, or else is "<table's store>-join". grace must not exceed the
// table's history. Stream time advances only with records: if the inputs may be silent for long, give the builder IdleAfter.
func JoinGrace(grace time.Duration) Option {
	return specialOption(optJoinGrace, func(o *nodeOptions) {
		o.joinGrace = grace
		if grace < 0 || grace%time.Millisecond != 0 {
			o.faults = append(o.faults, fmt.Sprintf("JoinGrace is %s: it counts in whole milliseconds, from 0 on", grace))
		}
	})
}

// LateTo sets *into to a stream of the records that are too late for a versioned table, for a lookup in one, or for
// de-duplication.
func LateTo[K, V any](into *Stream[K, V]) Option {
	return specialOption(optLateTo, func(o *nodeOptions) { o.lateLeft = into })
}

// joinAsOf makes n look the records of s up in a table as of their event times. finish is the rest of the join.
func joinAsOf[K, L, R, O any](
	s Stream[K, L], t Table[K, R], n *node, o nodeOptions, finish func(*instance) *tableJoiner[K, L, R, O],
) {
	b, late := s.b, lateOutput(s, n, o.lateLeft, "LateTo")
	n.Timing.UsesStreamTime = true
	open := func(in *instance) *asOfJoiner[K, L, R, O] {
		return &asOfJoiner[K, L, R, O]{tableJoiner: finish(in), asOf: t.past.look(in), late: late.flow(in)}
	}
	if o.given&optJoinGrace == 0 {
		s.attach(n, func(in *instance) flow[K, L] { return open(in).take })
		return
	}
	if history := t.past.store.History; o.joinGrace > history {
		b.faults = append(b.faults, refused(n.at, "%s lets records wait for %s, but store %q has a history of %s only",
			n.Name, o.joinGrace, t.past.store.Name, history).WithHint("shorten the grace, or lengthen the history"))
	}
	store := bufferStore(o.after(t.name+"-join").name+"-buffer", resolve(b, n, "key", s.key, t.key), resolve(b, n, "value", s.value))
	n.deferBy(o.joinGrace + time.Millisecond)
	d := b.own(n, store, 0) // no retention: a record waits for as long as stream time stands still
	s.attach(n, func(in *instance) flow[K, L] {
		w := &graceBuffer[K, L]{
			in: in, node: n.Node, rows: openRows(in, d.Store, store.decl), timeline: newTimeline(in, d.Store),
			grace: o.joinGrace.Milliseconds(), lastMs: -1,
		}
		j := open(in)
		w.now, w.then, w.leave = j.take, j.takeWaited, w.release
		// Before all other timers: when stream time jumps, the table must not expire the versions that the records wait for.
		in.timers = slices.Insert(in.timers, 0, w.advance)
		in.resets = append(in.resets, w.reset)
		in.awaits(n, w.due, n.delay)
		return w.take
	})
}

// asOfJoiner is the join of a stream and a versioned table in one task.
type asOfJoiner[K, L, R, O any] struct {
	*tableJoiner[K, L, R, O]
	asOf lookupAsOf[K, R]
	late flow[K, L]
}

func (j *asOfJoiner[K, L, R, O]) take(l *Record[K, L]) error {
	if l.NullKey || l.NullValue {
		return j.tableJoiner.take(l) // looks nothing up
	}
	r, known, err := j.asOf(l.Key, l.Time.UnixMilli())
	switch {
	case err != nil:
		return j.in.stopped(j.node, err)
	case !known:
		j.in.rt.CountLate(j.node)
		return j.late(l)
	}
	return j.result(l, r.Value, r.Ok)
}

// takeWaited is take for a record that was within the history on arrival, so no version that it could find has expired.
func (j *asOfJoiner[K, L, R, O]) takeWaited(l *Record[K, L]) error {
	r, _, err := j.asOf(l.Key, l.Time.UnixMilli())
	if err != nil {
		return j.in.stopped(j.node, err)
	}
	return j.result(l, r.Value, r.Ok)
}

// graceBuffer buffers records until stream time has passed their time plus the grace period. Its store is a timeline: a row's
// name is its 4-byte sequence number among records with the same time, and its note is a join.Packed.
type graceBuffer[K, V any] struct {
	in       *instance
	node     *plan.Node
	rows     *rowsOf[K, V]
	timeline *timeline
	grace    int64
	now      flow[K, V] // receives records that need not wait
	then     flow[K, V] // receives records that have waited
	leave    func(ms int64, name, note []byte) error

	lastMs       int64  // time of the record that was kept last; -1: not known
	number       uint32 // its number
	lo, hi, note []byte
	rec          Record[K, V]
}

func (w *graceBuffer[K, V]) take(r *Record[K, V]) error {
	ms := r.Time.UnixMilli()
	if r.NullKey || r.NullValue || ms < max(w.in.streamMs()-w.grace, 0) {
		return w.now(r)
	}
	key, err := w.rows.keyOf(r.Key)
	if err != nil {
		return w.in.stopped(w.node, err)
	}
	value, err := w.rows.value.encode(w.rows.valueInfo, r.Value, false)
	if err != nil {
		return w.in.rt.Refuse(StageEncode, w.node, err)
	}
	if key == nil || value == nil {
		return w.now(r)
	}
	if err := w.place(ms); err != nil {
		return err
	}
	w.lo = binary.BigEndian.AppendUint32(w.lo[:0], w.number)
	w.note = join.Packed{Key: key, Value: value, Headers: r.Headers}.Append(w.note[:0])
	return w.timeline.add(ms, w.lo, w.note)
}

// place finds the sequence number of a new record.
func (w *graceBuffer[K, V]) place(ms int64) error {
	if ms == w.lastMs {
		w.number++
		return nil
	}
	w.lastMs, w.number = ms, 0
	w.lo, w.hi = binary.BigEndian.AppendUint32(appendTimelineKey(w.lo[:0], ms, nil), 0), appendTimelineKey(w.hi[:0], ms+1, nil)
	if _, taken, err := w.rows.Get(w.lo); err != nil || !taken {
		return w.rows.wrap("read", err)
	}
	return w.rows.wrap("walk", w.rows.Range(w.lo, w.hi, true, func(key, _ []byte) bool {
		w.number = binary.BigEndian.Uint32(key[len(key)-4:]) + 1
		return false
	}))
}

func (w *graceBuffer[K, V]) reset() error {
	w.lastMs = -1
	return nil
}

func (w *graceBuffer[K, V]) due() (ms int64, ok bool, err error) {
	first, err := w.timeline.first()
	return first + w.grace + 1, first != noTime, err
}

func (w *graceBuffer[K, V]) advance(streamTime int64) error {
	return w.timeline.run(streamTime-w.grace, w.leave)
}

func (w *graceBuffer[K, V]) release(ms int64, _, note []byte) error {
	p, err := join.Unpack(note)
	w.rec = Record[K, V]{Meta: Meta{Time: time.UnixMilli(ms), Headers: p.Headers, Offset: -1}}
	for i, h := range p.Headers {
		p.Headers[i].Value = bytes.Clone(h.Value) // a processor may keep them
	}
	if err == nil {
		w.rec.Key, _, err = serde.Decode(w.rows.keySerde, p.Key, w.rows.keyInfo)
	}
	if err == nil {
		w.rec.Value, _, err = serde.Decode(w.rows.serde, p.Value, w.rows.valueInfo)
	}
	if err != nil {
		return w.rows.wrap("decode a row of", err)
	}
	return w.then(&w.rec)
}
