package topology

import (
	"context"
	"encoding/binary"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/window"
)

// SessionWindows describes how the records of a key are divided into sessions; see Sessions, and the methods Grace and Retention.
type SessionWindows = window.Sessions

// Sessions returns session windows that end when a key has no record for longer than gap. A session closes when stream time has
// passed its last record plus the gap and the grace period.
func Sessions(gap time.Duration) SessionWindows { return window.Gap(gap) }

// Session is a key in one session. Start and End are the times of its first and last record.
type Session[K any] struct {
	Key        K
	Start, End time.Time
}

// String returns "key@[start, end]" with times in UTC.
func (s Session[K]) String() string {
	const layout = "2006-01-02T15:04:05.999Z07:00"
	return fmt.Sprintf("%v@[%s, %s]", s.Key, s.Start.UTC().Format(layout), s.End.UTC().Format(layout))
}

func sessionKey[K any](k K, start, end int64) Session[K] {
	return Session[K]{Key: k, Start: time.UnixMilli(start), End: time.UnixMilli(end)}
}

// SessionSerde returns a serde for session keys. It writes the key, then the end and the start as 8 bytes of milliseconds each,
// like the session window serializer of Kafka Streams.
func SessionSerde[K any](key serde.Serde[K]) serde.Serde[Session[K]] { return sessionSerde[K]{key} }

type sessionSerde[K any] struct{ key serde.Serde[K] }

// Append implements serde.Serde.
func (s sessionSerde[K]) Append(dst []byte, info serde.Info, w Session[K]) ([]byte, error) {
	dst, err := s.key.Append(dst, info, w.Key)
	if err != nil {
		return dst, err
	}
	return appendTime(appendTime(dst, w.End.UnixMilli()), w.Start.UnixMilli()), nil
}

// Decode implements serde.Serde.
func (s sessionSerde[K]) Decode(b []byte, info serde.Info) (Session[K], error) {
	at := len(b) - 2*timeSize
	if at < 0 {
		return Session[K]{}, fault.New(fault.InvalidRecord, "key of %d bytes has no session", len(b))
	}
	k, err := s.key.Decode(b[:at:at], info)
	return sessionKey(k, int64(binary.BigEndian.Uint64(b[at+timeSize:])), int64(binary.BigEndian.Uint64(b[at:]))), err
}

// SessionTable is a table of results by key and session. Pass its Table field to functions that take a Table.
//
// A record that extends a session, or merges two, produces a new key: the previous sessions' rows are deleted, and then the new
// row is written. A closed session never changes.
type SessionTable[K, V, A any] struct {
	Table[Session[K], A]
	late *stream[K, V]
}

// Late returns the records that no session has accepted: those within or before a closed session of their key, and those whose
// own session would close at once. They are counted whether or not this stream is used.
func (t SessionTable[K, V, A]) Late() Stream[K, V] { return Stream[K, V]{t.late} }

// CountSessions counts the records that have a value, per key and session. Option: EmitFinal.
func CountSessions[K, V any](
	g Grouped[K, V], w SessionWindows, store SessionStore[K, int64], opts ...Option,
) SessionTable[K, V, int64] {
	return aggregateSessions(g, "countSessions", w, store, one[K, V], func(_ K, a, b int64) int64 { return a + b }, opts)
}

// ReduceSessions combines the values per key and session. f receives the result so far and the next value, or the results of an
// earlier and a later session that merge. Option: EmitFinal.
func ReduceSessions[K, V any](
	g Grouped[K, V], w SessionWindows, f func(sum, next V) V, store SessionStore[K, V], opts ...Option,
) SessionTable[K, V, V] {
	t := aggregateSessions(g, "reduceSessions", w, store, reducing[K](f), func(_ K, a, b V) V { return f(a, b) }, opts)
	t.b.needs(t.from, f)
	return t
}

// AggregateSessions aggregates the values per key and session into a result of another type; see Aggregate. When a record merges
// two sessions, merge combines their results before add applies the record. It may modify its arguments. Option: EmitFinal.
func AggregateSessions[K, V, A any](
	g Grouped[K, V], w SessionWindows, begin func() A, add func(K, V, A) A, merge func(k K, earlier, later A) A,
	store SessionStore[K, A], opts ...Option,
) SessionTable[K, V, A] {
	t := aggregateSessions(g, "aggregateSessions", w, store, aggregating(begin, add), merge, opts)
	t.b.needs(t.from, begin)
	t.b.needs(t.from, add)
	return t
}

// TryAggregateSessions is AggregateSessions with the whole record and an error, which goes to the node's error policy.
func TryAggregateSessions[K, V, A any](
	g Grouped[K, V], w SessionWindows, begin func() A, add func(context.Context, Record[K, V], A) (A, error),
	merge func(k K, earlier, later A) A, store SessionStore[K, A], opts ...Option,
) SessionTable[K, V, A] {
	t := aggregateSessions(g, "tryAggregateSessions", w, store, tryAggregating(begin, add), merge, opts)
	t.b.needs(t.from, begin)
	t.b.needs(t.from, add)
	return t
}

func aggregateSessions[K, V, A any](
	g Grouped[K, V], kind string, w SessionWindows, store SessionStore[K, A], f update[K, V, A], merge func(K, A, A) A,
	opts []Option,
) SessionTable[K, V, A] {
	s := g.ready(store.name)
	o := gather(opts)
	n := s.b.add(kind, o, optEmitFinal)
	n.meets = true
	s.b.needs(n, merge)
	if err := w.Check(); err != nil {
		s.b.fault(n.at, "%s: %w", n.Name, err)
	}
	d := s.b.own(n, sessionHandle[K, A](store), w.Kept())
	d.Gap = w.Gap()
	var key serde.Serde[Session[K]]
	if store.key != nil {
		key = SessionSerde(store.key)
	}
	t := newTable[Session[K], A](s.b, n, key, store.value, store.name)
	n.final, n.span, n.Timing.UsesStreamTime = o.emitFinal, time.Duration(w.OverAt(0))*time.Millisecond, true
	if n.final {
		n.deferBy(n.span)
	}
	t.over = func(k Session[K]) int64 { return w.Delayed(n.behind).OverAt(k.End.UnixMilli()) }
	t.look = func(in *instance) lookup[Session[K], A] {
		return lookInSessions(in, openRows(in, d.Store, store.decl), w.Delayed(n.behind), o.emitFinal)
	}
	late := s.emittedBy(n)
	s.attach(n, func(in *instance) flow[K, V] {
		a := &sessionAggregator[K, V, A]{
			in: in, node: n.Node, rows: openRows(in, d.Store, store.decl), windows: w.Delayed(n.behind), update: f, merge: merge,
			final: o.emitFinal, old: t.old && !o.emitFinal, next: t.flow(in), late: late.flow(in),
		}
		a.start(n)
		return a.take
	})
	return SessionTable[K, V, A]{Table: Table[Session[K], A]{t}, late: late.stream}
}

// lookInSessions looks results up in a store. With final results only, open sessions are not visible.
func lookInSessions[K, A any](in *instance, rows *rowsOf[K, A], w SessionWindows, final bool) lookup[Session[K], A] {
	var row []byte
	return func(k Session[K]) (none A, _ int64, _ bool, _ error) {
		start, end := k.Start.UnixMilli(), k.End.UnixMilli()
		if start < 0 || final && in.streamMs() < w.OverAt(end) {
			return none, 0, false, nil
		}
		key, err := rows.keyOf(k.Key)
		if err != nil || key == nil {
			return none, 0, false, err
		}
		row = window.AppendSessionKey(row[:0], key, start)
		v, ms, ok, err := rows.get(row)
		if !ok || ms != end {
			return none, 0, false, err
		}
		return v, ms, true, nil
	}
}
