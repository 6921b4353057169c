package dataflow

import (
	"slices"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

type (
	stream = topology.Stream[source.Key, row.Row]
	record = topology.Record[source.Key, row.Row]
)

// flow is the output of a node. The values of its records are encoded operator.Changes, which for inserts are the plain rows.
type flow struct {
	stream     stream
	columns    []row.Column
	appendOnly bool
	// unique, if not nil, is a key whose changes stay in order: no two rows ever have the same values there.
	unique columnSets
	// bound says what limits the number of rows; "" if nothing does.
	bound string
	// deferred means that changes may come in bursts just before a commit, where nothing may multiply them.
	deferred bool
	placement
}

// columnSets is a list of values, each with all the columns that hold it.
type columnSets [][]int

// setsOf never returns nil.
func setsOf(columns []int) columnSets {
	sets := make(columnSets, len(columns))
	for i, c := range columns {
		sets[i] = []int{c}
	}
	return sets
}

// through returns the sets for an output whose column i is a copy of from[i], or nil if a value is lost.
func (s columnSets) through(from []int) columnSets {
	if s == nil {
		return nil
	}
	out := make(columnSets, len(s))
	for i, set := range s {
		for to, c := range from {
			if slices.Contains(set, c) {
				out[i] = append(out[i], to)
			}
		}
		if out[i] == nil {
			return nil
		}
	}
	return out
}

// within reports whether the columns hold all the values.
func (s columnSets) within(columns []int) bool { return s.through(columns) != nil }

// covers reports whether each of the columns holds one of the values.
func (s columnSets) covers(columns []int) bool {
	all := slices.Concat(s...)
	return !slices.ContainsFunc(columns, func(c int) bool { return !slices.Contains(all, c) })
}

// first returns one column for each value.
func (s columnSets) first() (columns []int) {
	for _, set := range s {
		columns = append(columns, set[0])
	}
	return columns
}

// through returns f with other columns, of which column i is a copy of from[i], or computed if that is -1.
func (f flow) through(columns []row.Column, from []int) flow {
	f.columns, f.by, f.unique = columns, f.by.through(from), f.unique.through(from)
	return f
}

// The bounds that several operators report.
const (
	boundConstant = "a constant"
	boundTables   = "the rows of the source tables"
)

// boundOfBoth is the bound of a flow that combines two others.
func boundOfBoth(a, b string) string {
	switch {
	case a == "" || b == "":
		return ""
	case a == boundConstant:
		return b
	}
	return a
}

// sequence returns n numbers that count up from first.
func sequence(first, n int) []int {
	all := make([]int, n)
	for i := range all {
		all[i] = first + i
	}
	return all
}

func pick[T any](from []T, indexes []int) []T {
	picked := make([]T, len(indexes))
	for i, at := range indexes {
		picked[i] = from[at]
	}
	return picked
}
