package sql

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
)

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

func (p *deferredEdits) offer(e *edit) error {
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
	case earlier == nil || len(earlier.edits) == 0:
	case e.target.mixedKeys:
		earlier.edits = append(earlier.edits, e)
		return nil
	case e.verb == removeOne && !slices.ContainsFunc(earlier.edits, same): // the row that had the key before is deleted first
	case e.verb == removeOne:
		i := slices.IndexFunc(earlier.edits, same)
		earlier.edits = slices.Delete(earlier.edits, i, i+1)
		return nil
	case e.verb == remove || e.verb != insert && e.verb != update && len(e.columns) >= len(earlier.edits[0].columns):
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
	} else if e.keys > 0 || e.target.mixedKeys {
		p.byRow[name] = c
	}
	return nil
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
