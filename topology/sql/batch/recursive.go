package batch

import (
	"maps"

	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// recursive emits each row as soon as it is found, so a LIMIT ends a recursion that has no end of its own.
func (q *query) recursive(n *rel.Node, op *rel.Recursive, at place) operator {
	var working []row.Row
	inner := place{outer: at.outer, working: map[int]*[]row.Row{}, repeated: true}
	maps.Copy(inner.working, at.working)
	inner.working[op.ID] = &working
	first, step, key := q.compile(n.Inputs[0], at), q.compile(n.Inputs[1], inner), q.wholeRowKey(n.Columns)
	return func(emit sink) error {
		account := q.account("WITH RECURSIVE")
		defer func() { account.release(); working = nil }()
		seen := newHashTable[struct{}](account)
		var next []row.Row
		add := func(r row.Row) error {
			if op.Distinct {
				if _, isNew, err := seen.insert(key.of(r)); err != nil || !isNew {
					return err
				}
			}
			kept, err := account.Keep(r)
			if err != nil {
				return err
			}
			next = append(next, kept)
			return q.send(emit, kept)
		}
		err := first(add)
		for err == nil && len(next) > 0 {
			for _, r := range working {
				account.shrink(Size(r))
			}
			working, next = next, nil
			err = step(add)
		}
		return err
	}
}
