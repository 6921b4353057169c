package topology

import (
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/join"
	"github.com/millstream-io/millstream/topology/plan"
)

// Flags of a buffered record, the first byte of its row.
const (
	flagMet     = 0 // it has met somebody, or does not wait for anybody
	flagWaiting = 1 // it has met nobody yet, and is given out if that stays so; the index has it too
)

// noTime is later than any record, and far from the end of the numbers.
const noTime = math.MaxInt64 / 2

var errEmptyRow = fault.New(fault.CorruptRecord, "row of a join is empty")

// buffer is one side of a join of streams: the records that can still meet somebody.
type buffer[K, V any] struct {
	rows   *rowsOf[K, V]
	side   join.Side
	layout join.Layout
	late   flow[K, V]
	alone  flow[K, V] // takes the records that have met nobody; nil: the join has no use for them

	row     []byte // a row key
	value   []byte // a row
	lo, hi  []byte // bounds of a range
	rec     Record[K, V]
	expired int64 // the first segment that has not expired
	waiting int64 // no record before this time waits for a partner
	number  uint32
	failed  error // within a walk

	visitLast, visitExpired func(key, row []byte) bool
	visitIndex, visitNext   func(key, row []byte) bool
}

func newBuffer[K, V any](rows *rowsOf[K, V], side join.Side, late flow[K, V]) *buffer[K, V] {
	b := &buffer[K, V]{rows: rows, side: side, layout: join.LayoutFor(side.Retention()), late: late}
	b.visitLast, b.visitExpired = b.noteLast, b.expireRow
	b.visitIndex, b.visitNext = b.giveUpRow, b.noteNext
	return b
}

// place makes row the row key of a new record, and returns its number among those with the same key and time.
func (b *buffer[K, V]) place(key []byte, ms int64) (number uint32, err error) {
	b.row = b.layout.AppendKey(b.row[:0], key, ms, 0)
	_, taken, err := b.rows.Get(b.row)
	if err != nil || !taken {
		return 0, b.rows.wrap("read", err)
	}
	segment := b.layout.Segment(ms)
	b.lo = join.AppendTime(join.AppendPrefix(b.lo[:0], segment, key), ms)
	b.hi = join.AppendTime(join.AppendPrefix(b.hi[:0], segment, key), ms+1)
	b.failed = nil
	if err := b.rows.Range(b.lo, b.hi, true, b.visitLast); err != nil {
		return 0, b.rows.wrap("walk", err)
	}
	b.row = b.layout.AppendKey(b.row[:0], key, ms, b.number+1)
	return b.number + 1, b.failed
}

func (b *buffer[K, V]) noteLast(key, _ []byte) bool {
	_, b.number, b.failed = join.SplitKey(key)
	return false
}

// keep stores a value under row.
func (b *buffer[K, V]) keep(flag byte, v V) error {
	value, err := b.rows.serde.Append(append(b.value[:0], flag), b.rows.valueInfo, v)
	if err != nil {
		return encodeError{err}
	}
	b.value = value
	return b.rows.wrap("write", b.rows.Put(b.row, value))
}

// read makes rec the record of a row with key k at time ms.
func (b *buffer[K, V]) read(k K, ms int64, row []byte) error {
	b.rec = Record[K, V]{Key: k, Meta: Meta{Time: time.UnixMilli(ms), Offset: -1}}
	if len(row) == 0 {
		return b.rows.wrap("decode a row of", errEmptyRow)
	}
	var err error
	b.rec.Value, err = b.rows.serde.Decode(row[1:], b.rows.valueInfo)
	return b.rows.wrap("decode a row of", err)
}

// find visits the records of a key that a record of the other side at time ms can meet, segment by segment.
func (b *buffer[K, V]) find(key []byte, of join.Side, ms int64, visit func(key, row []byte) bool) error {
	from, to := max(ms-of.Before, 0), ms+of.After
	if to < from {
		return nil
	}
	b.failed = nil
	for segment := b.layout.Segment(from); segment <= b.layout.Segment(to); segment++ {
		b.lo = join.AppendTime(join.AppendPrefix(b.lo[:0], segment, key), from)
		b.hi = join.AppendTime(join.AppendPrefix(b.hi[:0], segment, key), to+1)
		if err := b.rows.Range(b.lo, b.hi, false, visit); err != nil {
			return b.rows.wrap("walk", err)
		}
		if b.failed != nil {
			return b.failed
		}
	}
	return nil
}

// expire removes segments whose records are all over.
func (b *buffer[K, V]) expire(streamTime int64) error {
	dead := b.layout.Dead(b.side.LastOver(streamTime))
	if dead <= b.expired {
		return nil
	}
	b.lo = join.AppendSegment(b.lo[:0], b.expired)
	b.hi = join.AppendSegment(b.hi[:0], dead)
	b.failed = nil
	if err := b.rows.Range(b.lo, b.hi, false, b.visitExpired); err != nil {
		return b.rows.wrap("walk", err)
	}
	if b.failed == nil {
		b.expired = dead
	}
	return b.failed
}

func (b *buffer[K, V]) expireRow(key, _ []byte) bool {
	b.failed = b.rows.remove(key)
	return b.failed == nil
}

// streamJoiner is a join of streams as one task runs it.
type streamJoiner[K, L, R, O any] struct {
	in    *instance
	node  *plan.Node
	how   streamJoin[K, L, R, O]
	left  *buffer[K, L]
	right *buffer[K, R]
	out   Record[K, O]
	next  flow[K, O]

	// The record that is being joined, and how far.
	key     []byte
	meta    *Meta
	newL    *Record[K, L]
	newR    *Record[K, R]
	met     bool
	refused bool

	leftFirst, rightFirst bool // of the pair that is being emitted

	noLeft                Record[K, L]
	noRight               Record[K, R]
	visitRight, visitLeft func(key, row []byte) bool
}

func (j *streamJoiner[K, L, R, O]) start(n *node) {
	j.left.side.Grace += n.behind.Milliseconds()
	j.right.side.Grace += n.behind.Milliseconds()
	j.visitRight, j.visitLeft = j.meetRight, j.meetLeft
	j.in.timers, j.in.resets = append(j.in.timers, j.advance), append(j.in.resets, j.reset)
	if j.how.left {
		j.left.alone = j.leftAlone
	}
	if j.how.left && !j.how.eager {
		j.in.awaits(n, j.left.due, j.left.side.Retention())
	}
	if j.how.right {
		j.right.alone = j.rightAlone
	}
	if j.how.right && !j.how.eager {
		j.in.awaits(n, j.right.due, j.right.side.Retention())
	}
}

// reset forgets how far rows have been given out and removed: the next walks find out.
func (j *streamJoiner[K, L, R, O]) reset() error {
	j.left.waiting, j.right.waiting, j.left.expired, j.right.expired = 0, 0, 0, 0
	return nil
}

// prepare checks a record of either side and finds its row key. ok is false where it goes no further.
func prepare[K, V, L, R, O any](
	j *streamJoiner[K, L, R, O], b *buffer[K, V], r *Record[K, V],
) (ok bool, err error) {
	switch {
	case r.NullValue:
		return false, j.in.skip(j.node, whyNullValue)
	case r.NullKey:
		return false, j.in.skip(j.node, whyNullKey)
	case r.Time.UnixMilli() < 0:
		return false, j.in.skip(j.node, whyOldTime)
	case b.side.Over(r.Time.UnixMilli(), j.in.streamMs()):
		j.in.rt.CountLate(j.node)
		return false, b.late(r)
	}
	if j.key, err = b.rows.keyOf(r.Key); err != nil {
		return false, j.in.stopped(j.node, err)
	}
	if j.key == nil {
		return false, j.in.skip(j.node, whyNullKey)
	}
	if b.rows.value.isNull != nil && b.rows.value.isNull(r.Value) {
		return false, j.in.skip(j.node, whyNullValue)
	}
	j.meta, j.met, j.refused = &r.Meta, false, false
	return true, nil
}

func (j *streamJoiner[K, L, R, O]) takeLeft(l *Record[K, L]) error {
	j.newL, j.newR = l, nil
	return takeSide(j, j.left, j.right, l, j.visitRight)
}

func (j *streamJoiner[K, L, R, O]) takeRight(r *Record[K, R]) error {
	j.newL, j.newR = nil, r
	return takeSide(j, j.right, j.left, r, j.visitLeft)
}

// takeSide lets a record meet those of the other side, and keeps it in its own.
func takeSide[K, V, W, L, R, O any](
	j *streamJoiner[K, L, R, O], own *buffer[K, V], other *buffer[K, W], r *Record[K, V], meet func(key, row []byte) bool,
) error {
	if own.alone != nil && r.NullKey && !r.NullValue {
		return own.alone(r)
	}
	ok, err := prepare(j, own, r)
	if err != nil || !ok {
		return err
	}
	ms := r.Time.UnixMilli()
	if err := other.find(j.key, own.side, ms, meet); err != nil || j.refused {
		return err
	}
	number, err := own.place(j.key, ms)
	if err != nil {
		return err
	}
	flag := byte(flagMet)
	if own.alone != nil && !j.met {
		flag = flagWaiting
	}
	if err := own.keep(flag, r.Value); err != nil {
		return j.in.stopped(j.node, err)
	}
	if flag == flagMet {
		return nil
	}
	if j.how.eager {
		return own.alone(r)
	}
	return own.wait(j.key, ms, number)
}

// meetRight joins the left record that came with a right one that was there.
func (j *streamJoiner[K, L, R, O]) meetRight(rowKey, row []byte) bool {
	open, err := j.right.open(j.newL.Key, rowKey, row, j.in.streamMs())
	if open && (j.how.where == nil || j.how.where(j.newL.Value, j.right.rec.Value)) {
		j.leftFirst, j.rightFirst = !j.met, row[0] == flagWaiting
		if err = j.right.meet(j.key, rowKey, row, !j.how.eager); err == nil {
			j.met, err = true, j.pair(j.newL, &j.right.rec, &j.right.rec.Meta)
		}
	}
	j.right.failed = err
	return err == nil && !j.refused
}

// meetLeft joins the right record that came with a left one that was there.
func (j *streamJoiner[K, L, R, O]) meetLeft(rowKey, row []byte) bool {
	open, err := j.left.open(j.newR.Key, rowKey, row, j.in.streamMs())
	if open && (j.how.where == nil || j.how.where(j.left.rec.Value, j.newR.Value)) {
		j.leftFirst, j.rightFirst = row[0] == flagWaiting, !j.met
		if err = j.left.meet(j.key, rowKey, row, !j.how.eager); err == nil {
			j.met, err = true, j.pair(&j.left.rec, j.newR, &j.left.rec.Meta)
		}
	}
	j.left.failed = err
	return err == nil && !j.refused
}

// open makes rec the record of a row. It returns false where its window is over.
func (b *buffer[K, V]) open(k K, rowKey, row []byte, streamTime int64) (bool, error) {
	ms, _, err := join.SplitKey(rowKey)
	if err != nil || b.side.Over(ms, streamTime) {
		return false, b.rows.wrap("walk", err)
	}
	err = b.read(k, ms, row)
	return err == nil, err
}

// meet notes that the record of an open row has a match, and need not wait any more.
func (b *buffer[K, V]) meet(key, rowKey, row []byte, indexed bool) error {
	if row[0] != flagWaiting {
		return nil
	}
	b.value = append(b.value[:0], row...)
	b.value[0] = flagMet
	if err := b.rows.Put(rowKey, b.value); err != nil || !indexed {
		return b.rows.wrap("write", err)
	}
	ms, number, _ := join.SplitKey(rowKey) // open has checked it
	b.row = join.AppendIndex(b.row[:0], key, ms, number)
	return b.rows.remove(b.row)
}

// pair gives out one pair. It carries what the record carries that came, and the later time; other is the meta of the
// record that was there.
func (j *streamJoiner[K, L, R, O]) pair(l *Record[K, L], r *Record[K, R], other *Meta) error {
	j.out = Record[K, O]{Key: l.Key, Meta: *j.meta}
	if other.Time.After(j.out.Time) {
		j.out.Time = other.Time
	}
	return j.result(l, r, true, true)
}

func (j *streamJoiner[K, L, R, O]) leftAlone(l *Record[K, L]) error {
	j.in.unmatched(j.node)
	j.noRight = Record[K, R]{Key: l.Key, NullKey: l.NullKey, Meta: Meta{Offset: -1}}
	j.out = Record[K, O]{Key: l.Key, NullKey: l.NullKey, Meta: l.Meta}
	return j.result(l, &j.noRight, true, false)
}

func (j *streamJoiner[K, L, R, O]) rightAlone(r *Record[K, R]) error {
	j.in.unmatched(j.node)
	j.noLeft = Record[K, L]{Key: r.Key, NullKey: r.NullKey, Meta: Meta{Offset: -1}}
	j.out = Record[K, O]{Key: r.Key, NullKey: r.NullKey, Meta: r.Meta}
	return j.result(&j.noLeft, r, false, true)
}

// result completes out by the user's function, and gives it out.
func (j *streamJoiner[K, L, R, O]) result(l *Record[K, L], r *Record[K, R], hasL, hasR bool) (err error) {
	if j.out.Value, err = j.how.call(j.in, l, r, hasL, hasR); err != nil {
		j.refused = true
		return j.in.rt.Refuse(StageProcess, j.node, err)
	}
	if j.how.paired != nil && hasL && hasR {
		j.how.paired(&j.out.Value, j.newL != nil, j.leftFirst, j.rightFirst)
	}
	return j.next(&j.out)
}

// advance gives out the records that have met nobody and whose window is over, those of both sides in the order of their
// times, and removes what has expired.
func (j *streamJoiner[K, L, R, O]) advance(streamTime int64) (err error) {
	for err == nil {
		l, r := j.left.overdue(streamTime), j.right.overdue(streamTime)
		switch {
		case l == noTime && r == noTime:
			if err := j.left.expire(streamTime); err != nil {
				return err
			}
			return j.right.expire(streamTime)
		case l <= r:
			err = j.left.giveUp(streamTime, r)
		default:
			err = j.right.giveUp(streamTime, l-1)
		}
	}
	return err
}
