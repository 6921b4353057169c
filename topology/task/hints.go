package task

// An operator can note a number that it has derived from its rows, and that would take a walk to find again. Such a hint is neither
// stored nor logged. It may be forgotten at any time, and a rollback forgets all. So does a new task attempt: the database may have
// stayed open since an earlier one, while another host changed the rows.

import (
	"encoding/binary"
)

// hintCache is a database that keeps hints within its own limit of memory.
type hintCache interface {
	Hint(dst, key []byte) ([]byte, bool)
	SetHint(key, value []byte)
	ForgetHints()
}

// fewHints serves the other databases, whose walks are cheap. A key replaces any other with the same slot.
type fewHints [256]struct{ key, value []byte }

func (h *fewHints) slot(key []byte) (n byte) {
	for _, b := range key {
		n = 31*n + b
	}
	return n
}

func (h *fewHints) Hint(dst, key []byte) ([]byte, bool) {
	e := &h[h.slot(key)]
	return append(dst, e.value...), string(e.key) == string(key)
}

func (h *fewHints) SetHint(key, value []byte) {
	e := &h[h.slot(key)]
	e.key, e.value = append(e.key[:0], key...), append(e.value[:0], value...)
}

func (h *fewHints) ForgetHints() { clear(h[:]) }

func (r *storeRows) hintCache() hintCache {
	isFirstUse := r.hints == nil
	if isFirstUse {
		var ok bool
		if r.hints, ok = r.in.db(r.plan).(hintCache); !ok {
			r.hints = &fewHints{}
		}
	}
	if isFirstUse || r.seenRollbacks != r.in.rollbacks {
		r.hints.ForgetHints()
		r.seenRollbacks = r.in.rollbacks
	}
	return r.hints
}

// Hint returns the last number that SetHint got for a key, unless it is forgotten.
func (r *storeRows) Hint(key []byte) (n int64, ok bool) {
	value, ok := r.hintCache().Hint(r.hint[:0], r.prefixed(key))
	if !ok {
		return 0, false
	}
	return int64(binary.LittleEndian.Uint64(value)), true
}

// SetHint replaces the hint of a key.
func (r *storeRows) SetHint(key []byte, n int64) {
	binary.LittleEndian.PutUint64(r.hint[:], uint64(n))
	r.hintCache().SetHint(r.prefixed(key), r.hint[:])
}
