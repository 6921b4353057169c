package expr

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/internal/calendar"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/internal/jsonb"
	"github.com/millstream-io/millstream/topology/sql/internal/numeric"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
)

var (
	pgInt2     = row.Type{Kind: row.Int, Postgres: "int2"}
	pgFloat4   = row.Type{Kind: row.Double, Postgres: "float4"}
	pgLocal    = row.Type{Kind: row.Timestamp, Postgres: "timestamp"}
	pgNumeric  = row.Of(row.Numeric)
	pgInterval = row.Of(row.Interval)
	pgJSON     = row.Of(row.JSON)
)

// pgNumbers lists the numeric types. Each converts implicitly to those after it.
var pgNumbers = []row.Type{pgInt2, typeInt, typeBigInt, pgNumeric, pgFloat4, typeDouble}

// pgDays is the same for dates and timestamps.
var pgDays = []row.Type{row.Of(row.Date), pgLocal, typeTimestamp}

// pgRank returns the index of t in such a list, or -1.
func pgRank(list []row.Type, t row.Type) int {
	if t.Kind == row.Decimal {
		t = pgNumeric
	} else if t.Rules.Is(dbtype.MySQLFloat) {
		t = typeDouble
	}
	return slices.IndexFunc(list, func(u row.Type) bool { return u.Kind == t.Kind && (u.Postgres == t.Postgres || u.Postgres == "") })
}

func pgIsNumber(t row.Type) bool { return isNumber(t) || t.Kind == row.Numeric }
func pgIsExact(t row.Type) bool  { return t.Kind == row.Decimal || t.Kind == row.Numeric }
func pgIsOID(t row.Type) bool    { return t.Kind == row.BigInt && t.Postgres != "" }
func pgIsRecord(t row.Type) bool { return t.Postgres == "record" }

// pgOnly reports whether t has a kind that ksqlDB lacks. Such values follow PostgreSQL's rules in both dialects.
func pgOnly(t row.Type) bool {
	return t.Kind == row.Numeric || t.Kind == row.Interval || t.Kind == row.JSON || t.Element != nil && pgOnly(*t.Element) ||
		slices.ContainsFunc(t.Fields, func(f row.Column) bool { return pgOnly(f.Type) })
}

// pgRules reports whether PostgreSQL's rules apply to an operation.
func (b *binder) pgRules(operands ...operand) bool {
	return b.scope.postgres() || slices.ContainsFunc(operands, func(x operand) bool { return pgOnly(x.Type) })
}

// Common returns the type that both a and b widen to in the scope's dialect.
func (s Scope) Common(a, b row.Type) (row.Type, bool) {
	if s.postgres() || pgOnly(a) || pgOnly(b) || isKeyed(a) || isKeyed(b) {
		return pgCommon(a, b)
	}
	return Common(a, b)
}

func pgCommon(a, b row.Type) (row.Type, bool) {
	if a.Kind == b.Kind {
		a.Millis = a.Millis && b.Millis
	}
	switch {
	case a.Kind == row.Varchar && b.Kind == row.Varchar && (a.Rules != nil || b.Rules != nil):
		return commonText(a, b)
	case a.Rules == nil && b.Rules != nil && a.Kind == b.Kind:
		return pgCommon(b, a)
	case a.Kind == row.Unknown, pgIsOID(b) && isWhole(a) && !pgIsOID(a):
		return b, true
	case b.Kind == row.Unknown, pgIsOID(a) && isWhole(b), !a.Nested() && a.Equal(b) && a.Postgres == b.Postgres:
		return a, true
	case pgIsNumber(a) && pgIsNumber(b):
		return commonNumberOf(a, b), true
	case isDay(a) && isDay(b):
		return pgDays[max(pgRank(pgDays, a), pgRank(pgDays, b))], true
	case pgIsDocument(a) && b.Kind == row.JSON, a.Kind == row.JSON && pgIsDocument(b):
		return pgJSON, true
	case a.Kind != b.Kind:
		return row.Type{}, false
	case a.Kind == row.Struct:
		return pgCommonStruct(a, b)
	case a.Nested():
		element, ok := pgCommon(*a.Element, *b.Element)
		if a.Element = &element; a.Postgres != b.Postgres {
			a.Postgres = ""
		}
		return a, ok
	}
	return row.Of(a.Kind), true
}

// pgIsDocument reports whether clients see a nested type as jsonb.
func pgIsDocument(t row.Type) bool {
	return t.Kind == row.Map || t.Kind == row.Struct && !pgIsRecord(t)
}

func pgCommonStruct(a, b row.Type) (t row.Type, ok bool) {
	t, ok = a, len(a.Fields) == len(b.Fields)
	t.Fields = slices.Clone(a.Fields)
	for i := 0; ok && i < len(a.Fields); i++ {
		j := pgFieldSource(b, a, i)
		if ok = j >= 0; ok {
			t.Fields[i].Type, ok = pgCommon(a.Fields[i].Type, b.Fields[j].Type)
		}
	}
	return t, ok
}

// pgFieldSource returns the field of from that becomes field i of to, or -1. Records match by position, and STRUCTs by name.
func pgFieldSource(from, to row.Type, i int) int {
	if (pgIsRecord(from) || pgIsRecord(to)) && len(from.Fields) == len(to.Fields) {
		return i
	}
	return fieldIndex(from.Fields, to.Fields[i].Name)
}

// pgUnify is unify by PostgreSQL's rules.
func (b *binder) pgUnify(code, what string, all []operand) (t row.Type, ok bool) {
	untyped := false
	for _, o := range all {
		wider, ok := pgCommon(t, o.known())
		if !ok {
			b.refuseAs(code, o.e, "%s need one type, but this is %s and those before it are %s; add a cast",
				what, pgtext.TypeName(o.Type), pgtext.TypeName(t))
			return t, false
		}
		t, untyped = wider, untyped || o.quoted || o.inferred != nil
	}
	first := slices.IndexFunc(all, func(o operand) bool { return o.known().Kind != row.Unknown })
	if last := len(all) - 1; what == caseResults && all[last].known().Kind != row.Unknown { // ELSE counts as the first
		first = last
	}
	if first >= 0 {
		t = ResultType(all[first].Type, t)
	}
	if untyped {
		t = compared(pgUnlimited(t))
	}
	for i, o := range all {
		all[i] = b.pgCoerce(o, t)
	}
	return t, true
}

func pgTypeNames(types []row.Type) string {
	names := make([]string, len(types))
	for i, t := range types {
		names[i] = pgtext.TypeName(t)
	}
	return strings.Join(names, ", ")
}

// Canonical returns the function that makes equal values of t identical under ==, or nil if they already are. It accepts NULL.
func Canonical(t row.Type) func(row.Value) row.Value {
	if s := pgCanonical(t); s != nil {
		return s.on
	}
	return nil
}

func pgCanonical(t row.Type) step {
	if t.Rules.Folds() {
		return ruledCanonical(t)
	}
	switch t.Kind {
	case row.Double:
		return canonical(t)
	case row.Numeric:
		return func(v row.Value) row.Value { return row.FromText(numeric.Trim(v.Text)) }
	case row.JSON:
		return func(v row.Value) row.Value { return row.FromText(jsonb.Canonical(v.Text)) }
	case row.Interval:
		return func(v row.Value) row.Value {
			i := calendar.Interval{Ms: intervalOf(v).SpanMs(), Us: v.SubMillis()}.JustifyHours()
			return row.FromInterval(i.Days/calendar.MonthDays, i.Days%calendar.MonthDays, i.Ms).AddMicros(i.Us)
		}
	case row.Array:
		return partsStep(pgCanonical(*t.Element))
	case row.Map:
		return partsStep(nil, pgCanonical(*t.Element))
	}
	var steps []step
	for _, f := range t.Fields {
		steps = append(steps, pgCanonical(f.Type))
	}
	return partsStep(steps...)
}

// partsStep applies steps in rotation to the parts of a nested value.
func partsStep(steps ...step) step {
	if !slices.ContainsFunc(steps, func(s step) bool { return s != nil }) {
		return nil
	}
	return func(v row.Value) row.Value {
		var packed []byte
		for i, part := range parts(v.Text) {
			packed = row.AppendPacked(packed, steps[i%len(steps)].on(part))
		}
		return row.FromText(string(packed))
	}
}

func intervalOf(v row.Value) (i calendar.Interval) {
	i.Months, i.Days, i.Ms = v.Interval()
	i.Us = v.SubMillis()
	return i
}

var whyInterval = reason("22008", "the interval is out of range")

func (fail failure) interval(i calendar.Interval) row.Value {
	if !i.Valid() {
		return fail(whyInterval)
	}
	return row.FromInterval(i.Months, i.Days, i.Ms).AddMicros(i.Us)
}

// numberOf reads an integer, a DECIMAL or a NUMERIC; only the latter two have text.
func numberOf(v row.Value) numeric.Number {
	if v.Text == "" {
		return numeric.New(v.Int(), 0)
	}
	return numeric.Of(v.Text)
}

func (fail failure) numeric(n numeric.Number) row.Value {
	if n.Scale() > numeric.MaxDigits {
		n = n.Round(numeric.MaxDigits)
	}
	if !n.Fits(numeric.MaxDigits) {
		return fail(whyOverflow)
	}
	return row.FromText(n.String())
}

// integer is like whole, and also knows smallint.
func (fail failure) integer(t *row.Type, n int64, ok bool) row.Value {
	return fail.whole(t.Kind, n, ok && (n == int64(int16(n)) || t.Postgres != "int2"))
}

// pgOrder is orderOf with a full order of nested types.
func pgOrder(t row.Type) ordering {
	if t.Nested() {
		return func(u, v row.Value) int { return row.Compare(t, u, v) }
	}
	return orderOf(t)
}
