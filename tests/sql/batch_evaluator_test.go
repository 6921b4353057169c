package sql

import (
	"fmt"
	"maps"
	"math"
	"slices"
)

// fields is a row of the evaluator. A value is nil, a float64, a string, a bool, or a list or map of them, as encoding/json has it.
// A row of the input also has its event time as "at", and the round in which it is sent as "round". The nil row is all NULL.
type fields = map[string]any

// strict makes an operator that is NULL if an operand is.
func strict[T any](f func(a, b T) any) func(a, b any) any {
	return func(a, b any) any {
		if a == nil || b == nil {
			return nil
		}
		return f(a.(T), b.(T))
	}
}

// dividing is NULL for a divisor of 0, as every expression that fails.
func dividing(f func(a, b float64) float64) func(a, b any) any {
	return strict(func(a, b float64) any {
		if b == 0 {
			return nil
		}
		return f(a, b)
	})
}

var (
	plus      = strict(func(a, b float64) any { return a + b })
	minus     = strict(func(a, b float64) any { return a - b })
	times     = strict(func(a, b float64) any { return a * b })
	less      = strict(func(a, b float64) any { return a < b })
	equal     = strict(func(a, b any) any { return a == b })
	concat    = strict(func(a, b string) any { return a + b })
	quotient  = dividing(func(a, b float64) float64 { return math.Trunc(a / b) })
	remainder = dividing(func(a, b float64) float64 { return float64(int64(a) % int64(b)) })
)

func not(a any) any { return equal(a, false) }

func or(a, b any) any {
	if a == true || b == true {
		return true
	}
	return strict(func(_, _ bool) any { return false })(a, b)
}

func and(a, b any) any { return not(or(not(a), not(b))) }

func when(condition, then, otherwise any) any {
	if condition == true {
		return then
	}
	return otherwise
}

func where(rows []fields, condition func(fields) any) []fields {
	return slices.DeleteFunc(slices.Clone(rows), func(r fields) bool { return condition(r) != true })
}

func project[T any](rows []T, f func(T) fields) (out []fields) {
	for _, r := range rows {
		out = append(out, f(r))
	}
	return out
}

// with adds a computed column.
func with(rows []fields, name string, f func(fields) any) []fields {
	return project(rows, func(r fields) fields {
		wider := maps.Clone(r)
		wider[name] = f(r)
		return wider
	})
}

func pick(r fields, names ...string) fields {
	picked := fields{}
	for _, name := range names {
		picked[name] = r[name]
	}
	return picked
}

func only(rows []fields, names ...string) []fields {
	return project(rows, func(r fields) fields { return pick(r, names...) })
}

// grouped has one row for each group whose key has no NULL: the key, and what aggregate makes of the group's rows.
func grouped(rows []fields, aggregate func([]fields) fields, by ...string) (out []fields) {
	groups := map[string][]fields{}
	for _, r := range rows {
		if !slices.ContainsFunc(by, func(name string) bool { return r[name] == nil }) {
			key := fmt.Sprint(pick(r, by...))
			groups[key] = append(groups[key], r)
		}
	}
	for _, group := range groups {
		result := aggregate(group)
		maps.Copy(result, pick(group[0], by...))
		out = append(out, result)
	}
	return out
}

// windowed repeats each row forevery window that it is in, with the window's bounds as "ws" and "we".
func windowed(rows []fields, sizeMs, advanceMs float64) (out []fields) {
	for _, r := range rows {
		at := r["at"].(float64)
		for start := at - math.Mod(at, advanceMs); start+sizeMs > at; start -= advanceMs {
			in := maps.Clone(r)
			in["ws"], in["we"] = start, start+sizeMs
			out = append(out, in)
		}
	}
	return out
}

// present is the values of a column that are not NULL.
func present(rows []fields, name string) []any {
	values := []any{}
	for _, r := range rows {
		if r[name] != nil {
			values = append(values, r[name])
		}
	}
	return values
}

func count[T any](values []T) any { return float64(len(values)) }

// fold is NULL for no values.
func fold(values []any, f func(a, b any) any) (result any) {
	for i, v := range values {
		if i > 0 {
			v = f(result, v)
		}
		result = v
	}
	return result
}

func sum(values []any) any { return fold(values, plus) }
func least(values []any) any {
	return fold(values, func(a, b any) any { return when(less(a, b), a, b) })
}
func most(values []any) any {
	return fold(values, func(a, b any) any { return when(less(a, b), b, a) })
}

func mean(values []any) any {
	return dividing(func(a, b float64) float64 { return a / b })(sum(values), count(values))
}

func deviation(values []any) any {
	if len(values) < 2 {
		return nil
	}
	m, squares := mean(values).(float64), 0.0
	for _, v := range values {
		squares += (v.(float64) - m) * (v.(float64) - m)
	}
	return math.Sqrt(squares / float64(len(values)-1))
}

func distinct(values []any) []any {
	set := []any{}
	for _, v := range values {
		if !slices.Contains(set, v) {
			set = append(set, v)
		}
	}
	return set
}

func top(values []any, k int) []any {
	slices.SortFunc(values, func(a, b any) int { return int(b.(float64) - a.(float64)) })
	return values[:min(k, len(values))]
}

func histogram(values []any) fields {
	counts := fields{}
	for _, v := range values {
		n, _ := counts[v.(string)].(float64)
		counts[v.(string)] = n + 1
	}
	return counts
}

// table is the newest row of each key that is not deleted, up to the end of a round.
func table(changes []fields, round any) []fields {
	rows := map[any]fields{}
	for _, r := range changes {
		if less(round, r["round"]) != true {
			rows[r["k"]] = r
		}
	}
	return where(slices.Collect(maps.Values(rows)), func(r fields) any { return r["deleted"] == nil })
}

// joined is a join by two loops; kind is INNER, LEFT or FULL. The columns of the right side get a prefix.
func joined(kind string, left, right []fields, prefix string, on func(l, r fields) any) (out []fields) {
	pair := func(l, r fields) {
		both := fields{}
		maps.Copy(both, l)
		for name, v := range r {
			both[prefix+name] = v
		}
		out = append(out, both)
	}
	met := make([]bool, len(right))
	for _, l := range left {
		before := len(out)
		for i, r := range right {
			if on(l, r) == true {
				pair(l, r)
				met[i] = true
			}
		}
		if len(out) == before && kind != "INNER" {
			pair(l, nil)
		}
	}
	for i, r := range right {
		if !met[i] && kind == "FULL" {
			pair(nil, r)
		}
	}
	return out
}

// lookedUp joins each row of a stream with a table as it is when the row is sent.
func lookedUp(kind string, stream []fields, column string, changes []fields, prefix string) (out []fields) {
	for _, l := range stream {
		out = append(out, joined(kind, []fields{l}, table(changes, l["round"]), prefix, on(column, "k"))...)
	}
	return out
}

func on(left, right string) func(l, r fields) any {
	return func(l, r fields) any { return equal(l[left], r[right]) }
}

func within(ms float64, column string) func(l, r fields) any {
	return func(l, r fields) any {
		return and(equal(l[column], r[column]), math.Abs(l["at"].(float64)-r["at"].(float64)) <= ms)
	}
}
