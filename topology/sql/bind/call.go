package bind

import (
	"maps"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// callKind says which operator computes a call.
type callKind uint8

const (
	aggregateCall callKind = iota
	windowCall
	setCall
)

// pendingCall is a call in the expressions of a SELECT that needs an operator of its own.
type pendingCall struct {
	*syntax.Call
	kind    callKind
	owner   *selection
	columns []*column
	level   int  // of a set-returning call: how deep others are nested in its arguments
	planned bool // its operator is built
}

func (b *binder) call(e *syntax.Call, s *scope) syntax.Expr {
	functions, name := b.exprScope(), strings.ToUpper(e.Name.Text)
	switch {
	case e.Over != nil:
		return b.windowFunction(e, s)
	case functions.IsAggregate(name), name == "GROUPING" && !b.userDefined(e.Name):
		return b.aggregate(e, s)
	case functions.IsSetReturning(name):
		return b.setReturning(e, s)
	case windowFunctions[name] != nil && !b.userDefined(e.Name):
		return b.refuse(wrongObjectType, e.Pos, "%s is a window function; write OVER (ORDER BY …) after it", name)
	case len(e.Args) == 0 && functions.Volatile(e) && !functions.ReadsClock(e):
		b.volatile++
	}
	return b.resolveOperands(b.withWords(e), s)
}

// userDefined reports whether the program has a function of this name, which then hides a newer built-in one.
func (b *binder) userDefined(n syntax.Name) bool {
	return slices.ContainsFunc(b.env.Scope.Functions, func(f expr.Function) bool { return n.Matches(f.Name()) })
}

// withWords makes texts of the bare words that a function takes as such, like the unit of DATEADD.
func (b *binder) withWords(e *syntax.Call) *syntax.Call {
	c := *e
	c.Args = slices.Clone(e.Args)
	for i, arg := range e.Args {
		if word, ok := arg.(*syntax.ColumnRef); ok && word.Of.Text == "" && b.exprScope().TakesWord(e.Name.Text, i) {
			c.Args[i] = text(word.Pos, word.Name.Text)
		}
	}
	return &c
}

// resolveCall resolves the operands of a call as a clause of their own.
func (b *binder) resolveCall(e *syntax.Call, s *scope, inner clause) *syntax.Call {
	defer func(outer clause) { s.clause = outer }(s.clause)
	s.clause = inner
	e = b.resolveOperands(e, s).(*syntax.Call)
	e.Name.Text, e.Name.Quoted = strings.ToUpper(e.Name.Text), false
	if e.OrderBy = b.withNulls(e.OrderBy, s.from); e.Over != nil {
		e.Over = new(*e.Over)
		e.Over.OrderBy = b.withNulls(e.Over.OrderBy, s.from)
	}
	return e
}

// pend hands a call to a SELECT, unless that has an equal one, and returns the call's value.
func (b *binder) pend(e *syntax.Call, kind callKind, s *scope, results ...row.Column) syntax.Expr {
	q, name := s.selection, strings.ToLower(e.Name.Text)
	p := q.callsByID[b.id(e)]
	if p == nil {
		p = &pendingCall{Call: e, kind: kind, owner: q, columns: b.newColumns(results)}
		for _, c := range p.columns {
			c.call = p
		}
		for _, inner := range q.callsIn(setCall, e) {
			p.level = max(p.level, inner.level+1)
		}
		q.calls, q.callsByID[b.id(e)] = append(q.calls, p), p
	}
	if len(p.columns) == 1 {
		p.columns[0].name = name
		return p.columns[0].at(e.Pos)
	}
	value := structOf(e.Pos, variables(p.columns, e.Pos))
	b.names[value] = name
	return value
}

// callsIn lists the calls of one kind whose results the expressions need, also through other calls.
func (q *selection) callsIn(kind callKind, list ...syntax.Expr) (found []*pendingCall) {
	seen := map[*pendingCall]bool{}
	for pending := variablesIn(list...); len(pending) > 0; pending = pending[1:] {
		if p := pending[0].call; p != nil && p.owner == q && !seen[p] {
			seen[p], pending = true, append(pending, variablesIn(p.Call)...)
			if p.kind == kind {
				found = append(found, p)
			}
		}
	}
	return found
}

// unplanned lists the calls of one kind that have no operator yet.
func (q *selection) unplanned(kind callKind) []*pendingCall {
	return slices.DeleteFunc(slices.Clone(q.calls), func(p *pendingCall) bool { return p.kind != kind || p.planned })
}

// calls converts pending calls for the node, and returns their columns.
func (n builder) calls(pending []*pendingCall) (calls []*syntax.Call, columns []*column) {
	for _, p := range pending {
		p.planned = true
		calls, columns = append(calls, n.call(p.Call)), append(columns, p.columns...)
	}
	return calls, columns
}

func (b *binder) aggregate(e *syntax.Call, s *scope) syntax.Expr {
	e = b.resolveCall(e, s, clause{name: "the arguments of an aggregate"})
	s = aggregatedBy(e, s)
	if !s.clause.aggregates {
		return b.refuse(groupingError, e.Pos,
			"%s is an aggregate, which cannot stand in %s; use HAVING or a subquery", e.Name.Text, s.clause.name)
	}
	if e.Name.Text == "GROUPING" {
		return b.pend(e, aggregateCall, s, row.Column{Type: typeInt})
	}
	t := b.aggregateType(e)
	if origin := s.from.origin; origin != nil && (e.Name.Text == "LATEST_BY_OFFSET" || e.Name.Text == "EARLIEST_BY_OFFSET") {
		e.Args = append(e.Args, rel.Origin(origin[0], origin[1], origin[2]))
	}
	return b.pend(e, aggregateCall, s, row.Column{Type: t})
}

// aggregatedBy returns the scope that an aggregate belongs to: the innermost one whose columns it reads.
func aggregatedBy(e *syntax.Call, s *scope) *scope {
	read := map[*scope]bool{}
	for _, v := range variablesIn(e) {
		read[v.scope] = true
	}
	for owner := s; owner != nil; owner = owner.parent {
		if read[owner] {
			return owner
		}
	}
	return s
}

func (b *binder) aggregateType(e *syntax.Call) row.Type {
	a, err := rel.Compiler{Scope: b.exprScope()}.Aggregate(e)
	if err != nil {
		b.fail(err)
	}
	return a.Type
}

func (b *binder) setReturning(e *syntax.Call, s *scope) syntax.Expr {
	if !s.clause.sets {
		return b.refuse(featureNotSupported, e.Pos,
			"%s returns several rows, and cannot stand in %s; move it to FROM", e.Name.Text, s.clause.name)
	}
	e = b.resolveCall(e, s, s.clause)
	return b.pend(e, setCall, s, b.setColumns(e)...)
}

func (b *binder) setColumns(e *syntax.Call) []row.Column {
	set, err := expr.BindSet(e, b.exprScope())
	if err != nil {
		b.fail(err)
		return []row.Column{{}}
	}
	return set.Columns
}

// unnest adds the operators for set-returning calls. Those that are nested equally deep advance together.
func (b *binder) unnest(t *table, pending []*pendingCall) *table {
	levels := map[int][]*pendingCall{}
	for _, p := range pending {
		levels[p.level] = append(levels[p.level], p)
	}
	for _, level := range slices.Sorted(maps.Keys(levels)) {
		n := b.build(levels[level][0].Pos, t)
		calls, columns := n.calls(levels[level])
		t = n.finish(&rel.Unnest{Calls: calls}, t.columns, columns)
	}
	return t
}
