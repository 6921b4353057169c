package mutation

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// upsert finds the changes of INSERT with ON CONFLICT. As in PostgreSQL, the rows take effect in their order, a row must satisfy the
// constraints even if it is not inserted, and DO UPDATE must not meet a row that the statement has written.
func (v *evaluation) upsert(ctx context.Context) error {
	proposed, err := v.proposed(ctx)
	if err != nil {
		return err
	}
	keys := make([]row.Row, len(proposed))
	for i, c := range proposed {
		keys[i] = c.newKey
	}
	if err := v.lookUp(ctx, keys, v.plans.Conflicts == nil); err != nil {
		return err
	}
	updates, err := v.updates(ctx, proposed)
	if err != nil {
		return err
	}
	written := map[string]bool{}
	for i, c := range proposed {
		id, old := c.newID, v.current[c.newID]
		switch {
		case written[id] && v.plans.Conflicts != nil:
			return syntax.Codef(cardinalityViolation, v.target.at, "ON CONFLICT DO UPDATE cannot change a row twice; give each key once")
		case written[id], old != nil && updates[i] == nil:
			continue
		case old != nil:
			c = change{old: old, oldID: id}
			if err := v.assign(&c, updates[i][1:], v.plans.Conflicts.Root.Columns[1:]); err != nil {
				return err
			}
		}
		written[id], v.changes = true, append(v.changes, c)
	}
	return nil
}

// proposed returns an insertion for each row of VALUES or of the query.
func (v *evaluation) proposed(ctx context.Context) (all []change, _ error) {
	add := func(r *Inserted) error {
		all = append(all, change{})
		return v.setNew(&all[len(all)-1], r)
	}
	for i := range v.Values {
		if err := add(&v.Values[i]); err != nil {
			return nil, err
		}
	}
	if v.plans.Rows == nil {
		return all, nil
	}
	t, omitted := v.target, v.target.Omitted(v.plans.Inserted)
	err := v.run(ctx, v.plans.Rows, nil, func(values row.Row) (err error) {
		r := &Inserted{Row: make(row.Row, len(t.Columns))}
		for n, at := range v.plans.Inserted {
			if r.Row[at], err = t.Convert(at, v.plans.Rows.Root.Columns[n].Type, values[n]); err != nil {
				return err
			}
		}
		if err := t.Complete(r.Row, omitted); err != nil {
			return err
		}
		if r.Record, err = t.Encode(r.Row); err != nil {
			return err
		}
		return add(r)
	})
	return all, err
}

// updates returns the results of DO UPDATE, by the index of the proposed row.
func (v *evaluation) updates(ctx context.Context, proposed []change) (map[int]row.Row, error) {
	if v.plans.Conflicts == nil {
		return nil, nil
	}
	var pairs []row.Row
	for i, c := range proposed {
		if old := v.current[c.newID]; old != nil {
			pairs = append(pairs, slices.Concat(old.row, c.new.Row, row.Row{row.FromInt(int64(i))}))
		}
	}
	updates := map[int]row.Row{}
	return updates, v.run(ctx, v.plans.Conflicts, pairs, func(r row.Row) error {
		updates[int(r[0].Int())] = r
		return nil
	})
}
