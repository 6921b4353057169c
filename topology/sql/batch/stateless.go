package batch

import (
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (q *query) scan(r Request) operator {
	return func(emit sink) error {
		if r.Keys != nil && len(r.Keys) == 0 {
			return nil
		}
		r.Memory = q.account("reading " + r.Source.Name)
		defer r.Memory.release()
		width := r.width()
		return q.readTimes(r, func(in row.Row) (err error) {
			defer checkpoint.Recover(&err) // the Scanner gets an ordinary error
			return q.send(emit, in[:width])
		})
	}
}

func (q *query) values(op *rel.Values, at place) operator {
	x, computed := q.expressions(at), make([][]expr.Compiled, len(op.Exprs))
	for i, list := range op.Exprs {
		computed[i] = x.all(list)
	}
	return func(emit sink) error {
		if err := q.sendAll(emit, op.Rows); err != nil {
			return err
		}
		for _, list := range computed {
			out := make(row.Row, len(list))
			evaluate(out, list, x.metered(nil))
			if err := q.send(emit, out); err != nil {
				return err
			}
		}
		return nil
	}
}

func (q *query) project(list []syntax.Expr, input operator, at place) operator {
	x, out := q.expressions(at), make(row.Row, len(list))
	compiled := x.all(list)
	return func(emit sink) error {
		account := q.account("SELECT")
		defer func() { account.release(); clear(out); clear(x.buffer) }()
		return input(func(r row.Row) error {
			evaluate(out, compiled, x.metered(r))
			if x.builds { // each of many nested queries may hold a large row
				if err := account.Grow(Size(out) - account.held); err != nil {
					return err
				}
			}
			return emit(out)
		})
	}
}

func (q *query) filter(n *rel.Node, op *rel.Filter, at place) operator {
	var input operator
	switch scan, ok := n.Inputs[0].Op.(*rel.Scan); {
	case at.repeated && !q.varies(n.Inputs[0]):
		input = q.indexed(n.Inputs[0], op.Condition, at)
	case ok:
		input = q.scan(q.narrowed(scan, op.Condition))
	default:
		input = q.compile(n.Inputs[0], at)
	}
	x := q.expressions(at)
	condition := x.one(op.Condition)
	return func(emit sink) error {
		if condition.Constant && !condition.Eval(nil).True() {
			return nil
		}
		return input(func(r row.Row) error {
			if !condition.Eval(x.metered(r)).True() {
				return nil
			}
			return emit(r)
		})
	}
}

func (q *query) union(n *rel.Node, at place) operator {
	inputs := make([]operator, len(n.Inputs))
	for i, input := range n.Inputs {
		inputs[i] = q.compile(input, at)
	}
	return func(emit sink) error {
		for _, input := range inputs {
			if err := input(emit); err != nil {
				return err
			}
		}
		return nil
	}
}

func (q *query) unnest(n *rel.Node, op *rel.Unnest, at place) operator {
	input, x, sets := q.compile(n.Inputs[0], at), q.expressions(at), make([]expr.Set, len(op.Calls))
	for i, call := range op.Calls {
		var err error
		sets[i], err = x.Set(call)
		q.fail(err)
	}
	out, cursors := make(row.Row, len(n.Columns)), make([]func(row.Row) bool, len(sets))
	advance := func(results row.Row) (more bool) {
		clear(results)
		for i, next := range cursors {
			if next != nil && next(results) {
				more = true
			} else {
				cursors[i] = nil
			}
			results = results[len(sets[i].Columns):]
		}
		return more
	}
	return func(emit sink) error {
		account := q.account("a set-returning function")
		defer account.release()
		return input(func(r row.Row) error {
			results, in, count := out[copy(out, r):], x.metered(r), int64(0)
			for i := range sets {
				cursors[i] = sets[i].Open(in)
			}
			if err := account.Grow(expr.BuiltBytes(in) - account.held); err != nil { // the cursors hold their arguments
				return err
			}
			for advance(results) {
				if count++; op.Ordinality {
					out[len(out)-1] = row.FromInt(count)
				}
				if err := q.send(emit, out); err != nil {
					return err
				}
			}
			if count == 0 && op.Outer {
				return emit(out)
			}
			return nil
		})
	}
}
