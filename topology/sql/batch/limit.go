package batch

import (
	"errors"

	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (q *query) limit(n *rel.Node, op *rel.Limit, at place) operator {
	var needed int64
	input, x := q.prefix(n.Inputs[0], at, &needed), q.expressions(at)
	count, offset := x.one(op.Count), x.one(op.Offset)
	number := func(c expr.Compiled, otherwise int64) int64 {
		if c.Eval != nil {
			if v := c.Eval(x.metered(nil)); v.Set {
				return v.Int()
			}
		}
		return otherwise
	}
	enough := errors.New("the limit is reached") // each Limit has its own, since one may stop another
	return func(emit sink) error {
		left, skipped := number(count, unlimited), number(offset, 0)
		switch {
		case skipped < 0:
			return syntax.Codef("2201X", op.Offset.Position(), "OFFSET must not be negative")
		case left < 0:
			return syntax.Codef("2201W", op.Count.Position(), "LIMIT must not be negative")
		case left == 0:
			return nil
		}
		needed = saturatingAdd(skipped, left)
		return ignore(enough, input(func(r row.Row) error {
			if skipped > 0 {
				skipped--
				return nil
			}
			left--
			if err := emit(r); err != nil || left > 0 {
				return err
			}
			return enough
		}))
	}
}

// prefix compiles a node of which only the first rows are needed.
func (q *query) prefix(n *rel.Node, at place, needed *int64) operator {
	if at.repeated && !q.varies(n) {
		return q.compile(n, at)
	}
	switch op := n.Op.(type) {
	case *rel.Sort:
		return q.sort(n, op, at, needed)
	case *rel.Project:
		return q.project(op.Exprs, q.prefix(n.Inputs[0], at, needed), at)
	}
	return q.compile(n, at)
}

// ignore returns nil for the error with which an operator has stopped its own input.
func ignore(stop, err error) error {
	if errors.Is(err, stop) {
		return nil
	}
	return err
}
