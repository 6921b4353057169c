package topology

import (
	"bytes"
	"encoding/binary"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/window"
)

// agenda is an operator's persistent timers, ordered by time. Its entries are rows in the operator's state store, with keys after
// window.Mark and empty values. The keys are a stored format:
//
//	0xff [letter of the agenda][time in milliseconds, not negative, 8 bytes][what]
//
// It caches its first entry, so checking whether a timer is due usually reads nothing, and no scan passes deleted entries twice.
type agenda struct {
	rows   plan.Rows
	store  *plan.Store
	prefix []byte
	hi     []byte

	head  []byte // no entry precedes it
	known bool   // head is the first entry, or hi where there is none
	key   []byte
	taken []byte
	visit func(key, _ []byte) bool
}

func newAgenda(in *instance, s *plan.Store, letter byte) *agenda {
	a := &agenda{rows: in.rows(s), store: s, prefix: append(window.Mark(), letter), hi: append(window.Mark(), letter+1)}
	a.head = bytes.Clone(a.prefix)
	a.visit = func(key, _ []byte) bool {
		a.key = append(a.key[:0], key...)
		return false
	}
	in.resets = append(in.resets, func() error {
		a.head, a.known = append(a.head[:0], a.prefix...), false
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
	if bytes.Compare(key, a.head) < 0 {
		a.head, a.known = append(a.head[:0], key...), true
	}
	return storeError(a.store, "write", a.rows.Put(key, []byte{}))
}

// remove deletes an entry, if it exists.
func (a *agenda) remove(ms int64, what []byte) error {
	key := a.keyOf(ms, what)
	if bytes.Equal(key, a.head) {
		a.known = false
	}
	return storeError(a.store, "delete from", a.rows.Delete(key))
}

// first returns the time of the first entry; ok is false where there is none.
func (a *agenda) first() (ms int64, ok bool, err error) {
	if !a.known {
		a.key = append(a.key[:0], a.hi...)
		if err := a.rows.Range(a.head, a.hi, false, a.visit); err != nil {
			return 0, false, storeError(a.store, "walk", err)
		}
		a.head, a.known = append(a.head[:0], a.key...), true
	}
	switch {
	case bytes.Equal(a.head, a.hi):
		return 0, false, nil
	case len(a.head) < len(a.prefix)+timeSize:
		return 0, false, storeError(a.store, "walk", fault.New(fault.CorruptRecord, "row key of %d bytes has no time", len(a.head)))
	}
	return int64(binary.BigEndian.Uint64(a.head[len(a.prefix):])), true, nil
}

// take deletes and returns the first entry, unless its time is after until. what is valid until the next take.
func (a *agenda) take(until int64) (ms int64, what []byte, ok bool, err error) {
	if ms, ok, err = a.first(); err != nil || !ok || ms > until {
		return 0, nil, false, err
	}
	a.taken, a.known = append(a.taken[:0], a.head[len(a.prefix)+timeSize:]...), false
	return ms, a.taken, true, storeError(a.store, "delete from", a.rows.Delete(a.head))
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
