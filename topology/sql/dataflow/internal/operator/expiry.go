package operator

import (
	"bytes"
	"slices"
)

// expirer is an Operator with its own rule for what expires. keys are all store keys of the group.
type expirer interface {
	expire(t *Task, group []byte, keys [][]byte, beforeMs int64)
}

// sweepKeys is how many keys one step of a sweep examines, rounded up to whole groups.
const sweepKeys = 4096

// Sweeper deletes the state that an operator has not written for TTLMs. It emits nothing, so earlier results remain.
type Sweeper struct {
	TTLMs int64

	next []byte // where the current sweep goes on; nil between sweeps
}

// Step does a bounded part of a sweep over the whole store, and reports whether more remains.
func (s *Sweeper) Step(t *Task, op Operator) (more bool) {
	if s.next == nil {
		s.next = []byte{0}
	}
	var groups [][][]byte
	from, seen := s.next, 0
	s.next = nil
	t.Fail(t.Store.Keys(from, []byte{hashedKey + 1}, func(key []byte) bool {
		key = slices.Clone(key)
		seen++
		if last := len(groups) - 1; last >= 0 && bytes.HasPrefix(key, groupOf(groups[last][0])) {
			groups[last] = append(groups[last], key)
		} else if seen > sweepKeys {
			s.next = groupOf(key)
		} else {
			groups = append(groups, [][]byte{key})
		}
		return s.next == nil
	}))
	for _, keys := range groups {
		if e, ok := op.(expirer); ok {
			e.expire(t, groupOf(keys[0]), keys, t.NowMs-s.TTLMs)
		} else {
			expireIdle(t, keys, t.NowMs-s.TTLMs)
		}
	}
	return s.next != nil
}

// expireIdle deletes a group as a whole, if all of it was written before a time.
func expireIdle(t *Task, keys [][]byte, beforeMs int64) {
	for _, key := range keys {
		if _, ms, _ := t.Get(key); ms >= beforeMs {
			return
		}
	}
	for _, key := range keys {
		t.Delete(key)
	}
}
