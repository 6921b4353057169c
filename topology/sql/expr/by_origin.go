package expr

import (
	"cmp"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// Origin reads the partition, offset and event time of a row's record. Each is an integer.
type Origin struct{ Partition, Offset, Time Compiled }

// placed is a value with the origin of its record.
type placed struct {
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

// placedValues is the number of packed values in one entry.
const placedValues = 4

func unpackPlaced(packed string) (all []placed) {
	values, _ := row.Unpack(nil, packed) // the row that had it was checked
	for v := range slices.Chunk(values[:len(values)-len(values)%placedValues], placedValues) {
		all = append(all, placed{v[0].Int(), v[1].Int(), v[2].Int(), v[3]})
	}
	return all
}

func packPlaced(all []placed) (packed []byte) {
	for _, p := range all {
		packed = row.AppendPacked(packed, row.FromInt(p.partition), row.FromInt(p.offset), row.FromInt(p.ms), p.value)
	}
	return packed
}

func (o byOrigin) add(state, in row.Row, v row.Value) {
	o.insert(state, placed{o.origin.Partition.Eval(in).Int(), o.origin.Offset.Eval(in).Int(), o.origin.Time.Eval(in).Int(), v})
}

func (o byOrigin) insert(state row.Row, p placed) {
	all := unpackPlaced(state[0].Text)
	at := len(all)
	for at > 0 && cmp.Or(cmp.Compare(all[at-1].partition, p.partition), cmp.Compare(all[at-1].offset, p.offset)) > 0 {
		at--
	}
	all = slices.Insert(all, at, p)
	from := slices.IndexFunc(all, func(q placed) bool { return q.partition == p.partition })
	if last := from + o.n; last < len(all) && all[last].partition == p.partition {
		if o.latest {
			last = from
		}
		all = slices.Delete(all, last, last+1)
	}
	packed := packPlaced(all)
	if len(packed) > MaxCollectedBytes && len(all) > o.n { // drop entries outside the current result, to keep the state small
		all = o.choose(all)
		slices.SortStableFunc(all, func(a, b placed) int {
			return cmp.Or(cmp.Compare(a.partition, b.partition), cmp.Compare(a.offset, b.offset))
		})
		packed = packPlaced(all)
	}
	state[0] = row.FromText(string(packed))
}

// choose merges the partitions by time, from their ends for the latest. It returns at most n values, oldest first, and may modify
// all.
func (o byOrigin) choose(all []placed) (chosen []placed) {
	if !o.latest {
		slices.Reverse(all)
	}
	for len(chosen) < o.n && len(all) > 0 {
		best := len(all) - 1
		for i := best - 1; i >= 0; i-- {
			if all[i].partition != all[i+1].partition && (o.latest && all[i].ms > all[best].ms || !o.latest && all[i].ms < all[best].ms) {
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

// accumulator keeps one value, or with list an ARRAY of n.
func (o byOrigin) accumulator(t row.Type, list bool) accumulator {
	a := accumulator{typ: t, width: 1, addFrom: o.add, merge: o.merge}
	if list {
		a.typ = row.ArrayOf(t)
	}
	a.result = func(state row.Row) row.Value {
		var values row.Row
		for _, p := range o.choose(unpackPlaced(state[0].Text)) {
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
