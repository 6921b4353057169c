package topology

import (
	"math"

	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/window"
)

// hintedRows are the rows of a task, which can remember a number for each key for some time.
type hintedRows interface {
	Hint(key []byte) (n int64, ok bool)
	SetHint(key []byte, n int64)
}

// noSession is the latest start of a key without sessions.
const noSession = -1

// latestSession finds the last session of a key with a point read, since most records belong to it. Only the first record of a key
// needs a walk, and one whose hint is forgotten.
//
// Invariant: no session of a key starts after its hint.
type latestSession struct {
	rows    plan.Rows
	hints   hintedRows // nil: there are none
	start   int64      // of the last find
	key, hi []byte     // key is that of its row
	failed  error
	visit   func(key, row []byte) bool
}

func newLatestSession(rows plan.Rows) *latestSession {
	l := &latestSession{rows: rows}
	l.hints, _ = rows.(hintedRows)
	l.visit = func(key, _ []byte) bool {
		_, l.start, l.failed = window.SplitSessionKey(key)
		return false
	}
	return l
}

// find returns the session's row, which is valid until the rows are used again.
func (l *latestSession) find(key []byte) (row []byte, ok bool, err error) {
	if l.hints != nil {
		if l.start, ok = l.hints.Hint(key); ok {
			if row, ok, err = l.read(key); ok || err != nil {
				return row, ok, err
			}
		}
	}
	l.start, l.failed = noSession, nil
	l.key, l.hi = window.AppendSessionKey(l.key[:0], key, 0), window.AppendSessionKey(l.hi[:0], key, math.MaxInt64)
	if err := l.rows.Range(l.key, l.hi, true, l.visit); err != nil {
		return nil, false, err
	}
	if l.failed != nil || l.start == noSession {
		return nil, false, l.failed
	}
	l.note(key, l.start)
	return l.read(key)
}

func (l *latestSession) read(key []byte) (row []byte, ok bool, err error) {
	l.key = window.AppendSessionKey(l.key[:0], key, l.start)
	return l.rows.Get(l.key)
}

// willWrite is told of the session that the key of the last find gets, after those that it replaces are deleted.
func (l *latestSession) willWrite(key []byte, start, end int64) {
	if isLatest := end >= l.start; isLatest && start != l.start {
		l.note(key, start)
	}
}

func (l *latestSession) note(key []byte, start int64) {
	if l.hints != nil {
		l.hints.SetHint(key, start)
	}
}
