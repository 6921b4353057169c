package raftlog

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/state"
)

// RaiseTermStart corrects the offset of the term that e begins, if a repair has raised that of e, and reports whether it did.
func (l *Log) RaiseTermStart(e state.Entry) bool {
	at, begins := slices.BinarySearchFunc(l.terms, e.Index, func(t TermStart, index uint64) int { return cmp.Compare(t.Index, index) })
	if !begins || l.terms[at].Offset >= e.Base {
		return false
	}
	l.terms, l.fresh = slices.Clone(l.terms), true
	for i := at; i < len(l.terms); i++ {
		l.terms[i].Offset = max(l.terms[i].Offset, e.Base)
	}
	return true
}
