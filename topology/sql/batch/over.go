package batch

import (
	"cmp"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Over computes the window functions of a rel.Over node. It is safe for concurrent use.
type Over struct {
	order  *keyEncoder
	calls  []windowCall
	builds bool
	scope  expr.Scope
}

// windowCall is an aggregate or a function of windowFunctions.
type windowCall struct {
	pos       syntax.Pos
	frame     frame
	function  windowFunction
	args      []expr.Compiled
	aggregate expr.Aggregate
}

// NewOver compiles a rel.Over node without parameters or subqueries. scope has the plan's dialect. Its errors are those of expr.Bind.
func NewOver(n *rel.Node, scope expr.Scope) (*Over, error) {
	scope.Resolve, scope.Builds = nil, nil
	q := &query{scope: scope}
	x := &expressions{q: q, Compiler: rel.Compiler{Scope: scope}}
	x.Scope.Builds = func() { x.builds = true }
	o := x.over(n, n.Op.(*rel.Over))
	for i := 0; i < len(o.calls) && q.err == nil; i++ {
		_, err := o.calls[i].frame.cursor(&partition{})
		q.fail(err)
	}
	return o, q.err
}

// maxComputeBytes bounds the memory of Over.Compute, whose results can be quadratic in its input.
const maxComputeBytes = 256 << 20

// Compute returns the results of the calls for each row of one partition. rows must be in the node's order. A result that cannot be
// computed is NULL, and is reported to the scope's Failed. Error: *MemoryError, above 256 MiB.
func (o *Over) Compute(rows []row.Row) ([]row.Row, error) {
	q := &query{env: Env{Scope: o.scope}, memory: memory{limit: maxComputeBytes}}
	q.task = o.scope.Interrupted
	return o.compute(q, q.account("OVER"), rows)
}

func (x *expressions) over(n *rel.Node, op *rel.Over) *Over {
	o := &Over{order: &keyEncoder{q: x.q, columns: n.Columns, keys: op.OrderBy}, scope: x.q.scope}
	for _, call := range op.Calls {
		c := windowCall{pos: call.Pos, frame: x.frame(call, o.order), function: windowFunctions[strings.ToUpper(call.Name.Text)]}
		var err error
		if c.function == nil {
			c.aggregate, err = x.Aggregate(call)
		} else {
			compiler := x.Compiler
			compiler.Scope.Dialect = cmp.Or(call.Dialect, x.Scope.Dialect)
			c.args, err = compiler.Exprs(call.Args)
		}
		x.q.fail(err)
		o.calls = append(o.calls, c)
	}
	o.builds = x.builds
	return o
}

func (q *query) over(n *rel.Node, op *rel.Over, at place) operator {
	o, account, out := q.expressions(at).over(n, op), q.account("OVER"), make(row.Row, len(n.Columns))
	return q.partitioned("OVER", n.Inputs[0], at, op.PartitionBy, op.OrderBy, func(rows []row.Row, emit sink) error {
		defer account.release()
		results, err := o.compute(q, account, rows)
		for i := 0; i < len(results) && err == nil; i++ {
			err = q.send(emit, append(append(out[:0], rows[i]...), results[i]...))
		}
		return err
	})
}

// partition is the ordered input of window functions. Rows that are equal in that order are peers.
type partition struct {
	meter
	q      *query
	rows   []row.Row
	group  []int // for each row, the index of its group of peers
	starts []int // the first row of each group, and then len(rows)
}

func (o *Over) compute(q *query, account *Account, rows []row.Row) ([]row.Row, error) {
	if err := account.Grow(int64(len(rows)) * int64(rowBytes+valueBytes*len(o.calls))); err != nil {
		return nil, err
	}
	p := &partition{meter: meter{builds: o.builds}, q: q, rows: rows, group: make([]int, len(rows))}
	results, values := make([]row.Row, len(rows)), make(row.Row, len(rows)*len(o.calls))
	for i := range rows {
		if i == 0 || !o.order.equal(rows[i-1], rows[i]) {
			p.starts = append(p.starts, i)
		}
		p.group[i] = len(p.starts) - 1
		results[i], values = values[:len(o.calls):len(o.calls)], values[len(o.calls):]
	}
	p.starts = append(p.starts, len(rows))
	for column := range o.calls {
		if err := p.computeCall(&o.calls[column], account, results, column); err != nil {
			return nil, err
		}
	}
	return results, nil
}

func (p *partition) computeCall(c *windowCall, account *Account, results []row.Row, column int) error {
	frameOf, err := c.frame.cursor(p)
	if err != nil {
		return err
	}
	var moving *movingAggregate
	if c.function == nil {
		moving = newMovingAggregate(p, c)
		defer moving.release()
	}
	var previous row.Value
	for i := range p.rows {
		var v row.Value
		if from, to := frameOf(i); moving != nil {
			v, err = moving.over(from, to)
		} else {
			v = c.function(position{p, c, i, from, to})
		}
		if err == nil && v != previous {
			previous, err = v, account.Grow(int64(len(v.Text)))
		}
		if err != nil {
			return err
		}
		if err := p.q.check(); err != nil {
			return err
		}
		results[i][column] = previous
	}
	return nil
}
