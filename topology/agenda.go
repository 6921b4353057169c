package topology

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/window"
)

// agenda is an operator's persistent timers, ordered by time. Its entries are rows in the operator's state store, with keys after
// window.Mark and empty values. The keys are a stored format:
//
//	0xff [letter of the agenda][time in milliseconds, not negative, 8 bytes][what]
//
// It caches its first entries, so checking whether a timer is due usually reads nothing, and many timers that fire share one walk.
type agenda struct {
	rows   plan.Rows
	store  *plan.Store
	prefix []byte
	hi     []byte

	head  [][]byte // all entries before rest, in order
	rest  []byte   // where the next walk begins; hi if head has everything
	key   []byte
	visit func(key, _ []byte) bool
}

// agendaHead is how many entries a walk reads. Added ones may double that.
const agendaHead = 64

func newAgenda(in *instance, s *plan.Store, letter byte) *agenda {
	a := &agenda{rows: in.rows(s), store: s, prefix: append(window.Mark(), letter), hi: append(window.Mark(), letter+1)}
	a.rest = a.prefix
	a.visit = func(key, _ []byte) bool {
		if len(a.head) == agendaHead {
			a.rest = bytes.Clone(key)
			return false
		}
		a.head = append(a.head, bytes.Clone(key))
		return true
	}
	in.resets = append(in.resets, func() error {
		a.head, a.rest = nil, a.prefix
		return nil
	})
	return a
}

func (a *agenda) keyOf(ms int64, what []byte) []byte {
	a.key = append(appendTime(append(a.key[:0], a.prefix...), ms), what...)
	return a.key
}

// add creates an entry, unless it exists.
func (a *agenda) add(ms int64, what []byte) error {
	key := a.keyOf(ms, what)
	if err := a.rows.Put(key, []byte{}); err != nil || bytes.Compare(key, a.rest) >= 0 {
		return storeError(a.store, "write", err)
	}
	if at, exists := slices.BinarySearchFunc(a.head, key, bytes.Compare); !exists {
		a.head = slices.Insert(a.head, at, bytes.Clone(key))
	}
	if last := len(a.head) - 1; last == 2*agendaHead {
		a.head, a.rest = a.head[:last], a.head[last]
	}
	return nil
}

// remove deletes an entry, if it exists.
func (a *agenda) remove(ms int64, what []byte) error {
	key := a.keyOf(ms, what)
	if at, exists := slices.BinarySearchFunc(a.head, key, bytes.Compare); exists {
		a.head = slices.Delete(a.head, at, at+1)
	}
	return storeError(a.store, "delete from", a.rows.Delete(key))
}

// first returns the time of the first entry; ok is false where there is none.
func (a *agenda) first() (ms int64, ok bool, err error) {
	if from := a.rest; len(a.head) == 0 && !bytes.Equal(from, a.hi) {
		a.rest = a.hi
		if err := a.rows.Range(from, a.hi, false, a.visit); err != nil {
			a.head, a.rest = nil, from
			return 0, false, storeError(a.store, "walk", err)
		}
	}
	switch {
	case len(a.head) == 0:
		return 0, false, nil
	case len(a.head[0]) < len(a.prefix)+timeSize:
		return 0, false, storeError(a.store, "walk", fault.New(fault.CorruptRecord, "row key of %d bytes has no time", len(a.head[0])))
	}
	return int64(binary.BigEndian.Uint64(a.head[0][len(a.prefix):])), true, nil
}

// take deletes and returns the first entry, unless its time is after until.
func (a *agenda) take(until int64) (ms int64, what []byte, ok bool, err error) {
	if ms, ok, err = a.first(); err != nil || !ok || ms > until {
		return 0, nil, false, err
	}
	key := a.head[0]
	a.head = a.head[1:]
	return ms, key[len(a.prefix)+timeSize:], true, storeError(a.store, "delete from", a.rows.Delete(key))
}

// work takes all entries up to a time, including those that do adds meanwhile.
func (a *agenda) work(until int64, do func(ms int64, what []byte) error) error {
	for {
		ms, what, ok, err := a.take(until)
		if err != nil || !ok {
			return err
		}
		if err := do(ms, what); err != nil {
			return err
		}
	}
}
