package topology

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/window"
)

// sessionAggregator keeps one result per key and session. Each session is in one of two agendas, by its row key:
//
//	open (at a former end) → closed: emitted, if final → kept (at its end) → expired: deleted
//
// A growing session keeps its row key and its agenda entry, which is postponed when it fires. So a record writes only one row.
//
// Invariant: the sessions of a key do not overlap, so the order of their starts is that of their ends.
type sessionAggregator[K, V, A any] struct {
	in      *instance
	node    *plan.Node
	rows    *rowsOf[K, A]
	windows SessionWindows
	update  update[K, V, A]
	merge   func(K, A, A) A
	final   bool // results are emitted when their session closes
	old     bool // changes carry the previous row
	next    tableFlow[Session[K], A]
	late    flow[K, V]

	latest      *latestSession
	open, kept  *agenda
	close, drop func(end int64, row []byte) error
	gave        bool // a final result was emitted since the mark was written

	ms      int64            // the time of the current record
	near    []nearSession[A] // the sessions that it joins, the latest first
	covered bool             // a closed session extends to ms
	failed  error            // an error during a scan
	visit   func(key, row []byte) bool
	row, hi []byte
	out     change[Session[K], A]
}

// nearSession is an open session that a record joins.
type nearSession[A any] struct {
	start, end int64
	sum, old   A
}

func (a *sessionAggregator[K, V, A]) start(n *node) {
	a.open, a.kept = newAgenda(a.in, a.rows.store, 'o'), newAgenda(a.in, a.rows.store, 'k')
	a.latest = newLatestSession(a.rows.Rows)
	a.visit, a.close, a.drop = a.meet, a.closeSession, a.dropSession
	a.in.timers = append(a.in.timers, a.advance)
	if a.final {
		a.in.inits = append(a.in.inits, a.init)
		a.in.awaits(n, a.due, n.span+n.behind)
	}
}

// timedKey returns the encoded key of a record that is valid for windows, or nil if the record was skipped or rejected.
func timedKey[K, V, A any](in *instance, n *plan.Node, rows *rowsOf[K, A], r *Record[K, V]) ([]byte, error) {
	switch {
	case r.NullKey:
		return nil, in.skip(n, whyNullKey)
	case r.NullValue:
		return nil, in.skip(n, whyNullValue)
	case r.Time.UnixMilli() < 0:
		return nil, in.skip(n, whyOldTime)
	}
	key, err := rows.keyOf(r.Key)
	switch {
	case err != nil:
		return nil, in.stopped(n, err)
	case key == nil:
		return nil, in.skip(n, whyNullKey)
	}
	return key, nil
}

func (a *sessionAggregator[K, V, A]) take(r *Record[K, V]) error {
	key, err := timedKey(a.in, a.node, a.rows, r)
	if key == nil {
		return err
	}
	if err := a.find(key, r.Time.UnixMilli()); err != nil {
		return err
	}
	if a.covered || len(a.near) == 0 && a.over(a.ms) {
		a.in.rt.CountLate(a.node)
		return a.late(r)
	}
	var sum A
	start, end := a.ms, a.ms
	for i, s := range slices.Backward(a.near) {
		if start, end = min(start, s.start), max(end, s.end); i == len(a.near)-1 {
			sum = s.sum
		} else {
			sum = a.merge(r.Key, sum, s.sum)
		}
	}
	if sum, err = a.update(a.in, r, sum, len(a.near) > 0); err != nil {
		return a.in.rt.Refuse(StageProcess, a.node, err)
	}
	value, err := a.rows.rowOf(sum, end)
	if err != nil {
		return a.in.stopped(a.node, err)
	}
	joined := change[Session[K], A]{Key: sessionKey(r.Key, start, end), Meta: r.Meta}
	joined.Time = joined.Key.End
	if value != nil {
		joined.New, joined.HasNew = sum, true
	}
	return a.replace(key, value, &joined, r)
}

func (a *sessionAggregator[K, V, A]) over(end int64) bool {
	return a.in.streamMs() >= a.windows.OverAt(end)
}

// find looks for the sessions of a key that are within the gap of a record.
func (a *sessionAggregator[K, V, A]) find(key []byte, ms int64) error {
	clear(a.near)
	a.ms, a.near, a.covered, a.failed = ms, a.near[:0], false, nil
	row, ok, err := a.latest.find(key)
	if err != nil || !ok {
		return a.rows.wrap("read", err)
	}
	before := ms + a.windows.Gap().Milliseconds() + 1
	if a.latest.start < before && !a.meet(a.latest.key, row) {
		return a.failed
	}
	a.row = window.AppendSessionKey(a.row[:0], key, 0)
	a.hi = window.AppendSessionKey(a.hi[:0], key, min(before, a.latest.start))
	if err := a.rows.Range(a.row, a.hi, true, a.visit); err != nil {
		return a.rows.wrap("walk", err)
	}
	return a.failed
}

// meet examines one session in a backward scan, and reports whether an earlier one can matter.
func (a *sessionAggregator[K, V, A]) meet(key, row []byte) bool {
	var s nearSession[A]
	var err error
	if _, s.start, err = window.SplitSessionKey(key); err == nil {
		s.end, _, err = splitTime(row)
	}
	a.failed = a.rows.wrap("walk", err)
	if err != nil || s.end < a.ms-a.windows.Gap().Milliseconds() {
		return false
	}
	if a.over(s.end) {
		a.covered = s.end >= a.ms
		return false
	}
	s.sum, _, a.failed = a.rows.decode(row)
	if a.old && a.failed == nil {
		s.old, _, a.failed = a.rows.decode(row) // the user's functions may modify their argument
	}
	a.near = append(a.near, s)
	return a.failed == nil && s.start > a.ms
}

// replace replaces the nearby sessions with the merged one, whose row is value.
func (a *sessionAggregator[K, V, A]) replace(key, value []byte, joined *change[Session[K], A], r *Record[K, V]) error {
	start, end, listed := joined.Key.Start.UnixMilli(), joined.Key.End.UnixMilli(), false
	for _, s := range slices.Backward(a.near) {
		if listed = listed || s.start == start; s.start == start && s.end == end {
			joined.Old, joined.HasOld = s.old, a.old
			continue
		}
		a.row = window.AppendSessionKey(a.row[:0], key, s.start)
		if err := a.rows.remove(a.row); err != nil {
			return err
		}
		gone := change[Session[K], A]{Key: sessionKey(r.Key, s.start, s.end), Old: s.old, HasOld: a.old, Meta: r.Meta}
		if err := a.tell(&gone); err != nil {
			return err
		}
	}
	a.latest.willWrite(key, start, end)
	a.row = window.AppendSessionKey(a.row[:0], key, start)
	var err error
	if value == nil {
		err = a.rows.remove(a.row)
	} else if err = a.rows.wrap("write", a.rows.Put(a.row, value)); err == nil && !listed {
		err = a.open.add(end, a.row)
	}
	if err != nil {
		return err
	}
	return a.tell(joined)
}

func (a *sessionAggregator[K, V, A]) tell(c *change[Session[K], A]) error {
	if a.final {
		return nil
	}
	a.out = *c
	return a.next(&a.out)
}

// init advances stream time to where the last final result was emitted, so that no such session accepts a record again.
func (a *sessionAggregator[K, V, A]) init() error {
	row, ok, err := a.rows.Get(window.Mark())
	if err != nil || !ok {
		return a.rows.wrap("read", err)
	}
	streamTime, _, err := splitTime(row)
	if err == nil {
		a.in.resume(time.UnixMilli(streamTime))
	}
	return a.rows.wrap("decode a row of", err)
}

// due returns when the first open session closes, unless it has grown.
func (a *sessionAggregator[K, V, A]) due() (ms int64, ok bool, err error) {
	end, ok, err := a.open.first()
	return a.windows.OverAt(end), ok, err
}

// advance closes sessions in the order of their ends, and removes expired ones.
func (a *sessionAggregator[K, V, A]) advance(streamTime int64) error {
	a.gave = false
	if err := a.open.work(streamTime-a.windows.OverAt(0), a.close); err != nil {
		return err
	}
	if a.gave {
		a.row = appendTime(a.row[:0], streamTime)
		if err := a.rows.Put(window.Mark(), a.row); err != nil {
			return a.rows.wrap("write", err)
		}
	}
	return a.kept.work(streamTime-a.windows.Kept().Milliseconds()-1, a.drop)
}

// unchanged returns the row of a session that still has that end. A session that has grown is rescheduled at its current end. One
// that ends earlier is another session with the same start, which has its own entry.
func (a *sessionAggregator[K, V, A]) unchanged(end int64, key []byte) (row []byte, ok bool, err error) {
	row, ok, err = a.rows.Get(key)
	if err != nil || !ok {
		return nil, false, a.rows.wrap("read", err)
	}
	present, _, err := splitTime(row)
	switch {
	case err != nil:
		return nil, false, a.rows.wrap("decode a row of", err)
	case present > end:
		return nil, false, a.open.add(present, key)
	}
	return row, present == end, nil
}

func (a *sessionAggregator[K, V, A]) closeSession(end int64, rowKey []byte) error {
	row, ok, err := a.unchanged(end, rowKey)
	if !ok {
		return err
	}
	if !a.final {
		return a.kept.add(end, rowKey)
	}
	sum, _, err := a.rows.decode(row)
	if err != nil {
		return err
	}
	key, start, err := window.SplitSessionKey(rowKey)
	if err != nil {
		return a.rows.wrap("walk", err)
	}
	k, err := a.rows.keySerde.Decode(key, a.rows.keyInfo)
	if err != nil {
		return a.rows.wrap("decode a key of", err)
	}
	if err := a.kept.add(end, rowKey); err != nil {
		return err
	}
	a.gave, a.out = true, change[Session[K], A]{
		Key: sessionKey(k, start, end), New: sum, HasNew: true,
		Meta: Meta{Time: time.UnixMilli(end), Partition: a.in.rt.Partition(), Offset: -1},
	}
	return a.next(&a.out)
}

func (a *sessionAggregator[K, V, A]) dropSession(end int64, rowKey []byte) error {
	if _, ok, err := a.unchanged(end, rowKey); !ok {
		return err
	}
	return a.rows.remove(rowKey)
}
