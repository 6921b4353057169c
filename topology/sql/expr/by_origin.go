package expr

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// After a repartition, the rows of a group arrive from several source partitions in any interleaving, so "latest"
// cannot mean "last to arrive". The aggregate keeps the last n entries of each source partition, by offset. Its result
// merges those lists from their ends, by time. For LATEST_BY_OFFSET with n = 1:
//
//	partition   offset   time   value
//	0           5        100    'a'      dropped: offset 6 follows it, although its time is the greatest
//	0           6        90     'b'
//	1           2        95     'c'      the result, since 95 is after 90
//
// EARLIEST_BY_OFFSET is the mirror image.
//
// Special cases:
//   - Of equal times, the higher partition counts as later.
//   - Entries outside the result are kept. If offset 3 of partition 1 arrives with the time 80, the result becomes 'b'.
//   - Above MaxCollectedBytes, only the entries of the current result are kept. From then on the order of arrival can
//     matter.

// Origin reads the partition, offset and event time of a row's record. Each is an integer.
type Origin struct{ Partition, Offset, Time Compiled }

// originEntry is a value with the origin of its record.
type originEntry struct {
	partition, offset, ms int64
	value                 row.Value
}

// byOrigin is LATEST_BY_OFFSET or EARLIEST_BY_OFFSET for rows that a repartition topic has interleaved. Within a partition the
// offset decides, and between partitions the time, so the result does not depend on the order of arrival. Its state is one packed
// value with the last, or first, n entries of each partition: partition, offset, time and value, ordered by partition and offset.
type byOrigin struct {
	origin Origin
	latest bool
	n      int
}

// originEntryValues is the number of packed values in one entry.
const originEntryValues = 4

func unpackOriginEntries(packed string) (all []originEntry) {
	values, _ := row.Unpack(nil, packed) // the row that had it was checked
	for v := range slices.Chunk(values[:len(values)-len(values)%originEntryValues], originEntryValues) {
		all = append(all, originEntry{v[0].Int(), v[1].Int(), v[2].Int(), v[3]})
	}
	return all
}

func packOriginEntries(all []originEntry) (packed []byte) {
	for _, p := range all {
		packed = row.AppendPacked(packed, row.FromInt(p.partition), row.FromInt(p.offset), row.FromInt(p.ms), p.value)
	}
	return packed
}

func (o byOrigin) add(state, in row.Row, v row.Value) {
	o.insert(state, originEntry{o.origin.Partition.Eval(in).Int(), o.origin.Offset.Eval(in).Int(), o.origin.Time.Eval(in).Int(), v})
}

// insert adds an entry at its place, and drops one if its partition then has more than n.
func (o byOrigin) insert(state row.Row, p originEntry) {
	all := unpackOriginEntries(state[0].Text)
	at := len(all)
	for at > 0 && cmp.Or(cmp.Compare(all[at-1].partition, p.partition), cmp.Compare(all[at-1].offset, p.offset)) > 0 {
		at--
	}
	all = slices.Insert(all, at, p)
	first := slices.IndexFunc(all, func(q originEntry) bool { return q.partition == p.partition })
	surplus := first + o.n
	if overflows := surplus < len(all) && all[surplus].partition == p.partition; overflows {
		if o.latest {
			surplus = first // the lowest offset goes, and otherwise the highest
		}
		all = slices.Delete(all, surplus, surplus+1)
	}
	packed := packOriginEntries(all)
	if len(packed) > MaxCollectedBytes && len(all) > o.n { // drop entries outside the current result, to keep the state small
		all = o.choose(all)
		slices.SortStableFunc(all, func(a, b originEntry) int {
			return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(a.offset, b.offset))
		})
		packed = packOriginEntries(all)
	}
	state[0] = row.FromText(string(packed))
}

// choose merges the partitions by time, from their ends for the latest. It returns at most n values, oldest first, and may modify
// all.
func (o byOrigin) choose(all []originEntry) (chosen []originEntry) {
	if !o.latest {
		slices.Reverse(all) // so that each partition's next candidate is its last entry in both cases
	}
	for len(chosen) < o.n && len(all) > 0 {
		best := len(all) - 1
		for i := best - 1; i >= 0; i-- {
			if isCandidate := all[i].partition != all[i+1].partition; isCandidate && o.prefers(all[i].ms, all[best].ms) {
				best = i
			}
		}
		chosen = append(chosen, all[best])
		all = slices.Delete(all, best, best+1)
	}
	if o.latest {
		slices.Reverse(chosen)
	}
	return chosen
}

// prefers reports whether an entry with the time ms is chosen before one with otherMs.
func (o byOrigin) prefers(ms, otherMs int64) bool {
	if o.latest {
		return ms > otherMs
	}
	return ms < otherMs
}

// accumulator keeps one value, or with list an ARRAY of n.
func (o byOrigin) accumulator(t row.Type, list bool) accumulator {
	a := accumulator{typ: t, width: 1, addFrom: o.add, merge: o.merge}
	if list {
		a.typ = row.ArrayOf(t)
	}
	a.result = func(state row.Row) row.Value {
		var values row.Row
		for _, p := range o.choose(unpackOriginEntries(state[0].Text)) {
			values = append(values, p.value)
		}
		switch {
		case list:
			return row.Pack(values...)
		case len(values) == 0:
			return null
		}
		return values[0]
	}
	return a
}
