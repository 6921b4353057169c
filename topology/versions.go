package topology

import (
	"encoding/binary"
	"math"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/join"
	"github.com/millstream-io/millstream/topology/plan"
)

// historySuffix ends the name of the store with the older versions of a versioned store.
const historySuffix = "-history"

// versionMark is the first byte of the row keys of versions, below timelineMark.
const versionMark = 0

// versions is the untyped versioned store of one task. The newest value of a key is a plain row of the main store, so any reader
// of a key-value store can read it. The store "<name>-history" has all other versions, and deletions:
//
//	[versionMark][length of key][key][time, 8 bytes] → [time, 8 bytes][1][value], or [time, 8 bytes][0] for a deletion
//
// Its timeline has, under the key, the times at which a version replaces another or is a deletion. When the history has passed
// such a time, older versions are removed, and so is the deletion. The history counts back from the store's own clock, the latest
// time of a version, so that records of other topics make no version late:
//
//	[versionMark] → [time, 8 bytes]
//
// Invariant: the retained versions of a key are its newest ones, without a gap. So a version found for a time is correct, however
// old the time is.
type versions struct {
	in       *instance
	store    *plan.Store
	latest   plan.Rows
	history  plan.Rows
	timeline *timeline
	aheadMs  int64 // the latest time of a version that was ahead of the watermark: the clock follows up to it

	key, hi, row []byte
	found        []byte // the row that a scan has found; empty: none

	visitOne  func(key, row []byte) bool
	expireKey func(ms int64, key, note []byte) error
}

// versionsOf returns an instance's single versions value for a store.
func (in *instance) versionsOf(s *plan.Store) *versions {
	if v := in.versioned[s]; v != nil {
		return v
	}
	v := &versions{in: in, store: s, latest: in.rows(s), history: in.rows(s.Versions), timeline: newTimeline(in, s.Versions)}
	v.visitOne, v.expireKey = v.noteOne, v.expire
	in.timers = append(in.timers, v.advance)
	if in.versioned == nil {
		in.versioned = map[*plan.Store]*versions{}
	}
	in.versioned[s] = v
	return v
}

var versionClock = []byte{versionMark}

// horizon is the start of the history, in Unix milliseconds. It is negative in a new store.
func (v *versions) horizon() (int64, error) {
	clock := int64(-1)
	row, ok, err := v.history.Get(versionClock)
	if err == nil && ok {
		clock, _, err = splitTime(row)
	}
	return clock - v.store.History.Milliseconds(), storeError(v.store.Versions, "read", err)
}

func (v *versions) setClock(ms int64) error {
	v.row = appendTime(v.row[:0], ms)
	return storeError(v.store.Versions, "write", v.history.Put(versionClock, v.row))
}

// advance removes the versions that have left the history.
func (v *versions) advance(streamTime int64) error {
	horizon, err := v.horizon()
	if err != nil {
		return err
	}
	history := v.store.History.Milliseconds()
	if clock := min(v.aheadMs, streamTime); v.aheadMs > 0 && clock > horizon+history {
		if err := v.setClock(clock); err != nil {
			return err
		}
		horizon = clock - history
	}
	return v.timeline.run(horizon+1, v.expireKey)
}

func appendVersionKey(dst, key []byte, ms uint64) []byte {
	return binary.BigEndian.AppendUint64(join.AppendSized(append(dst, versionMark), key), ms)
}

// splitVersion cuts a row of the history into its time and its value, which is nil for a deletion.
func splitVersion(row []byte) (ms int64, value []byte, err error) {
	ms, rest, err := splitTime(row)
	switch {
	case err != nil:
		return 0, nil, err
	case len(rest) > 0 && rest[0] == 1:
		return ms, rest[1:], nil
	case len(rest) == 1 && rest[0] == 0:
		return ms, nil, nil
	}
	return 0, nil, fault.New(fault.CorruptRecord, "row of %d bytes is no version", len(row))
}

// put stores a value, or nil for a deletion, as the version of a key at a time. kept is false if the time is before the history;
// newest means that no version is later.
func (v *versions) put(key, value []byte, ms int64) (kept, newest bool, err error) {
	horizon, err := v.horizon()
	if err != nil || ms < max(horizon, 0) {
		return false, false, err
	}
	if newest, err = v.place(key, value, ms); err != nil {
		return false, false, err
	}
	now := v.in.streamMs()
	if ms > now && ms <= v.in.beyondMs {
		v.aheadMs = max(v.aheadMs, ms)
	}
	clock := min(ms, now) // a time that is too far ahead to move stream time does not move the clock either
	if clock <= horizon+v.store.History.Milliseconds() {
		return true, newest, nil
	}
	if err := v.setClock(clock); err != nil {
		return false, false, err
	}
	if v.in.timersAt == now { // no timer follows, and no record that waits for a version is due
		err = v.advance(now)
	}
	return true, newest, err
}

func (v *versions) place(key, value []byte, ms int64) (newest bool, err error) {
	at, before, has, err := v.newest(key)
	if err != nil {
		return false, err
	}
	if has && at < ms {
		if err := v.keep(key, before, at); err != nil {
			return false, err
		}
	} else if !has || ms < at {
		next, ok, err := v.makeRoom(key, ms)
		if err != nil {
			return false, err
		}
		if ok {
			return false, v.insert(key, value, ms, next)
		}
		if has {
			return false, v.insert(key, value, ms, at)
		}
	}
	if value == nil || has && at < ms {
		if err := v.timeline.add(ms, key, nil); err != nil {
			return false, err
		}
	}
	if value != nil {
		v.row = append(appendTime(v.row[:0], ms), value...)
		return true, storeError(v.store, "write", v.latest.Put(key, v.row))
	}
	if err := v.latest.Delete(key); err != nil {
		return false, storeError(v.store, "delete from", err)
	}
	return true, v.keep(key, nil, ms)
}

// newest reads the row of the main store. The value is valid until the next call.
func (v *versions) newest(key []byte) (ms int64, value []byte, ok bool, err error) {
	row, ok, err := v.latest.Get(key)
	if err == nil && ok {
		ms, value, err = splitTime(row)
	}
	return ms, value, ok, storeError(v.store, "read", err)
}

// makeRoom removes a key's version at a time from the history, and finds the time of the next version there.
func (v *versions) makeRoom(key []byte, ms int64) (next int64, ok bool, err error) {
	if next, _, ok, err = v.find(key, uint64(ms), math.MaxUint64, false); err != nil || !ok || next > ms {
		return next, ok, err
	}
	if err := v.remove(key, ms); err != nil {
		return 0, false, err
	}
	next, _, ok, err = v.find(key, uint64(ms)+1, math.MaxUint64, false)
	return next, ok, err
}

// insert stores a version that precedes the one at next.
func (v *versions) insert(key, value []byte, ms, next int64) error {
	if err := v.keep(key, value, ms); err != nil {
		return err
	}
	if err := v.timeline.add(ms, key, nil); err != nil {
		return err
	}
	return v.timeline.add(next, key, nil)
}

// keep writes a version to the history.
func (v *versions) keep(key, value []byte, ms int64) error {
	v.key = appendVersionKey(v.key[:0], key, uint64(ms))
	v.row = append(appendTime(v.row[:0], ms), 0)
	if value != nil {
		v.row[timeSize] = 1
		v.row = append(v.row, value...)
	}
	return storeError(v.store.Versions, "write", v.history.Put(v.key, v.row))
}

func (v *versions) remove(key []byte, ms int64) error {
	v.key = appendVersionKey(v.key[:0], key, uint64(ms))
	return storeError(v.store.Versions, "delete from", v.history.Delete(v.key))
}

// asOf finds the version of a key that is valid at a time. Its value is nil for a deletion, and valid until the next call. If
// there is none, known says whether that also held before old versions expired.
func (v *versions) asOf(key []byte, ms int64) (since int64, value []byte, known bool, err error) {
	since, value, ok, err := v.newest(key)
	if err == nil && (!ok || since > ms) {
		since, value, ok, err = v.find(key, 0, uint64(max(ms+1, 0)), true)
	}
	if err != nil || ok {
		return since, value, ok, err
	}
	horizon, err := v.horizon()
	return 0, nil, ms >= horizon, err
}

// find returns the first or the last version of a key in the history with from ≤ time < to.
func (v *versions) find(key []byte, from, to uint64, last bool) (ms int64, value []byte, ok bool, err error) {
	v.key, v.hi, v.found = appendVersionKey(v.key[:0], key, from), appendVersionKey(v.hi[:0], key, to), v.found[:0]
	err = v.history.Range(v.key, v.hi, last, v.visitOne)
	if ok = err == nil && len(v.found) > 0; ok {
		ms, value, err = splitVersion(v.found)
	}
	return ms, value, ok, storeError(v.store.Versions, "walk", err)
}

func (v *versions) noteOne(_, row []byte) bool {
	v.found = append(v.found, row...)
	return false
}

// expire removes the version of a key that precedes a time at which another starts, and that one too if it is a deletion. Older
// versions were removed earlier; scanning from the start would pass all their tombstones again.
func (v *versions) expire(ms int64, key, _ []byte) error {
	at, value, ok, err := v.find(key, 0, uint64(ms)+1, true)
	if ok && err == nil && at == ms {
		if value == nil {
			err = v.remove(key, ms)
		}
		if err == nil {
			at, _, ok, err = v.find(key, 0, uint64(ms), true)
		}
	}
	if err != nil || !ok {
		return err
	}
	return v.remove(key, at)
}
