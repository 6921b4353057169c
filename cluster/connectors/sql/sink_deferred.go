package sql

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
)

// When a constraint has rejected a batch of changes, the batch is applied again, one edit at a time and each in a
// savepoint. A rejected edit is rolled back and starts a chain, behind which later edits of its row wait. The chains
// are retried after the other edits. For example, a source with deferred constraints has committed these changes:
//
//	1. insert item 1 of order 7   rejected by the foreign key; starts a chain
//	2. insert order 7             applied
//
// The first retry then applies the item. If a retry makes no progress, or after maxPasses, the remaining chains are
// returned as a connect.Early. Nothing is committed then, and the runner offers those changes again together with later
// ones.
//
// A waiting edit may never succeed, although the source's final state would. So later edits replace waiting ones where
// the result is the same:
//
//   - A delete, or a write with at least as many columns that also creates the row, replaces the chain of its row.
//   - A removeOne cancels a waiting edit with the same values.
//   - A truncation drops all waiting edits of its table. If it is rejected itself, all later edits of the table wait
//     behind it. One that stays rejected fails the batch as connect.Unfit.

// maxPasses bounds how often rejected edits are retried within one batch.
const maxPasses = 8

// chain is a sequence of edits whose first was rejected by a constraint: the edits of one row, or a truncation and all later
// edits of its table.
type chain struct {
	edits []*edit
	err   error
}

// deferredEdits applies edits one at a time, and retries those that a constraint rejects after the others. The source's order does not
// always work: the source may have deferred its constraints, or checked them at the end of a statement.
type deferredEdits struct {
	*sink
	chains     []*chain
	byRow      map[rowName]*chain
	truncation map[*target]*chain
}

type rowName struct {
	table *target
	key   string
}

// applyDeferring returns a connect.Early if some edits are still rejected, so that the transaction is rolled back.
func (s *sink) applyDeferring(edits []*edit) error {
	p := deferredEdits{sink: s, byRow: map[rowName]*chain{}, truncation: map[*target]*chain{}}
	for _, e := range edits {
		if err := p.offer(e); err != nil {
			return err
		}
	}
	for range maxPasses {
		if progress, err := p.retry(); err != nil {
			return err
		} else if !progress {
			break
		}
	}
	var early connect.Early
	for _, c := range p.chains {
		switch {
		case len(c.edits) == 0:
		case c.edits[0].verb == truncate: // no later row of its table may be written before it
			return connect.Unfit(c.err)
		default:
			early = append(early, connect.Refusal{Index: c.edits[0].index, Err: s.withRemedy(c.edits[0], c.err)})
		}
	}
	if early == nil {
		return nil
	}
	return early
}

// offer applies the next edit, or makes it wait in a chain.
func (p *deferredEdits) offer(e *edit) error {
	// The edits since a rejected truncation may have removed its obstacle, so it is retried before this edit has to
	// wait for it.
	if c := p.truncation[e.target]; c != nil && len(c.edits) > 0 {
		if _, err := p.retry(); err != nil || len(c.edits) > 0 {
			c.edits = append(c.edits, e)
			return err
		}
	}
	name := rowName{e.target, e.rowID()}
	if e.target.mixedKeys { // different columns may name the same row, so the whole table stays in order
		name.key = ""
	}
	same := func(o *edit) bool { return reflect.DeepEqual(e.cells, o.cells) }
	switch earlier := p.byRow[name]; {
	case e.verb == truncate:
		for _, c := range p.chains {
			c.edits = slices.DeleteFunc(c.edits, func(o *edit) bool { return o.target == e.target })
		}
	case earlier == nil || len(earlier.edits) == 0: // no edit of its row waits
	case e.target.mixedKeys:
		earlier.edits = append(earlier.edits, e)
		return nil
	case e.verb == removeOne && !slices.ContainsFunc(earlier.edits, same): // the row that had the key before is deleted first
	case e.verb == removeOne:
		i := slices.IndexFunc(earlier.edits, same)
		earlier.edits = slices.Delete(earlier.edits, i, i+1)
		return nil
	case e.supersedes(earlier.edits[0]):
		earlier.edits = nil
	default:
		earlier.edits = append(earlier.edits, e)
		return nil
	}
	c := &chain{edits: []*edit{e}}
	if err := p.try(c); err != nil || len(c.edits) == 0 {
		return err
	}
	p.chains = append(p.chains, c)
	if e.verb == truncate {
		p.truncation[e.target] = c
	} else if e.keys > 0 || e.target.mixedKeys { // without a key, no later edit is known to be of the same row
		p.byRow[name] = c
	}
	return nil
}

// supersedes reports whether an edit leaves its row the same with or without the waiting edits that begin with first.
func (e *edit) supersedes(first *edit) bool {
	createsOrUpdates := e.verb != insert && e.verb != update
	return e.verb == remove || createsOrUpdates && len(e.columns) >= len(first.columns)
}

// retry passes over the chains in alternating directions, since rows often depend on the next row or on the previous one.
func (p *deferredEdits) retry() (progress bool, err error) {
	slices.Reverse(p.chains)
	for _, c := range p.chains {
		left := len(c.edits)
		if err := p.try(c); err != nil {
			return false, err
		}
		progress = progress || len(c.edits) < left
	}
	p.chains = slices.DeleteFunc(p.chains, func(c *chain) bool { return len(c.edits) == 0 })
	return progress, nil
}

// try removes the edits that succeed from a chain. It returns any error other than a constraint violation.
func (p *deferredEdits) try(c *chain) error {
	for ; len(c.edits) > 0; c.edits = c.edits[1:] {
		if _, err := p.db.conn.Exec(p.db.ctx, "SAVEPOINT edit"); err != nil {
			return err
		}
		if c.err = p.apply(c.edits[:1]); c.err != nil {
			if !errors.Is(c.err, ErrConstraint) {
				return c.err
			}
			if _, err := p.db.conn.Exec(p.db.ctx, "ROLLBACK TO SAVEPOINT edit"); err != nil {
				return fmt.Errorf("undo a rejected row: %w", err)
			}
		}
		if _, err := p.db.conn.Exec(p.db.ctx, "RELEASE SAVEPOINT edit"); err != nil || c.err != nil {
			return err
		}
	}
	return nil
}
