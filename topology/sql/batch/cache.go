package batch

import (
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// dependencies says why the rows of a node can differ from one run to the next.
type dependencies struct {
	outer    bool
	working  []int // the IDs of enclosing Recursives
	volatile bool
}

func (q *query) dependenciesOf(n *rel.Node) dependencies {
	d, ok := q.dependencies[n]
	if ok {
		return d
	}
	include := func(child *rel.Node, sameOuter bool) {
		c := q.dependenciesOf(child)
		d.outer, d.volatile = d.outer || c.outer && sameOuter, d.volatile || c.volatile
		d.working = append(d.working, c.working...)
	}
	for _, e := range rel.Expressions(n) {
		d.outer, d.volatile = d.outer || contains[*rel.Outer](e), d.volatile || q.callsVolatile(e)
		syntax.Walk(e, func(e syntax.Expr) bool {
			if sub, ok := e.(*rel.Subplan); ok {
				include(sub.Root, false)
			}
			return true
		})
	}
	join, _ := n.Op.(*rel.Join)
	for i, input := range n.Inputs {
		include(input, i == 0 || join == nil || join.Lateral == nil)
	}
	switch op := n.Op.(type) {
	case *rel.WorkingTable:
		d.working = []int{op.ID}
	case *rel.Recursive:
		d.working = slices.DeleteFunc(d.working, func(id int) bool { return id == op.ID })
	}
	slices.Sort(d.working)
	d.working = slices.Compact(d.working)
	if q.dependencies == nil {
		q.dependencies = map[*rel.Node]dependencies{}
	}
	q.dependencies[n] = d
	return d
}

// varies reports whether n reads anything of its place.
func (q *query) varies(n *rel.Node) bool {
	d := q.dependenciesOf(n)
	return d.outer || len(d.working) > 0
}

// callsVolatile reports whether e can have two results for one row. The clock does not count, since a query reads it once.
func (q *query) callsVolatile(e syntax.Expr) (found bool) {
	syntax.Walk(e, func(e syntax.Expr) bool {
		if call, ok := e.(*syntax.Call); ok && !found {
			alone := *call
			alone.Args = slices.Repeat([]syntax.Expr{&syntax.Literal{}}, len(call.Args))
			found = q.scope.Volatile(&alone) && !q.scope.ReadsClock(&alone)
		}
		return !found
	})
	return found
}

// cached runs input once, and keeps its rows until the query ends.
func (q *query) cached(input operator) operator {
	load := sync.OnceValues(func() (rows []row.Row, err error) {
		account := q.account("a subquery")
		err = input(func(r row.Row) error {
			kept, err := account.Keep(r)
			rows = append(rows, kept)
			return err
		})
		return rows, err
	})
	return func(emit sink) error {
		rows, err := load()
		if err != nil {
			return err
		}
		return q.sendAll(emit, rows)
	}
}

// indexed returns a superset of the rows of n that satisfy a correlated condition. It reads n once, into a hash table by the
// columns that the condition equates with outer values.
func (q *query) indexed(n *rel.Node, condition syntax.Expr, at place) operator {
	var columns []int
	var probes []syntax.Expr
	var invariant []syntax.Expr
	for _, e := range rel.Conjuncts(condition) {
		switch ref, op, other := comparison(e); {
		case contains[*rel.Subplan](e) || q.callsVolatile(e):
		case !contains[*rel.Outer](e):
			invariant = append(invariant, e)
		case op == "=":
			if t, err := q.plainCompiler().Type(other); err == nil && q.sameValues(t, ref.Type) {
				columns, probes = append(columns, ref.Column), append(probes, other)
			}
		}
	}
	if invariant != nil {
		n = &rel.Node{Op: &rel.Filter{Condition: rel.And(invariant...)}, Inputs: []*rel.Node{n}, Columns: n.Columns, Pos: n.Pos}
	}
	input, key, x := q.compile(n, place{}), q.groupKey(n.Columns, columns), q.expressions(at)
	values, probe := x.all(probes), make(row.Row, len(n.Columns))
	load := sync.OnceValues(func() (*hashTable[[]row.Row], error) {
		index := newHashTable[[]row.Row](q.account("a subquery"))
		return index, input(func(r row.Row) error {
			rows, _, err := index.insert(key.of(r))
			if err != nil || anyNull(r, columns) {
				return err
			}
			kept, err := index.account.Keep(r)
			*rows = append(*rows, kept)
			return err
		})
	})
	return func(emit sink) error {
		index, err := load()
		if err != nil {
			return err
		}
		in := x.metered(nil)
		for i, column := range columns {
			probe[column] = values[i].Eval(in)
		}
		if rows := index.find(key.of(probe)); rows != nil {
			return q.sendAll(emit, *rows)
		}
		return nil
	}
}

// sameValues reports whether values of two types can be compared without a conversion.
func (q *query) sameValues(a, b row.Type) bool {
	if a.Kind == row.Timestamp && a.Postgres != b.Postgres && q.scope.Zone != nil && q.scope.Zone != time.UTC {
		return false
	}
	return a.Equal(b) && expr.SameKeys(a, b) && !expr.PaddedWithoutRules(a) && !expr.PaddedWithoutRules(b) || isInteger(a) && isInteger(b)
}

func isInteger(t row.Type) bool { return t.Kind == row.Int || t.Kind == row.BigInt }
