package topology

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

// VersionedKV declares a versioned key-value store (KIP-889); see KV. It also keeps the values of its keys at earlier event
// times, as far back as history from the latest version in its task. The newest value of a key is kept for ever, and is what Get,
// Range and Scan read.
//
// With TableFrom and ToTable, the table follows event time instead of arrival order: a record older than the newest of its key
// becomes an earlier version, and does not change the table. A record older than the history is late: it is counted and goes to
// the stream of LateTo. JoinTable looks records up in such a table as of their own event times (a temporal join), also after
// Filter and MapTableValues. Processors open the store with OpenVersioned, and queries use GetAsOf.
func VersionedKV[K, V any](
	name string, key serde.Serde[K], value serde.Serde[V], history time.Duration, opts ...StoreOption,
) Store[K, V] {
	s := KV(name, key, value, opts...)
	s.spec.versioned, s.spec.history = true, history
	return s
}

// ownHistory adds the history store to a versioned store that n has created.
func (b *Builder) ownHistory(n *node, d *declared) {
	history := d.handle.kept().history
	if n.Kind != "toTable" && n.Kind != "process" {
		b.faults = append(b.faults, refused(n.at, "store %q of %s is versioned: only tables of streams and processors keep versions",
			d.Name, n.Name).WithHint("give the operator a topology.KV, and keep versions of its results with ToStream().ToTable"))
	}
	if history < 0 || history%time.Millisecond != 0 {
		b.fault(n.at, "store %q of %s has a history of %s: it counts in whole milliseconds, from 0 on", d.Name, n.Name, history)
	}
	d.History, d.Versions = history, b.own(n, besideStore(d.handle, historySuffix), 0).Store
}

// pastRows looks up a versioned table as of a time.
type pastRows[K, V any] struct {
	store *plan.Store
	look  func(*instance) lookupAsOf[K, V]
}

// lookupAsOf returns the value that a key had at a time, in Unix milliseconds. known is false if the time is before the history
// and the retained versions do not decide it.
type lookupAsOf[K, V any] = func(k K, ms int64) (v Opt[V], known bool, err error)

// derivedPast returns the history of a table that row derives from another; nil if that has none.
func derivedPast[K, V, W any](of *pastRows[K, V], row func(in *instance, k K, v V) (W, bool, error)) *pastRows[K, W] {
	if of == nil {
		return nil
	}
	return &pastRows[K, W]{store: of.store, look: func(in *instance) lookupAsOf[K, W] {
		look := of.look(in)
		return func(k K, ms int64) (w Opt[W], known bool, err error) {
			v, known, err := look(k, ms)
			if v.Ok {
				if w.Value, w.Ok, err = row(in, k, v.Value); !w.Ok {
					w = Opt[W]{}
				}
			}
			return w, known, err
		}
	}}
}

// toVersionedTable is ToTable for a versioned store.
func toVersionedTable[K, V any](s Stream[K, V], store Store[K, V], o nodeOptions) Table[K, V] {
	n := s.b.add("toTable", o, optPartitions|optLateTo)
	n.meets, n.Timing.UsesStreamTime = true, true
	d := s.b.own(n, store, 0)
	late := lateOutput(s, n, o.lateLeft, "LateTo")
	t := newTable[K, V](s.b, n, store.key, store.value, store.name)
	t.look = func(in *instance) lookup[K, V] { return lookIn(openRows(in, d.Store, store.decl)) }
	t.past = &pastRows[K, V]{store: d.Store, look: func(in *instance) lookupAsOf[K, V] {
		return openVersioned(in, d.Store, store).lookAsOf
	}}
	s.attach(n, func(in *instance) flow[K, V] {
		k := &versionKeeper[K, V]{
			Versioned: openVersioned(in, d.Store, store), node: n.Node, old: t.old, next: t.flow(in), late: late.flow(in),
		}
		return k.take
	})
	return Table[K, V]{t}
}

// versionKeeper is the operator of toVersionedTable: it stores each record, and emits a change if that is the newest version.
type versionKeeper[K, V any] struct {
	*Versioned[K, V]
	node *plan.Node
	old  bool
	out  change[K, V]
	next tableFlow[K, V]
	late flow[K, V]
}

func (t *versionKeeper[K, V]) take(r *Record[K, V]) error {
	in, ms := t.versions.in, r.Time.UnixMilli()
	switch {
	case r.NullKey:
		return in.skip(t.node, whyNullKey)
	case ms < 0:
		return in.skip(t.node, whyOldTime)
	}
	key, err := t.rows.keyOf(r.Key)
	if err != nil {
		return in.stopped(t.node, err)
	}
	if key == nil {
		return in.skip(t.node, whyNullKey)
	}
	value, err := t.rows.value.encode(t.rows.valueInfo, r.Value, r.NullValue)
	if err != nil {
		return in.rt.Refuse(StageEncode, t.node, err)
	}
	t.out = change[K, V]{Key: r.Key, HasNew: value != nil, Meta: r.Meta}
	if t.out.HasNew {
		t.out.New = r.Value
	}
	if t.old {
		if t.out.Old, _, t.out.HasOld, err = t.rows.get(key); err != nil {
			return err
		}
	}
	switch kept, newest, err := t.versions.put(key, value, ms); {
	case err != nil:
		return err
	case !kept:
		in.rt.CountLate(t.node)
		return t.late(r)
	case !newest:
		return nil
	}
	return t.next(&t.out)
}

// Versioned is a processor's access to a versioned store; see KeyValue and VersionedKV.
type Versioned[K, V any] struct {
	rows     *rowsOf[K, V]
	versions *versions
}

// OpenVersioned opens a VersionedKV store that Using has connected to the processor. Call it in Init.
func OpenVersioned[K, V any](ctx StoreContext, store Store[K, V]) (*Versioned[K, V], error) {
	in, s, err := connectedStore(ctx, store.name)
	if err != nil {
		return nil, err
	}
	if s.Versions == nil {
		return nil, notVersioned(s.Name)
	}
	return openVersioned(in, s, store), in.openErr
}

func notVersioned(store string) error {
	return fault.New(fault.InvalidRequest, "store %q keeps no versions", store).WithHint("declare it with topology.VersionedKV")
}

func openVersioned[K, V any](in *instance, s *plan.Store, store Store[K, V]) *Versioned[K, V] {
	return &Versioned[K, V]{rows: openRows(in, s, store.decl), versions: in.versionsOf(s)}
}

// Put sets the value of a key from an event time until its next version; a version with the same time is replaced. If the time is
// before the history, kept is false and nothing changes. A value that the serde encodes as null is a deletion.
func (s *Versioned[K, V]) Put(k K, v V, at time.Time) (kept bool, err error) {
	value, err := s.rows.value.encode(s.rows.valueInfo, v, false)
	if err != nil {
		return false, encodeError{err}
	}
	return s.put(k, value, at.UnixMilli())
}

// Delete removes the value of a key from an event time on; see Put.
func (s *Versioned[K, V]) Delete(k K, at time.Time) (kept bool, err error) {
	return s.put(k, nil, at.UnixMilli())
}

func (s *Versioned[K, V]) put(k K, value []byte, ms int64) (kept bool, err error) {
	key, err := s.keyOf(k)
	if err == nil {
		kept, _, err = s.versions.put(key, value, ms)
	}
	return kept, err
}

// Get returns the newest value of a key, and the event time from which it is valid.
func (s *Versioned[K, V]) Get(k K) (v V, since time.Time, ok bool, err error) {
	key, err := s.keyOf(k)
	if err != nil {
		return v, since, false, err
	}
	v, ms, ok, err := s.rows.get(key)
	if ok {
		since = time.UnixMilli(ms)
	}
	return v, since, ok, err
}

// GetAsOf returns the value that a key had at an event time, and the time from which it was valid. For a time before the history,
// it finds a value only if that was still valid at the start of the history.
func (s *Versioned[K, V]) GetAsOf(k K, at time.Time) (v V, since time.Time, ok bool, err error) {
	key, err := s.keyOf(k)
	if err != nil {
		return v, since, false, err
	}
	ms, value, _, err := s.versions.asOf(key, at.UnixMilli())
	if err != nil || value == nil {
		return v, since, false, err
	}
	v, err = s.rows.serde.Decode(value, s.rows.valueInfo)
	return v, time.UnixMilli(ms), err == nil, s.rows.wrap("decode a row of", err)
}

func (s *Versioned[K, V]) keyOf(k K) ([]byte, error) {
	key, err := s.rows.keyOf(k)
	if err == nil && key == nil {
		err = nullKey(s.rows.store)
	}
	return key, err
}

func (s *Versioned[K, V]) lookAsOf(k K, ms int64) (v Opt[V], known bool, err error) {
	key, err := s.rows.keyOf(k)
	if err != nil || key == nil {
		return v, true, err
	}
	_, value, known, err := s.versions.asOf(key, ms)
	if err != nil || value == nil {
		return v, known, err
	}
	v.Value, err = s.rows.serde.Decode(value, s.rows.valueInfo)
	v.Ok = err == nil
	return v, true, s.rows.wrap("decode a row of", err)
}

// GetAsOf returns the row that a key had at an event time in a VersionedKV store; the row's Time is when it became valid. For a
// time before the history, it finds a row only if that was still valid at the start of the history. See Querier for consistency
// and errors.
func GetAsOf[K, V any](
	ctx context.Context, q Querier, app string, s Store[K, V], k K, at time.Time, opts ...QueryOption,
) (r Row[K, V], ok bool, err error) {
	if !s.spec.versioned {
		return r, false, notVersioned(s.name)
	}
	s = s.OrJSON()
	key, err := queryKey(s.decl, app, k)
	if err != nil {
		return r, false, err
	}
	// The newest version is read first: if it is replaced meanwhile, the history only gains a version.
	spec, ms := querySpecOf(opts), at.UnixMilli()
	target := targetOf(s.decl, app, s.kind())
	got, err := q.QueryRow(ctx, query.Get{Target: target, Row: key, Owner: key, Partition: spec.partition, Wait: spec.wait})
	if err != nil || ms < 0 {
		return r, false, err
	}
	var since int64
	var value []byte
	if got.Found {
		since, value, err = splitTime(got.Value)
	}
	if err == nil && (!got.Found || since > ms) {
		since, value, err = lastVersion(ctx, q, query.Scan{
			Target: query.Target{App: app, Store: s.name + historySuffix}, Partition: got.Partition, Wait: spec.wait,
			Lo: appendVersionKey(nil, key, 0), Hi: appendVersionKey(nil, key, uint64(ms)+1), Reverse: true, MaxBytes: 1,
		})
	}
	if err != nil || value == nil {
		return r, false, err
	}
	r = Row[K, V]{Key: k, Time: time.UnixMilli(since), Partition: got.Partition}
	r.Value, err = s.value.Decode(value, serde.Info{Topic: changelogOf(app, s.name)})
	return r, err == nil, err
}

// lastVersion returns the first row of a history scan; value is nil if there is none, or for a deletion.
func lastVersion(ctx context.Context, q Querier, s query.Scan) (ms int64, value []byte, err error) {
	for row, err := range scanRows(ctx, q, s, func(r query.Row, _ time.Duration) ([]byte, bool, error) { return r.Value, true, nil }) {
		if err != nil {
			return 0, nil, err
		}
		return splitVersion(row)
	}
	return 0, nil, nil
}
