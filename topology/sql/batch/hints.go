package batch

import (
	"cmp"
	"math"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/internal/dbtype"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// maxKeys bounds the keys that are looked up one by one. More are found by a scan.
const maxKeys = 10_000

// maxHintBytes bounds the constants that a query computes to narrow its scans.
const maxHintBytes = 16 << 20

// narrowed returns the request for the rows of a scan that can satisfy a condition. If no key can, Keys is empty but not nil.
func (q *query) narrowed(scan *rel.Scan, condition syntax.Expr) Request {
	r := Request{Source: scan.Source, Fields: scan.Fields, Keys: q.keys(scan, condition)}
	bound := func(ref *rel.Ref, op string, e syntax.Expr) {
		if ref == nil || ref.Type.Kind != row.BigInt && ref.Type.Kind != row.Timestamp {
			return
		}
		if v, ok := q.constant(e, ref.Type); ok && v.Set {
			if op == "<" && v.SubMillis() != 0 || op == ">" && ref.Type.Micros { // a range has whole milliseconds
				op += "="
			}
			r.narrow(scan.Fields[ref.Column], op, v.Int())
		}
	}
	for _, e := range rel.Conjuncts(condition) {
		bound(comparison(e))
		if between, ok := e.(*syntax.Between); ok {
			bound(columnOf(between.X), ">=", between.Low)
			bound(columnOf(between.X), "<=", between.High)
		}
	}
	return r
}

// RequestOf predicts the request of a Scan node, for EXPLAIN. Its Keys only tell whether there will be any. parent may be nil.
func RequestOf(plan *rel.Plan, scope expr.Scope, parent, n *rel.Node) (r Request) {
	scan := n.Op.(*rel.Scan)
	if r = (Request{Source: scan.Source, Fields: scan.Fields}); parent == nil {
		return r
	}
	switch op := parent.Op.(type) {
	case *rel.Join:
		r.History = op.AsOf != nil && parent.Inputs[1] == n
	case *rel.Filter:
		scope.Dialect = cmp.Or(plan.Dialect, syntax.KSQL)
		q := &query{scope: scope, parameters: plan.Parameters, env: Env{Parameters: make(row.Row, len(plan.Parameters))}}
		defer checkpoint.Recover(&q.err)
		r.Keys = q.keys(scan, op.Condition)
	}
	return r
}

func (r *Request) narrow(field int, op string, n int64) {
	switch {
	case op == "<" && n > math.MinInt64:
		n--
	case op == ">" && n < math.MaxInt64:
		n++
	}
	low, high := r.Range(field)
	if op[0] != '<' {
		low = max(low, n)
	}
	if op[0] != '>' {
		high = min(high, n)
	}
	r.Ranges = append(slices.DeleteFunc(r.Ranges, func(old Range) bool { return old.Field == field }), Range{field, low, high})
}

var mirrored = map[string]string{"=": "=", "<": ">", "<=": ">=", ">": "<", ">=": "<="}

// comparison returns e as "column op other", where other reads no column. Otherwise its results are zero.
func comparison(e syntax.Expr) (column *rel.Ref, op string, other syntax.Expr) {
	if b, ok := e.(*syntax.Binary); ok && mirrored[b.Op] != "" {
		if ref := columnOf(b.X); ref != nil && !contains[*rel.Ref](b.Y) {
			return ref, b.Op, b.Y
		}
		if ref := columnOf(b.Y); ref != nil && !contains[*rel.Ref](b.X) {
			return ref, mirrored[b.Op], b.X
		}
	}
	return nil, "", nil
}

// columnOf returns the column whose values e has, with the type of e, or nil.
func columnOf(e syntax.Expr) *rel.Ref {
	if cast, ok := e.(*syntax.Cast); ok && (cast.Type.Kind == row.BigInt || cast.Type.Kind == row.Timestamp) && cast.Type.Postgres == "" {
		if ref, ok := cast.X.(*rel.Ref); ok && ref.Type.Kind == row.BigInt {
			return &rel.Ref{Pos: ref.Pos, Column: ref.Column, Type: cast.Type}
		}
	}
	ref, _ := e.(*rel.Ref)
	return ref
}

func (q *query) keys(scan *rel.Scan, condition syntax.Expr) (keys []row.Row) {
	for i, field := range scan.Source.KeyColumns() {
		if scan.Source.Columns[field].Type.Nested() {
			return nil
		}
		if i == 0 {
			keys = []row.Row{nil}
		}
		values, ok := q.allowed(condition, slices.Index(scan.Fields, field))
		if !ok || len(keys)*len(values) > maxKeys {
			return nil
		}
		longer, seen := []row.Row{}, map[row.Value]bool{{}: true}
		canonical := expr.Canonical(scan.Source.Columns[field].Type)
		for _, v := range values {
			same := v
			if canonical != nil && v.Set {
				same = canonical(v)
			}
			if !seen[same] {
				for _, prefix := range keys {
					longer = append(longer, append(slices.Clip(prefix), v))
				}
			}
			seen[same] = true
		}
		keys = longer
	}
	return keys
}

// allowed returns the values of a column for which e can be true. It returns false if e does not list them.
func (q *query) allowed(e syntax.Expr, column int) (values row.Row, ok bool) {
	var ref *rel.Ref
	var list []syntax.Expr
	switch e := e.(type) {
	case *syntax.In:
		ref, list = columnOf(e.X), e.List
	case *syntax.Quantified:
		if ref = columnOf(e.X); ref == nil || ref.Column != column || e.Op != "=" || e.All {
			return nil, false
		}
		array, ok := q.constant(e.Array, row.ArrayOf(ref.Type))
		return array.Parts(), ok
	case *syntax.Binary:
		if e.Op == "AND" || e.Op == "OR" {
			if values, ok = q.allowed(e.X, column); ok == (e.Op == "AND") {
				return values, ok
			}
			more, ok := q.allowed(e.Y, column)
			if !ok {
				return nil, false
			}
			return append(values, more...), true
		}
		if found, op, other := comparison(e); op == "=" {
			ref, list = found, []syntax.Expr{other}
		}
	}
	if ref == nil || ref.Column != column {
		return nil, false
	}
	for _, e := range list {
		v, ok := q.constant(e, ref.Type)
		if !ok {
			return nil, false
		}
		values = append(values, v)
	}
	return values, true
}

// constant returns the only value of type t that equals e, if e is the same for all rows.
func (q *query) constant(e syntax.Expr, t row.Type) (v row.Value, ok bool) {
	if contains[*rel.Ref](e) || q.callsVolatile(e) {
		return v, false
	}
	compiler, failed := q.plainCompiler(), false
	compiler.Scope.Failed = func(syntax.Pos, string) { failed = true }
	compiler.Scope.Memory = nil // what it compiles is not kept
	compute := func(e syntax.Expr) (row.Value, row.Type) {
		c, err := compiler.Expr(e)
		if failed = failed || err != nil; failed {
			return row.Value{}, row.Type{}
		}
		return c.Eval(expr.Metered(nil)), c.Type
	}
	v, from := compute(e)
	if q.hintBytes += len(v.Text); q.hintBytes > maxHintBytes {
		return row.Value{}, false
	}
	if _, quoted := e.(*syntax.Literal); v.Set && from.Kind == row.Varchar && t.Kind == row.Varchar {
		if quoted && (t.Rules.Keyed() || t.Postgres == "uuid" && q.scope.Dialect == syntax.Postgres) {
			v, err := pgtext.Parse(t, v.Text, nil)
			return v, err == nil
		}
		if t.Rules.Is(dbtype.Text) && from.Rules == nil { // it takes the column's collation
			from.Rules = t.Rules
		}
	}
	if !v.Set || from.Kind == t.Kind && q.sameValues(from, t) {
		return expr.Micros.Fit(t, v), !failed
	}
	if from.Element != nil {
		from = *from.Element
	}
	if from.Kind == row.Double || t.Kind == row.Varchar { // several values of t may equal e
		return v, false
	}
	cast := &syntax.Cast{X: e, Type: t}
	v, _ = compute(cast)
	exact, _ := compute(&syntax.Binary{Op: "=", X: cast, Y: e})
	return expr.Micros.Fit(t, v), exact.True()
}
