package source

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// HasTimes reports whether a source has a TIME, a TIMESTAMP or an INTERVAL, at any depth.
func HasTimes(s Source) bool { return s.anyTime(micros.IsTime) }

// HasMillis reports whether a source has a time without microseconds.
func HasMillis(s Source) bool { return s.anyTime(func(t row.Type) bool { return !t.Micros }) }

func (s Source) anyTime(test func(row.Type) bool) bool {
	return slices.ContainsFunc(s.Columns, func(c Column) bool { return micros.Any(c.Type, test) })
}

// MarkTimes returns a copy of s in which change has edited each time of each column.
func MarkTimes(s Source, change func(c Column, t *row.Type)) Source {
	if !HasTimes(s) {
		return s
	}
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		s.Columns[i].Type = micros.Mark(c.Type, func(t *row.Type) { change(c, t) })
	}
	return s
}

// ReadAs returns a source as a query of some precision sees it. A table's key always keeps its microseconds, or rows would merge.
func ReadAs(s Source, p expr.Precision) Source {
	return MarkTimes(s, func(c Column, t *row.Type) {
		t.Micros = t.Micros && (p == expr.Micros || s.Table && c.Key || t.Rules != nil)
		t.Millis, t.RoundTo = p == expr.Micros && !t.Micros, 0
	})
}

// ResultType returns the type of the column that holds a query's results of type t.
func ResultType(t row.Type, p expr.Precision) row.Type {
	return micros.Mark(t, func(t *row.Type) {
		t.Micros, t.Millis, t.RoundTo = t.Micros || p == expr.Micros && !t.Millis, false, 0
	})
}

// KeepTimes gives the times of s the precision that the same columns have in an earlier declaration, since the state of its readers
// and the keys of its records depend on that. A column in milliseconds also keeps its zone: 0.3.0 declared no timestamp without one.
func KeepTimes(s, earlier Source) Source {
	was := map[string][]row.Type{}
	MarkTimes(earlier, func(c Column, t *row.Type) { was[c.Name] = append(was[c.Name], *t) })
	return MarkTimes(s, func(c Column, t *row.Type) {
		rest := was[c.Name]
		if len(rest) == 0 || rest[0].Kind != t.Kind {
			return
		}
		if t.Micros, was[c.Name] = rest[0].Micros, rest[1:]; !t.Micros {
			t.Postgres, t.RoundTo = rest[0].Postgres, 0
		}
	})
}
