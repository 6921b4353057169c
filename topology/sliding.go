package topology

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/window"
)

// Sliding returns sliding windows (KIP-450): one for each distinct set of a key's records whose times differ by at most apart.
// One window ends with each record, and one starts a millisecond after each record unless it would be empty. Both bounds are
// inclusive, so the exclusive End of a Windowed key is apart plus a millisecond after its Start. Use WindowedSerdeFor for a topic
// of results.
//
// A record is late if the window that ends with it has closed. Windows that are still open accept it anyway. The cost of a record
// is proportional to the number of records of its key within apart of it.
func Sliding(apart time.Duration) Windows { return window.Sliding(apart) }

// slider aggregates records into sliding windows. Their rows are ordinary window rows, so the aggregator emits final results and
// expires rows. Each key also has its window.Steps until the last of them closes: a new window starts as a copy of the window at
// the previous step.
type slider[K, V, A any] struct {
	*windowAggregator[K, V, A]
	ends *agenda // each key that has steps, at the time of a former last step

	steps   window.Steps
	changes []slid[A] // caused by the current record
	written []byte    // their rows
	scratch []byte
	visit   func(ms int64, key []byte) error
}

// slid is the change of one window, before it is stored.
type slid[A any] struct {
	start, ms int64
	from, to  int // the range of its row in written; equal: it has none
	sum, old  A
	hasOld    bool
}

// edge stands for the start of window.Steps.Edge.
const edge = -1

// sliderOf returns the function that replaces a.take.
func sliderOf[K, V, A any](a *windowAggregator[K, V, A]) flow[K, V] {
	s := &slider[K, V, A]{windowAggregator: a, ends: newAgenda(a.in, a.rows.store, 'e')}
	s.visit = s.forget
	a.in.timers = append(a.in.timers, func(now int64) error { return s.ends.work(s.windows.FirstOpen(now)-1, s.visit) })
	return s.slide
}

func (s *slider[K, V, A]) slide(r *Record[K, V]) error {
	key, err := timedKey(s.in, s.node, s.rows, r)
	if key == nil {
		return err
	}
	had, err := s.load(key)
	if err != nil {
		return err
	}
	ms := r.Time.UnixMilli()
	left := max(ms+1-s.windows.Size().Milliseconds(), 0)
	if s.windows.OverAt(ms+1) < 0 { // overflows the milliseconds: late, as for other windows
		ms, left = -1, -1
	}
	if ms >= s.steps.From {
		if taken, err := s.prepare(key, left, r); err != nil || !taken {
			return err
		}
		if err := s.store(key, had, r); err != nil {
			return err
		}
	}
	if left < s.steps.From {
		s.in.rt.CountLate(s.node)
		return s.late(r)
	}
	return nil
}

// read reads the steps of a key as they were written.
func (s *slider[K, V, A]) read(key []byte) (had bool, err error) {
	s.row = window.AppendStepsKey(s.row[:0], key)
	row, had, err := s.rows.Get(s.row)
	if err != nil || !had {
		s.steps = window.Steps{Starts: s.steps.Starts[:0], Edge: s.steps.Edge[:0]}
		return false, s.rows.wrap("read", err)
	}
	return true, s.rows.wrap("decode a row of", s.steps.Decode(row))
}

// load reads the steps of a key, without the closed ones; the last of those becomes the edge.
func (s *slider[K, V, A]) load(key []byte) (had bool, err error) {
	if had, err = s.read(key); err != nil {
		return false, err
	}
	s.steps.From = max(s.steps.From, s.windows.FirstOpen(s.in.streamMs()))
	over, _ := slices.BinarySearch(s.steps.Starts, s.steps.From)
	if over > 0 {
		row, err := s.rowBefore(over, key)
		if err != nil {
			return false, err
		}
		s.steps.Edge, s.steps.Starts = append(s.steps.Edge[:0], row...), slices.Delete(s.steps.Starts, 0, over)
	}
	return had, nil
}

// rowBefore returns the row of windows that start just before step i; empty if they hold nothing.
func (s *slider[K, V, A]) rowBefore(i int, key []byte) ([]byte, error) {
	if i == 0 {
		return s.steps.Edge, nil
	}
	s.row = window.AppendKey(s.row[:0], s.steps.Starts[i-1], key)
	row, ok, err := s.rows.Get(s.row)
	if err != nil || !ok {
		return nil, s.rows.wrap("read", err)
	}
	return row, nil
}

// prepare computes the changes and steps that a record causes without storing anything, so a rejected record leaves no trace.
// taken is false if the record was rejected and the error handled. left is the start of the window that ends with the record.
func (s *slider[K, V, A]) prepare(key []byte, left int64, r *Record[K, V]) (taken bool, err error) {
	clear(s.changes)
	s.changes, s.written = s.changes[:0], s.written[:0]
	right := r.Time.UnixMilli() + 1
	first, hasLeft := slices.BinarySearch(s.steps.Starts, max(left, s.steps.From))
	behind, hasRight := slices.BinarySearch(s.steps.Starts, right)
	late := left < s.steps.From
	if !hasLeft {
		start := left
		if late {
			start = edge
		}
		if taken, err := s.add(start, first, false, key, r); err != nil || !taken {
			return false, err
		}
	}
	for i := first; i < behind; i++ {
		if taken, err := s.add(s.steps.Starts[i], i+1, true, key, r); err != nil || !taken {
			return false, err
		}
	}
	if !hasRight {
		if err := s.copyTo(right, behind, key); err != nil {
			return false, err
		}
		s.steps.Starts = slices.Insert(s.steps.Starts, behind, right)
	}
	if !hasLeft && !late {
		s.steps.Starts = slices.Insert(s.steps.Starts, first, left)
	}
	return true, nil
}

// add records the change of the window at start: the record, plus the contents before step i. own means that those are the
// window's own row.
func (s *slider[K, V, A]) add(start int64, i int, own bool, key []byte, r *Record[K, V]) (taken bool, err error) {
	row, err := s.rowBefore(i, key)
	if err != nil {
		return false, err
	}
	c, has := slid[A]{start: start}, len(row) > 0
	if has {
		if c.sum, c.ms, err = s.rows.decode(row); err != nil {
			return false, err
		}
	}
	c.hasOld = has && own && s.old
	if c.hasOld {
		if c.old, _, err = s.rows.decode(row); err != nil { // the user's function may modify its argument
			return false, err
		}
	}
	if c.sum, err = s.update(s.in, r, c.sum, has); err != nil {
		return false, s.in.rt.Refuse(StageProcess, s.node, err)
	}
	c.ms = max(c.ms, r.Time.UnixMilli())
	if row, err = s.rows.rowOf(c.sum, c.ms); err != nil {
		return false, s.in.stopped(s.node, err)
	}
	s.note(c, row)
	return true, nil
}

// copyTo records a new window at start with the contents before step i, if there are any.
func (s *slider[K, V, A]) copyTo(start int64, i int, key []byte) error {
	row, err := s.rowBefore(i, key)
	if err != nil || len(row) == 0 {
		return err
	}
	c := slid[A]{start: start}
	if c.sum, c.ms, err = s.rows.decode(row); err != nil {
		return err
	}
	s.note(c, row)
	return nil
}

func (s *slider[K, V, A]) note(c slid[A], row []byte) {
	c.from, c.to = len(s.written), len(s.written)+len(row)
	s.changes, s.written = append(s.changes, c), append(s.written, row...)
}

// store writes what prepare has computed, and emits it window by window.
func (s *slider[K, V, A]) store(key []byte, had bool, r *Record[K, V]) error {
	for i := range s.changes {
		c := &s.changes[i]
		if row := s.written[c.from:c.to]; c.start == edge {
			s.steps.Edge = append(s.steps.Edge[:0], row...)
		} else if err := s.storeWindow(c, key, row, r); err != nil {
			return err
		}
	}
	s.row, s.scratch = window.AppendStepsKey(s.row[:0], key), s.steps.Append(s.scratch[:0])
	if err := s.rows.Put(s.row, s.scratch); err != nil || had {
		return s.rows.wrap("write", err)
	}
	return s.ends.add(slices.Max(s.steps.Starts), key)
}

func (s *slider[K, V, A]) storeWindow(c *slid[A], key, row []byte, r *Record[K, V]) (err error) {
	s.row = window.AppendKey(s.row[:0], c.start, key)
	s.out = change[Windowed[K], A]{Key: windowedKey(r.Key, c.start, s.windows), Old: c.old, HasOld: c.hasOld, Meta: r.Meta}
	s.out.Time = time.UnixMilli(c.ms)
	s.out.HasNew = len(row) > 0
	if s.out.HasNew {
		s.out.New, err = c.sum, s.rows.wrap("write", s.rows.Put(s.row, row))
	} else {
		err = s.rows.remove(s.row)
	}
	if err != nil || s.final {
		return err
	}
	return s.next(&s.out)
}

// forget removes the steps of a key if the last one is still at ms, and otherwise reschedules itself.
func (s *slider[K, V, A]) forget(ms int64, key []byte) error {
	if _, err := s.read(key); err != nil {
		return err
	}
	if n := len(s.steps.Starts); n > 0 && s.steps.Starts[n-1] > ms {
		return s.ends.add(s.steps.Starts[n-1], key)
	}
	s.row = window.AppendStepsKey(s.row[:0], key)
	return s.rows.remove(s.row)
}
