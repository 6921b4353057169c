package topology

import (
	"time"

	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/join"
	"github.com/millstream-io/millstream/topology/plan"
)

// whyDuplicate is why de-duplication skips a record.
const whyDuplicate = plan.WhyDuplicate

// Deduplicate drops a record if one with the same key has passed before and their event times differ by at most within. Dropped
// records are counted as skipped. A duplicate does not extend the interval. Records without a key or a value pass, and are not
// remembered.
//
// seen has a row for each remembered key: the number of records with that key, and the time of the one that passed. The row is
// deleted when stream time is twice within past that time. A record more than within behind stream time is late, unless it is a
// known duplicate: it is counted and not remembered, and it passes, or goes to the stream of LateTo instead.
//
// If the key was changed upstream, the stream goes through a repartition topic, named after the store or by Named.
func (s Stream[K, V]) Deduplicate(within time.Duration, seen Store[K, int64], opts ...Option) Stream[K, V] {
	must(s.stream != nil, "Deduplicate is called on a Stream that no source made")
	o := gather(opts)
	s = partitioned(s, o.after(seen.name))
	n := s.b.add("deduplicate", o, optPartitions|optLateTo)
	return deduplicateInPlace(s, n, o, within, seen, func(r *Record[K, V]) (K, bool) { return r.Key, !r.NullKey })
}

// DeduplicateBy is Stream.Deduplicate by an id that f extracts from each record with a value. If ok is false, the record has no
// id and passes. Records keep their keys. They are repartitioned by id, through a topic named after the store or by Named, so
// that duplicates are found across keys and partitions. Downstream, records with the same key keep their order only if they have
// the same id; SameKey avoids the topic and keeps the order.
func DeduplicateBy[K, V, I any](
	s Stream[K, V], f func(K, V) (id I, ok bool), within time.Duration, seen Store[I, int64], opts ...Option,
) Stream[K, V] {
	must(s.stream != nil, "DeduplicateBy is called on a Stream that no source made")
	b, o := s.b, gather(opts)
	idOf := func(r *Record[K, V]) (I, bool) { return f(r.Key, r.Value) }
	if o.given&optSameKey != 0 {
		s = partitioned(s, o.after(seen.name))
		n := b.add("deduplicateBy", o, optPartitions|optLateTo|optSameKey)
		b.needs(n, f)
		return deduplicateInPlace(s, n, o, within, seen, idOf)
	}
	byID := through(keyedByID(s, o, seen, f), o.after(seen.name))
	n := b.add("deduplicateBy", o, optPartitions|optLateTo)
	like := s.emittedBy(n)
	like.rekeyed = true
	out, open := deduplicating(like, n, o, within, seen)
	byID.attach(n, func(in *instance) flow[I, Record[K, V]] {
		d := open(in)
		var rec Record[K, V]
		return func(r *Record[I, Record[K, V]]) error {
			if r.NullValue { // not written by keyedByID
				return in.skip(n.Node, whyNullValue)
			}
			rec = r.Value
			rec.Meta = r.Meta
			return d.take(&rec, r.Key, !r.NullKey)
		}
	})
	return out
}

// SameKey tells DeduplicateBy that records with the same id also have the same key, as a producer's retries do.
func SameKey() Option { return specialOption(optSameKey, func(*nodeOptions) {}) }

// keyedByID returns the whole records of s, keyed by their ids.
func keyedByID[K, V, I any](s Stream[K, V], o nodeOptions, seen Store[I, int64], f func(K, V) (I, bool)) Stream[I, Record[K, V]] {
	n := s.b.add("selectId", nodeOptions{onError: o.onError}, 0)
	n.pure = true
	hinted := &node{Node: n.Node, at: n.at, meets: true} // a missing serde is reported for the stream, not for a topic
	whole := packedSerde[K, V]{resolve(s.b, hinted, "key", s.key), resolve(s.b, hinted, "value", s.value)}
	s.b.needs(n, f)
	return rekey(s, n, seen.key, whole, func(_ *instance, next flow[I, Record[K, V]]) flow[K, V] {
		var out Record[I, Record[K, V]]
		return func(r *Record[K, V]) error {
			ok := false
			out.Value, out.Meta = *r, r.Meta
			if !r.NullValue {
				out.Key, ok = f(r.Key, r.Value)
			}
			out.NullKey = !ok
			return next(&out)
		}
	})
}

// packedSerde writes the key and the value of a record as a join.Packed.
type packedSerde[K, V any] struct {
	key   serde.Serde[K]
	value serde.Serde[V]
}

// Append implements serde.Serde.
func (s packedSerde[K, V]) Append(dst []byte, info serde.Info, r Record[K, V]) (_ []byte, err error) {
	var p join.Packed
	if !r.NullKey {
		p.Key, err = serde.Encode(s.key, nil, packedKeyInfo(info), r.Key)
	}
	if err == nil && !r.NullValue {
		p.Value, err = serde.Encode(s.value, nil, info, r.Value)
	}
	return p.Append(dst), err
}

// Decode implements serde.Serde.
func (s packedSerde[K, V]) Decode(b []byte, info serde.Info) (r Record[K, V], err error) {
	p, err := join.Unpack(b)
	if err == nil {
		r.Key, r.NullKey, err = serde.Decode(s.key, p.Key, packedKeyInfo(info))
	}
	if err == nil {
		r.Value, r.NullValue, err = serde.Decode(s.value, p.Value, info)
	}
	return r, err
}

// packedKeyInfo stops a serde with a schema per topic from mistaking a key nested in a value for the topic's key.
func packedKeyInfo(of serde.Info) serde.Info {
	return serde.Info{Topic: of.Topic + "-packed", IsKey: true}
}

// deduplicateInPlace makes n de-duplicate a stream whose records with the same id are already in one task.
func deduplicateInPlace[K, V, I any](
	s Stream[K, V], n *node, o nodeOptions, within time.Duration, seen Store[I, int64], idOf func(*Record[K, V]) (I, bool),
) Stream[K, V] {
	out, open := deduplicating(s, n, o, within, seen)
	s.attach(n, func(in *instance) flow[K, V] {
		d := open(in)
		return func(r *Record[K, V]) error {
			if r.NullValue {
				return d.next(r)
			}
			id, ok := idOf(r)
			return d.take(r, id, ok)
		}
	})
	return out
}

// deduplicating gives n its stores. It returns n's output, a stream like s, and the function that instantiates the operator.
func deduplicating[K, V, I any](
	s Stream[K, V], n *node, o nodeOptions, within time.Duration, seen Store[I, int64],
) (Stream[K, V], func(*instance) *deduplicator[K, V, I]) {
	n.pure, n.meets, n.Timing.UsesStreamTime = true, true, true
	if within < 0 || within%time.Millisecond != 0 {
		s.b.fault(n.at, "%s finds duplicates within %s: that counts in whole milliseconds, from 0 on", n.Name, within)
	}
	ids, expiry := s.b.own(n, seen, 0), s.b.own(n, besideStore(seen, "-expiry"), 0)
	out, late := s.emittedBy(n), lateOutput(s, n, o.lateLeft, "LateTo")
	return out, func(in *instance) *deduplicator[K, V, I] {
		d := &deduplicator[K, V, I]{
			in: in, node: n.Node, within: within.Milliseconds(), behind: n.behind.Milliseconds(),
			ids:      openRows(in, ids.Store, seen.decl),
			timeline: newTimeline(in, expiry.Store), next: out.flow(in),
		}
		d.late = d.next
		if o.lateLeft != nil {
			d.late = late.flow(in)
		}
		forget := d.forget
		in.timers = append(in.timers, func(streamTime int64) error { return d.timeline.run(streamTime-d.behind-2*d.within, forget) })
		return d
	}
}

// deduplicator is the de-duplication operator of one task. The store "<name>-expiry" is a timeline with the id of each record
// that has passed.
//
// A record that is not late is at most within behind stream time. While stream time follows the records, comparing with the last
// passed record of its id is enough. When the watermark lags, earlier passed records are kept in the second store too:
//
//	[passMark][length of id][id][time, 8 bytes] → [time, 8 bytes]
type deduplicator[K, V, I any] struct {
	in         *instance
	node       *plan.Node
	within     int64
	behind     int64 // see timing
	key, hi    []byte
	ids        *rowsOf[I, int64]
	timeline   *timeline
	next, late flow[K, V]
}

func (d *deduplicator[K, V, I]) take(r *Record[K, V], id I, has bool) error {
	if !has {
		return d.next(r)
	}
	key, err := d.ids.keyOf(id)
	if err != nil {
		return d.in.stopped(d.node, err)
	}
	if key == nil {
		return d.next(r)
	}
	count, passed, ok, err := d.ids.get(key)
	if err != nil {
		return err
	}
	ms := r.Time.UnixMilli()
	if ok && passed-d.within <= ms && ms <= passed+d.within {
		if _, err := d.ids.put(key, count+1, passed); err != nil {
			return d.in.stopped(d.node, err)
		}
		return d.in.skip(d.node, whyDuplicate)
	}
	older, now := ok && ms < passed, d.in.streamMs()-d.behind
	if older {
		near, err := d.passedNear(key, ms)
		if err != nil {
			return err
		}
		if near {
			return d.in.skip(d.node, whyDuplicate)
		}
	}
	if ms < max(now-d.within, 0) {
		d.in.rt.CountLate(d.node)
		return d.late(r)
	}
	if older || ok && ms > now {
		if err := d.keepPass(key, min(ms, passed)); err != nil {
			return err
		}
	}
	if !older {
		if _, err := d.ids.put(key, 1, ms); err != nil {
			return d.in.stopped(d.node, err)
		}
	}
	if err := d.timeline.add(ms, key, nil); err != nil {
		return err
	}
	return d.next(r)
}

// passMark is the first byte of the row key of a record that has passed and is not the newest of its id. It is below timelineMark.
const passMark = 0

func appendPassKey(dst, id []byte, ms int64) []byte {
	return appendTime(join.AppendSized(append(dst, passMark), id), ms)
}

func (d *deduplicator[K, V, I]) keepPass(id []byte, ms int64) error {
	d.key = appendPassKey(d.key[:0], id, ms)
	return storeError(d.timeline.store, "write", d.timeline.rows.Put(d.key, d.key[len(d.key)-timeSize:]))
}

// passedNear reports whether a passed record of an id, other than the newest, is within the interval of a time.
func (d *deduplicator[K, V, I]) passedNear(id []byte, ms int64) (near bool, err error) {
	d.key, d.hi = appendPassKey(d.key[:0], id, max(ms-d.within, 0)), appendPassKey(d.hi[:0], id, max(ms+d.within+1, 0))
	err = d.timeline.rows.Range(d.key, d.hi, false, func(_, _ []byte) bool {
		near = true
		return false
	})
	return near, storeError(d.timeline.store, "walk", err)
}

// forget removes an id that passed at a time, unless it has passed again since.
func (d *deduplicator[K, V, I]) forget(ms int64, id, _ []byte) error {
	_, passed, ok, err := d.ids.get(id)
	switch {
	case err != nil || !ok:
		return err
	case passed == ms:
		return d.ids.remove(id)
	}
	d.key = appendPassKey(d.key[:0], id, ms)
	if _, kept, err := d.timeline.rows.Get(d.key); err != nil || !kept {
		return storeError(d.timeline.store, "read", err)
	}
	return storeError(d.timeline.store, "delete from", d.timeline.rows.Delete(d.key))
}
