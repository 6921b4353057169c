package micros

import (
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
)

// IsTime reports whether t itself is a time.
func IsTime(t row.Type) bool {
	return t.Kind == row.Timestamp || t.Kind == row.Time || t.Kind == row.Interval
}

// Fine reports whether t is marked as having microseconds.
func Fine(t row.Type) bool { return t.Micros }

// Coarse reports whether t is marked as having only milliseconds.
func Coarse(t row.Type) bool { return t.Millis }

// Any reports whether t has a time that passes a test.
func Any(t row.Type, test func(row.Type) bool) bool {
	if t.Element != nil {
		return Any(*t.Element, test)
	}
	return IsTime(t) && test(t) || slices.ContainsFunc(t.Fields, func(f row.Column) bool { return Any(f.Type, test) })
}

// Mark returns a copy of t in which change has edited each time.
func Mark(t row.Type, change func(*row.Type)) row.Type {
	switch {
	case IsTime(t):
		leaf := t // only this copy escapes
		change(&leaf)
		return leaf
	case t.Element != nil:
		t.Element = new(Mark(*t.Element, change))
	}
	t.Fields = slices.Clone(t.Fields)
	for i := range t.Fields {
		t.Fields[i].Type = Mark(t.Fields[i].Type, change)
	}
	return t
}

// Map replaces each time of v that is not NULL, in the order of the packed form.
func Map(t row.Type, v row.Value, change func(row.Type, row.Value) row.Value) row.Value {
	switch {
	case v.Set && IsTime(t):
		return change(t, v)
	case !v.Set || !t.Nested() || !Any(t, IsTime):
		return v
	}
	packed := make([]byte, 0, len(v.Text))
	for i, rest := 0, v.Text; rest != ""; i++ {
		v, rest, _ = row.Next(rest)
		packed = row.AppendPacked(packed, Map(t.Part(i), v, change))
	}
	return row.FromText(string(packed))
}

// HasInfinity reports whether a value is an infinite date or timestamp, or an array with one.
func HasInfinity(t *row.Type, v row.Value) bool {
	if t.Kind == row.Array && (t.Element.Kind == row.Date || t.Element.Kind == row.Timestamp) {
		return slices.ContainsFunc(v.Parts(), func(v row.Value) bool { return row.IsInfinite(t.Element.Kind, v) })
	}
	return row.IsInfinite(t.Kind, v)
}

// Excess returns the microseconds that Truncate removes from a time. They are negative for a negative interval.
func Excess(t row.Type, v row.Value) int64 {
	if t.Rules != nil { // a captured interval, whose text has always had all digits
		return 0
	}
	if t.Kind == row.Interval {
		return v.Micros() % 1000
	}
	return v.SubMillis()
}

// Truncate drops the digits of a time that follow its milliseconds.
func Truncate(t row.Type, v row.Value) row.Value { return v.AddMicros(-Excess(t, v)) }

// ForColumn truncates a time unless its type is Fine.
func ForColumn(t row.Type, v row.Value) row.Value {
	if t.Micros {
		return v
	}
	return Truncate(t, v)
}

// Round rounds a time to a multiple of unit, with halves away from origin. Both are in microseconds.
func Round(v row.Value, unit, origin int64) row.Value {
	excess := (v.Micros() - origin) % unit
	return v.AddMicros(2*excess/unit*unit - excess)
}
