package topology

import (
	"bytes"
	"encoding/binary"
	"slices"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// timelineMark is the first byte of the row keys of a timeline. Other rows of its store begin with a lower one.
const timelineMark = 1

// timelineStep is how many rows of a timeline are read at a time, and timelineStepBytes the size that ends a read sooner.
const (
	timelineStep      = 256
	timelineStepBytes = 256 << 10
)

// timeline is a time-ordered queue of rows in a store, which wait for stream time. Unlike the entries of an agenda, they are
// numerous, carry a note, are never cancelled, and leave in bulk:
//
//	[timelineMark][time, 8 bytes][name] → [time, 8 bytes][note]
type timeline struct {
	rows  plan.Rows
	store *plan.Store
	next  int64 // no row is before this time

	key, row []byte
	until    int64
	due      []timelineRow
	bytes    []byte // of due
	failed   error  // an error during a scan
	visit    func(key, row []byte) bool
}

// timelineRow is the position of a row in timeline.bytes.
type timelineRow struct{ key, row, end int }

func newTimeline(in *instance, s *plan.Store) *timeline {
	a := &timeline{rows: in.rows(s), store: s}
	a.visit = a.collect
	in.resets = append(in.resets, func() error {
		a.next = 0
		return nil
	})
	return a
}

func appendTimelineKey(dst []byte, ms int64, name []byte) []byte {
	return append(appendTime(append(dst, timelineMark), ms), name...)
}

// add adds a row for a time, in Unix milliseconds, which must not be negative.
func (a *timeline) add(ms int64, name, note []byte) error {
	a.next = min(a.next, ms)
	a.key = appendTimelineKey(a.key[:0], ms, name)
	a.row = append(appendTime(a.row[:0], ms), note...)
	return storeError(a.store, "write", a.rows.Put(a.key, a.row))
}

// run removes the rows before until, and calls do with each. It does so between scans, because a write during a scan costs an
// extra layer.
func (a *timeline) run(until int64, do func(ms int64, name, note []byte) error) error {
	for a.next < until {
		if err := a.read(until); err != nil {
			return err
		}
		for _, at := range a.due {
			key, note := a.bytes[at.key:at.row:at.row], a.bytes[at.row+timeSize:at.end:at.end]
			if err := a.rows.Delete(key); err != nil {
				return storeError(a.store, "delete from", err)
			}
			if err := do(int64(binary.BigEndian.Uint64(key[1:])), key[1+timeSize:], note); err != nil {
				return err
			}
		}
	}
	return nil
}

// first is the time of the first row, or noTime.
func (a *timeline) first() (int64, error) {
	if a.next == noTime {
		return noTime, nil
	}
	err := a.read(0)
	return a.next, err
}

// read copies the next rows before until to due, and sets next to the time of the row after them.
func (a *timeline) read(until int64) error {
	a.key = appendTimelineKey(a.key[:0], a.next, nil)
	a.next, a.until, a.due, a.bytes, a.failed = noTime, until, a.due[:0], a.bytes[:0], nil
	if err := a.rows.Range(a.key, nil, false, a.visit); err != nil {
		return storeError(a.store, "walk", err)
	}
	return storeError(a.store, "walk", a.failed)
}

func (a *timeline) collect(key, row []byte) bool {
	if len(key) < 1+timeSize || len(row) < timeSize || !bytes.Equal(key[1:1+timeSize], row[:timeSize]) {
		a.failed = fault.New(fault.CorruptRecord, "row of %d bytes is none that waits for a time", len(row))
		return false
	}
	ms := int64(binary.BigEndian.Uint64(row))
	if ms >= a.until || len(a.due) == timelineStep || len(a.bytes) >= timelineStepBytes {
		a.next = ms
		return false
	}
	at := len(a.bytes)
	a.bytes = append(append(slices.Grow(a.bytes, len(key)+len(row)), key...), row...)
	a.due = append(a.due, timelineRow{key: at, row: at + len(key), end: len(a.bytes)})
	return true
}

// besideStore returns an auxiliary store with the same settings as a handle's. Its values begin with a time.
func besideStore(h StoreHandle, suffix string) StoreHandle {
	spec := storeSpec{inMemory: h.kept().inMemory, changelogOff: h.kept().changelogOff}
	return Store[[]byte, []byte]{decl[[]byte, []byte]{name: h.Name() + suffix, spec: spec, inner: true}}
}
