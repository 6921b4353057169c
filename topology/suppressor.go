package topology

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/window"
)

// suppressor buffers changes. Its rows are a stored format, with numbers of 8 bytes and times in milliseconds:
//
//	'h' key → [when it is due][time of the last change][nothing, or a change as appendChange writes it]
//	0xff    → [number of keys][their bytes], while there are any
//
// and the agenda 'd' has each key at its due time. The old row of a change is the one that was emitted last.
type suppressor[K, V any] struct {
	in    *instance
	node  *plan.Node
	rows  *rowsOf[K, V]
	until Suppression
	over  func(K) int64
	old   bool // changes carry the previous row
	next  tableFlow[K, V]
	due   *agenda
	visit func(ms int64, key []byte) error

	key, row, oldValue []byte
	out                change[K, V]
}

// heldChange is the buffered row of a key. Values are encoded; nil: there is none.
type heldChange struct {
	due, ms            int64
	newValue, oldValue []byte
}

const heldByte = 'h'

// totalsKey is the row key of the buffer's totals.
var totalsKey = window.Mark()

func (h *heldChange) append(dst []byte) []byte {
	dst = appendTime(appendTime(dst, h.due), h.ms)
	if h.newValue == nil && h.oldValue == nil {
		return dst
	}
	return appendChange(dst, h.newValue, h.oldValue)
}

// splitHeld is the inverse of append; the values alias row.
func splitHeld(row []byte) (h heldChange, err error) {
	if h.due, row, err = splitTime(row); err != nil {
		return h, err
	}
	if h.ms, row, err = splitTime(row); err != nil || len(row) == 0 {
		return h, err
	}
	if h.newValue, h.oldValue, err = splitChange(row); err != nil {
		return h, fault.New(fault.CorruptRecord, "a change that is held back: %v", err)
	}
	return h, nil
}

// size is what the change and its key count against the bound, in bytes.
func (h *heldChange) size(key []byte) int { return len(key) + len(h.newValue) + len(h.oldValue) }

// readHeld returns the buffered change under a row key. It is valid until the next call on rows.
func readHeld[K, V any](rows *rowsOf[K, V], rowKey []byte) (h heldChange, ok bool, err error) {
	row, ok, err := rows.Get(rowKey)
	if err != nil || !ok {
		return h, false, rows.wrap("read", err)
	}
	h, err = splitHeld(row)
	return h, err == nil, rows.wrap("decode a row of", err)
}

func heldValue[K, V any](rows *rowsOf[K, V], b []byte) (v V, ok bool, err error) {
	if b == nil {
		return v, false, nil
	}
	v, err = rows.serde.Decode(b, rows.valueInfo)
	return v, err == nil, rows.wrap("decode a row of", err)
}

// lookupEmitted looks up what was last emitted: the row before the buffered changes, whose time is not known.
func lookupEmitted[K, V any](rows *rowsOf[K, V], look lookup[K, V]) lookup[K, V] {
	var rowKey []byte
	return func(k K) (v V, ms int64, ok bool, err error) {
		key, err := rows.keyOf(k)
		if err != nil || key == nil {
			return v, 0, false, err
		}
		rowKey = append(append(rowKey[:0], heldByte), key...)
		h, held, err := readHeld(rows, rowKey)
		switch {
		case err != nil:
			return v, 0, false, err
		case !held:
			return look(k)
		}
		v, ok, err = heldValue(rows, h.oldValue)
		return v, 0, ok, err
	}
}

func (s *suppressor[K, V]) take(c *change[K, V]) error {
	key, err := s.rows.keyOf(c.Key)
	switch {
	case err != nil:
		return s.in.stopped(s.node, err)
	case key == nil:
		return s.in.skip(s.node, whyNullKey)
	}
	if err := s.hold(key, c); err != nil {
		return s.in.stopped(s.node, err)
	}
	if !s.until.windows { // a window waits for the timer, because upstream operators may still update it
		err = s.advance(s.in.streamMs())
	}
	if err != nil || !s.until.bounded {
		return err
	}
	return s.bound()
}

// hold replaces the buffered change of a key.
func (s *suppressor[K, V]) hold(key []byte, c *change[K, V]) error {
	s.key = append(append(s.key[:0], heldByte), key...)
	h, had, err := readHeld(s.rows, s.key)
	if err != nil {
		return err
	}
	before := 0
	if had {
		before = h.size(key)
	} else if h, err = s.first(c); err != nil {
		return err
	}
	if h.newValue, err = s.rows.value.encode(s.rows.valueInfo, c.New, !c.HasNew); err != nil {
		return encodeError{err}
	}
	if s.until.windows && h.newValue == nil && h.oldValue == nil { // that window was never emitted
		if !had {
			return nil
		}
		if err := s.due.remove(h.due, key); err != nil {
			return err
		}
		return s.forget(before)
	}
	h.ms = c.Time.UnixMilli()
	s.row = h.append(s.row[:0])
	if err := s.rows.Put(s.key, s.row); err != nil {
		return s.rows.wrap("write", err)
	}
	if had {
		return s.count(0, h.size(key)-before)
	}
	if err := s.due.add(h.due, key); err != nil {
		return err
	}
	return s.count(1, h.size(key))
}

// first starts buffering the changes of a key.
func (s *suppressor[K, V]) first(c *change[K, V]) (h heldChange, err error) {
	h.due = max(c.Time.UnixMilli(), 0) + s.until.limit.Milliseconds()
	if s.until.windows {
		h.due = s.over(c.Key)
	}
	old, err := s.rows.value.encode(s.rows.valueInfo, c.Old, !c.HasOld)
	if err != nil {
		return h, encodeError{err}
	}
	if old != nil {
		s.oldValue = append(append(s.oldValue[:0], 0), old...) // so that an empty value is not nil
		h.oldValue = s.oldValue[1:]
	}
	return h, nil
}

// forget deletes the row at s.key, which counts for size bytes.
func (s *suppressor[K, V]) forget(size int) error {
	if err := s.rows.remove(s.key); err != nil {
		return err
	}
	return s.count(-1, -size)
}

func (s *suppressor[K, V]) totals() (held BufferBound, err error) {
	row, ok, err := s.rows.Get(totalsKey)
	switch {
	case err != nil || !ok:
		return held, s.rows.wrap("read", err)
	case len(row) != 2*timeSize:
		return held, s.rows.wrap("decode a row of", fault.New(fault.CorruptRecord, "totals of %d bytes", len(row)))
	}
	return BufferBound{Keys: int(binary.BigEndian.Uint64(row)), Bytes: int(binary.BigEndian.Uint64(row[timeSize:]))}, nil
}

// count updates the totals. They are kept even without a bound, because the next version of the topology may have one.
func (s *suppressor[K, V]) count(keys, bytes int) error {
	if keys == 0 && bytes == 0 {
		return nil
	}
	held, err := s.totals()
	switch {
	case err != nil:
		return err
	case held.Keys+keys == 0:
		return s.rows.remove(totalsKey)
	}
	s.row = binary.BigEndian.AppendUint64(s.row[:0], uint64(held.Keys+keys))
	s.row = binary.BigEndian.AppendUint64(s.row, uint64(held.Bytes+bytes))
	return s.rows.wrap("write", s.rows.Put(totalsKey, s.row))
}

// advance emits what is due at a stream time.
func (s *suppressor[K, V]) advance(streamTime int64) error { return s.due.work(streamTime, s.visit) }

// bound enforces the buffer's limit.
func (s *suppressor[K, V]) bound() error {
	until := s.in.streamMs()
	if s.until.early {
		until = math.MaxInt64
	}
	for most := s.until.bound; ; {
		held, err := s.totals()
		if err != nil || (most.Keys == 0 || held.Keys <= most.Keys) && (most.Bytes == 0 || held.Bytes <= most.Bytes) {
			return err
		}
		ms, key, ok, err := s.due.take(until)
		if err != nil {
			return err
		}
		if !ok {
			// The error policy does not apply: skipping a change would leave a wrong table, and retrying frees no space.
			return fault.New(fault.InvalidRequest, "%s would hold back %d keys in %d bytes, more than its bound of %+v",
				s.node, held.Keys, held.Bytes, most).WithHint("raise the bound of FailAbove: it goes on at this record")
		}
		if err := s.release(ms, key); err != nil {
			return err
		}
	}
}

// release emits the buffered change of a key.
func (s *suppressor[K, V]) release(_ int64, key []byte) error {
	s.key = append(append(s.key[:0], heldByte), key...)
	h, ok, err := readHeld(s.rows, s.key)
	if !ok {
		return err
	}
	s.out = change[K, V]{Meta: Meta{Time: time.UnixMilli(h.ms), Partition: s.in.rt.Partition(), Offset: -1}}
	if s.out.Key, err = s.rows.keySerde.Decode(key, s.rows.keyInfo); err != nil {
		return s.rows.wrap("decode a key of", err)
	}
	if s.out.New, s.out.HasNew, err = heldValue(s.rows, h.newValue); err != nil {
		return err
	}
	if s.old {
		if s.out.Old, s.out.HasOld, err = heldValue(s.rows, h.oldValue); err != nil {
			return err
		}
	}
	if err := s.forget(h.size(key)); err != nil {
		return err
	}
	return s.next(&s.out)
}
