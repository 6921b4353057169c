package engine

import (
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

var _ state.Lender = (*Store)(nil)

// Lend implements state.Lender. Every frame is verified where it stands, while the loan holds it; a large one only by
// its first reader since it came from the disk.
func (s *Store) Lend(
	id record.ReplicaID, lo, hi uint64, maxBytes int, dst []state.Entry, loan *state.Loan,
) ([]state.Entry, error) {
	// What is read again stays in the loan until its end.
	return s.gather(wanted{id: id, lo: lo, hi: hi, maxBytes: maxBytes}, dst,
		func(v view, w wanted, dst []state.Entry, sure *found) ([]state.Entry, error) {
			return s.lend(v, w, dst, sure, loan)
		})
}

func (s *Store) lend(v view, w wanted, dst []state.Entry, sure *found, loan *state.Loan) ([]state.Entry, error) {
	hi, maxBytes := min(w.hi, v.tail.Last+1), w.maxBytes
	for i := w.lo; i < hi && s.still(v, dst, sure); {
		before, full := len(dst), false
		dst, full = s.lendSeveral(v, i, hi, maxBytes, dst, loan)
		switch n := len(dst); {
		case n == before: // a run reaches i, or there is damage to tell of
			e, _, err := s.entry(v, i, true)
			if err != nil {
				return dst, err
			}
			if n > w.begin && len(e.Frame) > maxBytes {
				return dst, nil
			}
			dst = append(dst, e)
		case before > w.begin && len(dst[before].Frame) > maxBytes: // the first of another bucket
			clear(dst[before:])
			return dst[:before], nil
		}
		for _, e := range dst[before:] {
			maxBytes -= len(e.Frame)
		}
		if full || maxBytes <= 0 {
			break
		}
		i = dst[len(dst)-1].Through() + 1
	}
	return dst, nil
}

// lendSeveral is several, with the values of a loan. full says that the entry behind what it appends does not fit.
func (s *Store) lendSeveral(
	v view, lo, hi uint64, maxBytes int, dst []state.Entry, loan *state.Loan,
) (_ []state.Entry, full bool) {
	h, end, err := s.locateUntil(v, lo)
	if err != nil || h == nil {
		return dst, false
	}
	_ = h.read(func(b bucket) error {
		var values [][]byte
		values, full, _ = b.lendMany(makeKey(v.id, kindEntry, lo), min(hi, end)-1, maxBytes, loan)
		n := len(dst)
		if dst = s.appendEntries(dst, values, lo, loan.Holds()); len(dst)-n < len(values) {
			full = false
		}
		return nil
	})
	return dst, full
}

// appendEntries appends what is whole of stored frames with the indexes from next on, as long as each stands for one
// index. held is what they may stand in.
func (s *Store) appendEntries(dst []state.Entry, frames [][]byte, next uint64, held []state.Hold) []state.Entry {
	dst = slices.Grow(dst, len(frames))
	touchHeaders(frames)
	for _, frame := range frames {
		e, err := s.openLent(frame, held)
		if err != nil || e.Index != next {
			return dst
		}
		dst = append(dst, e)
		if e.Through() != next {
			return dst
		}
		next++
	}
	return dst
}

// touchHeaders loads the headers of frames and of their first batches. They are far apart, and only in a tight loop does the processor
// wait for several at once.
//
//go:noinline
func touchHeaders(frames [][]byte) (sum byte) {
	for _, f := range frames {
		if len(f) > 2*state.FrameRoom {
			sum += f[0] + f[state.FrameRoom] + f[2*state.FrameRoom]
		}
	}
	return sum
}

func (s *Store) openLent(frame []byte, held []state.Hold) (state.Entry, error) {
	if s.cache.holds(frame) {
		return state.ReopenFrame(frame)
	}
	return openHeld(frame, held)
}
