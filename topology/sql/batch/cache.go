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

// Some parts of a plan run many times: a correlated subquery and the right side of LATERAL once for each outer row, and
// the step of WITH RECURSIVE once for each round. compile marks them with place.repeated. Within such a part, a node
// varies if it reads an outer value or a working table. One that does not vary runs only once:
//   - cached keeps its rows, and replays them in each run.
//   - indexed is for such a node below a Filter that varies. It keeps the rows in a hash table, by the columns that the
//     Filter equates with outer values, and passes on only one bucket in each run.
//
// Example: a subquery runs for each customer c, and reads
//
//	FROM orders o WHERE o.customer = c.id AND o.amount > 100 AND o.day > c.since
//
// The scan does not vary, and the Filter does. orders is read once, with amount > 100 applied, into a table by customer.
// Each run looks up c.id. The Filter then tests its whole condition on that bucket, which also covers day > c.since.
//
// Special cases:
//   - Nothing is read until the first run, and the rows count against the query's memory until it ends.
//   - A volatile function does not make a node vary, so random() in a cached node has the same values in each run.
//     dependencies.volatile only keeps a correlated subquery from remembering its results; see subquery.go.
//   - A part of the condition with a volatile function or a subquery is left to the Filter. Testing it both here and
//     there could give two results, or do the work twice.
//   - An equation is used only if both sides have the same keys for equal values; see sameValues. Without any such
//     equation all rows are in one bucket.
//   - A row with a NULL in an indexed column is not kept, since it equals nothing.

// dependencies says why the rows of a node can differ from one run to the next.
type dependencies struct {
	outer    bool  // it reads a value of the enclosing query
	working  []int // the IDs of the enclosing Recursives whose working tables it reads
	volatile bool  // see callsVolatile
}

// dependenciesOf covers a node, its inputs and its subqueries. It remembers the result, since each node above asks again.
func (q *query) dependenciesOf(n *rel.Node) dependencies {
	d, ok := q.dependencies[n]
	if ok {
		return d
	}
	// The Outer expressions of a subquery or a LATERAL input refer to its arguments, and not to the query around n. Those
	// arguments are among the expressions of n.
	include := func(child *rel.Node, sameOuter bool) {
		c := q.dependenciesOf(child)
		d.outer = d.outer || (c.outer && sameOuter)
		d.volatile = d.volatile || c.volatile
		d.working = append(d.working, c.working...)
	}
	for _, e := range rel.Expressions(n) {
		d.outer = d.outer || contains[*rel.Outer](e)
		d.volatile = d.volatile || q.callsVolatile(e)
		syntax.Walk(e, func(e syntax.Expr) bool {
			if sub, ok := e.(*rel.Subplan); ok {
				include(sub.Root, false)
			}
			return true
		})
	}
	join, _ := n.Op.(*rel.Join)
	for i, input := range n.Inputs {
		isLateral := i > 0 && join != nil && join.Lateral != nil
		include(input, !isLateral)
	}
	switch op := n.Op.(type) {
	case *rel.WorkingTable:
		d.working = []int{op.ID}
	case *rel.Recursive: // its own working table starts anew in each run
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
			// Volatile and ReadsClock search the arguments too, where a now() would excuse a volatile call around it.
			bare := *call
			bare.Args = slices.Repeat([]syntax.Expr{&syntax.Literal{}}, len(call.Args))
			found = q.scope.Volatile(&bare) && !q.scope.ReadsClock(&bare)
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
	var probes []syntax.Expr    // for each of the columns, the outer value that it must equal
	var invariant []syntax.Expr // the conditions that are the same in each run
	for _, e := range rel.Conjuncts(condition) {
		switch ref, op, other := comparison(e); {
		case contains[*rel.Subplan](e) || q.callsVolatile(e): // left to the Filter
		case !contains[*rel.Outer](e):
			invariant = append(invariant, e)
		case op == "=":
			if t, err := q.plainCompiler().Type(other); err == nil && q.sameValues(t, ref.Type) {
				columns = append(columns, ref.Column)
				probes = append(probes, other)
			}
		}
	}
	if invariant != nil {
		n = &rel.Node{Op: &rel.Filter{Condition: rel.And(invariant...)}, Inputs: []*rel.Node{n}, Columns: n.Columns, Pos: n.Pos}
	}
	input := q.compile(n, place{})
	key := q.groupKey(n.Columns, columns)
	x := q.expressions(at)
	values := x.all(probes)
	probe := make(row.Row, len(n.Columns)) // shaped like a row of n, so that key encodes both alike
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
	// A timestamp without a zone equals another instant in each zone.
	mixesTimestamps := a.Kind == row.Timestamp && a.Postgres != b.Postgres
	hasZone := q.scope.Zone != nil && q.scope.Zone != time.UTC
	if mixesTimestamps && hasZone {
		return false
	}
	if isInteger(a) && isInteger(b) {
		return true
	}
	keysKeepPadding := expr.PaddedWithoutRules(a) || expr.PaddedWithoutRules(b) // which comparisons ignore
	return a.Equal(b) && expr.SameKeys(a, b) && !keysKeepPadding
}

func isInteger(t row.Type) bool { return t.Kind == row.Int || t.Kind == row.BigInt }
