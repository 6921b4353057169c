package index

// Whether a rollup acts depends on the limits at its time, which change. A copy of the stream must know, so the fold notes each rollup
// whose outcome differs from that of the rollup before it:
//
//	rollups at 3 and 5, allow_rollup, rollups at 8 and 20   →   ignored from 3, applied from 8
//
// The outcome of a rollup before the first run is unknown: 0.3.0 has folded it, or its run was one too many.

import (
	"slices"
	"sort"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Rollup is what a record's Nats-Rollup header has done in the stream.
type Rollup uint8

// The outcomes.
const (
	NoRollup Rollup = iota // the record has no valid header
	RollupApplied
	RollupIgnored // the stream did not allow rollups, so nobody had to be authorized for it
	RollupUnknown
)

const maxRollupRuns = 256

// rollupRun is the outcome of the rollups from an offset on, up to the next run.
type rollupRun struct {
	from    record.Offset
	applied bool
}

// rollups is the runs, ascending, and the state of their row.
type rollups struct {
	runs          []rollupRun
	stored, dirty bool
}

// upTo returns how many runs begin at an offset or before it.
func (r *rollups) upTo(o record.Offset) int {
	return sort.Search(len(r.runs), func(i int) bool { return r.runs[i].from > o })
}

// RollupAt returns the outcome of the record at an offset.
func (x *Index) RollupAt(o record.Offset) Rollup {
	if _, _, f := x.find(o); f == nil || f.flags&(rollsAll|rollsSubject) == 0 {
		return NoRollup
	}
	switch n := x.rollups.upTo(o); {
	case n == 0:
		return RollupUnknown
	case x.rollups.runs[n-1].applied:
		return RollupApplied
	}
	return RollupIgnored
}

// SetStoresRollups changes Options.StoresRollups.
func (x *Index) SetStoresRollups(on bool) {
	x.options.StoresRollups = on
	x.saved.unsaved = x.saved.unsaved || on && x.rollups.dirty
}

// noteRollup takes the outcome of the rollup that is being added.
func (x *Index) noteRollup(o record.Offset, applied bool) {
	r := &x.rollups
	if n := len(r.runs); n > 0 && r.runs[n-1].applied == applied {
		return
	}
	passed := max(r.upTo(x.first)-1, len(r.runs)+1-maxRollupRuns, 0)
	r.runs, r.dirty = append(slices.Delete(r.runs, 0, passed), rollupRun{o, applied}), true
	x.saved.unsaved = true // also without the row: a rebuild without any checkpoint would apply the limits of that time
}

// restoreRollups drops the runs from T on, which the rebuild finds again.
func (x *Index) restoreRollups() {
	r := &x.rollups
	n := r.upTo(x.saved.through - 1)
	r.runs, r.dirty = r.runs[:n], n < len(r.runs)
}

// rollupChanges returns the row of the runs, which must precede the head.
func (x *Index) rollupChanges() []state.StateRow {
	r := &x.rollups
	if !r.dirty || !r.stored && !x.options.StoresRollups {
		return nil
	}
	r.stored, r.dirty = true, false
	return []state.StateRow{{Key: []byte{rollupsKey}, Value: encodeRollups(r.runs)}}
}
