package operator

// Rows that are never removed need no order. Their multiset can be a log of leaves instead of a tree: page 0 has the newest rows, and its
// lastPage counts the full pages, which have the numbers from 1. An insert then touches no full page, but finds its duplicates only in
// page 0.

import (
	"bytes"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// logPageBytes weighs what an insert rewrites against the reads of a probe.
const logPageBytes = 1024

// appendToLog is add with a delta of 1 for a log.
func (m *multiset) appendToLog(e entry) {
	stored, _, exists := m.t.Get(m.pageKey(0))
	if m.changed = append(m.changed[:0], stored...); !exists {
		m.changed = appendHeader(m.changed, 0, 0)
	}
	r := varints{rest: m.changed}
	height, fullPages := r.next(), r.next()
	for at := 0; len(r.rest) > 0; at++ {
		if !bytes.Equal(r.skipEntry(), e.key) {
			continue
		}
		if s := m.decode(0, 0, m.changed, true); m.t.Err == nil {
			s.entries[at].count++
			m.save(0, &s.page)
		}
		return
	}
	if r.damaged || height != 0 {
		m.t.Fail(row.ErrDamaged)
	}
	if exists && len(m.changed)+len(e.key) > logPageBytes {
		m.t.Put(m.pageKey(fullPages+1), m.changed)
		m.changed = appendHeader(m.changed[:0], 0, fullPages+1)
	}
	e.count = 1
	m.changed = e.moveTo(m.changed)
	m.t.Put(m.pageKey(0), m.changed)
}

// eachInLog is each for a log, in no order. visit must not remove an entry.
func (m *multiset) eachInLog(visit func(*entry) bool) {
	more, _ := m.walk(0, 0, nil, 1, visit)
	for number := m.path[0].lastPage; number > 0 && more && m.t.Err == nil; number-- {
		more, _ = m.walk(0, number, nil, 1, visit)
	}
}
