package statements

// Which changes of a declaration are known to keep the values of existing records. Any other gets a warning (replaced_declaration.go),
// because formats do not store SQL types: JSON has the date 2024-03-01 as 19783, which is also a valid timestamp.

import (
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// hasNames reports whether the records of a format name their fields.
func hasNames(format string) bool { return format != "DELIMITED" && format != sqlsource.KafkaFormat }

// hasNamedValues is false if the fields of the values are found by their positions.
func hasNamedValues(s sql.Source) bool { return !s.Unwrapped && hasNames(s.ValueFormat) }

func placeOf(columns []row.Column, name string) int {
	return slices.IndexFunc(columns, func(c row.Column) bool { return fold(c.Name) == fold(name) })
}

// valueChanges describes the differences that may change a value. keyWarning is for the layout of the key.
func valueChanges(old, next sql.Source) (changes []string) {
	was, is, key := old.ValueSpec().Columns, next.ValueSpec().Columns, next.KeySpec().Columns
	switch {
	case old.WindowMs != next.WindowMs || old.Session != next.Session:
		return []string{"their windows are others"}
	case len(was) == 0 || len(is) == 0:
	case old.ValueFormat != next.ValueFormat || old.Delimiter != next.Delimiter || old.Unwrapped != next.Unwrapped:
		return []string{"they are read in another format"}
	case !hasNamedValues(next) && len(was) != len(is):
		return []string{"the number of columns differs in a format that does not name them"}
	}
	compare := func(from, to row.Column, convertible bool) {
		if !keepsValues(from.Type, to.Type, convertible) {
			changes = append(changes, fmt.Sprintf("%s is read as %s instead of %s", syntax.QuoteName(to.Name), typeWithPrecision(to.Type),
				typeWithPrecision(from.Type)))
		} else if from.Name == to.Name && !sameUnit(old, next, to.Name) {
			changes = append(changes, syntax.QuoteName(to.Name)+" is read in another unit")
		}
	}
	for at, c := range is {
		former := placeOf(was, c.Name)
		if !hasNamedValues(next) && at < len(was) && former != at {
			if former >= 0 || placeOf(is, was[at].Name) >= 0 { // otherwise it is only renamed
				changes = append(changes, syntax.QuoteName(c.Name)+" gets the field of "+syntax.QuoteName(was[at].Name))
				continue
			}
			former = at
		}
		if former >= 0 && placeOf(key, c.Name) < 0 {
			compare(was[former], c, next.ValueFormat != sqlsource.KafkaFormat)
		}
	}
	formerKey := old.KeySpec().Columns
	for _, c := range key {
		if at := placeOf(formerKey, c.Name); at >= 0 && describedKey(old) == describedKey(next) {
			compare(formerKey[at], c, false)
		}
	}
	return changes
}

func typeWithPrecision(t row.Type) string {
	switch {
	case t.Kind == row.Decimal || t.Nested():
		return t.String()
	case (t.Kind == row.Timestamp || t.Kind == row.Time || t.Kind == row.Interval) && !t.Micros:
		return pgtext.TypeName(t) + " in milliseconds"
	}
	return pgtext.TypeName(t)
}

// keepsValues reports whether what was written as one type is read as another with the value that a cast gives. convertible is false for
// a format in which each type has its own bytes.
func keepsValues(from, to row.Type, convertible bool) bool {
	switch {
	case from.Kind == row.Struct && to.Kind == row.Struct:
		return !slices.ContainsFunc(to.Fields, func(f row.Column) bool {
			at := placeOf(from.Fields, f.Name)
			return at >= 0 && !keepsValues(from.Fields[at].Type, f.Type, convertible)
		})
	case from.Nested() || to.Nested():
		return from.Kind == to.Kind && keepsValues(*from.Element, *to.Element, convertible)
	case from.Micros && !to.Micros && from.Kind == to.Kind:
		return false
	case from.Equal(to):
		isWidest := to.Postgres == "" || to.Postgres == "varchar"
		return pgtext.TypeName(from) == pgtext.TypeName(to) || isWidest && from.Kind != row.Timestamp ||
			from.Kind == row.Timestamp && !from.Micros && from.Postgres == "" // the dialect ksql has one TIMESTAMP for both
	case !convertible || to.Postgres != "" && to.Postgres != "varchar":
		return false
	}
	digits, exact := wholeDigits(from)
	switch to.Kind {
	case row.BigInt, row.Double:
		return from.Kind == row.Int
	case row.Numeric:
		return exact
	case row.Decimal:
		return exact && to.Scale >= from.Scale && to.Precision-to.Scale >= digits
	case row.Varchar:
		return from.Kind == row.Int || from.Kind == row.BigInt || from.Kind == row.Boolean
	}
	return false
}

// wholeDigits returns how many digits a bounded, exact number may have before its point.
func wholeDigits(t row.Type) (digits int, exact bool) {
	switch t.Kind {
	case row.Int:
		return len("2147483647"), true
	case row.BigInt:
		return len("9223372036854775807"), true
	}
	return t.Precision - t.Scale, t.Kind == row.Decimal
}

// renamesKey reports whether the only difference of two keys is the name of a column that the records do not have.
func renamesKey(old, next *source) bool {
	was, is := old.KeySpec().Columns, next.KeySpec().Columns
	return old.KeyFormat == sqlsource.KafkaFormat && next.KeyFormat == old.KeyFormat && len(was) == 1 && len(is) == 1 &&
		!old.hasColumn(is[0].Name) && !next.hasColumn(was[0].Name) && keepsValues(was[0].Type, is[0].Type, false)
}

// reordersKey reports whether two keys have the same named fields, in any order.
func reordersKey(old, next sql.Source) bool {
	was, is := old.KeySpec().Columns, next.KeySpec().Columns
	return hasNames(old.KeyFormat) && next.KeyFormat == old.KeyFormat && len(was) == len(is) && len(was) > 1 &&
		!slices.ContainsFunc(is, func(c row.Column) bool {
			at := placeOf(was, c.Name)
			return at < 0 || !keepsValues(was[at].Type, c.Type, false)
		})
}
