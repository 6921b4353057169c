package sql

import (
	"errors"
	"fmt"
	"reflect"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
)

// maxPasses bounds how often refused edits are tried again within one batch.
const maxPasses = 8

// chain is edits of one row, or a truncation and all of its table behind it, of which a constraint has refused the first.
type chain struct {
	edits []*edit
	err   error
}

// patient applies edits one at a time, and tries those that a constraint refuses again after the others. A source's order does not
// always do: it may have deferred its constraints, or checked them at the end of a statement.
type patient struct {
	*sink
	chains     []*chain
	byRow      map[rowName]*chain
	truncation map[*target]*chain
}

type rowName struct {
	table *target
	key   string
}

// applyPatiently returns a connect.Early if some edits are still refused, so that the transaction is rolled back.
func (s *sink) applyPatiently(edits []*edit) error {
	p := patient{sink: s, byRow: map[rowName]*chain{}, truncation: map[*target]*chain{}}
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
			early = append(early, connect.Refusal{Index: c.edits[0].index, Err: c.err})
		}
	}
	if early == nil {
		return nil
	}
	return early
}

func (p *patient) offer(e *edit) error {
	if c := p.truncation[e.target]; c != nil && len(c.edits) > 0 {
		if _, err := p.retry(); err != nil || len(c.edits) > 0 {
			c.edits = append(c.edits, e)
			return err
		}
	}
	name := rowName{e.target, e.rowID()}
	switch earlier := p.byRow[name]; {
	case e.verb == truncate:
		for _, c := range p.chains {
			c.edits = slices.DeleteFunc(c.edits, func(o *edit) bool { return o.target == e.target })
		}
	case earlier == nil || len(earlier.edits) == 0:
	case e.verb == removeOne && !reflect.DeepEqual(e.cells, earlier.edits[0].cells): // the row that had the key before makes room
	case e.verb == removeOne:
		earlier.edits = nil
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
	if p.chains = append(p.chains, c); e.verb == truncate {
		p.truncation[e.target] = c
	} else if e.keys > 0 {
		p.byRow[name] = c
	}
	return nil
}

// retry goes through the chains, each time in the other direction: rows often wait for the next one, or for the one before.
func (p *patient) retry() (progress bool, err error) {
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

// try takes the edits that succeed off a chain. Its error is any but that of a constraint.
func (p *patient) try(c *chain) error {
	for ; len(c.edits) > 0; c.edits = c.edits[1:] {
		if _, err := p.db.conn.Exec(p.db.life, "SAVEPOINT edit"); err != nil {
			return err
		}
		if c.err = p.apply(c.edits[:1]); c.err != nil {
			if !errors.Is(c.err, ErrConstraint) {
				return c.err
			}
			if _, err := p.db.conn.Exec(p.db.life, "ROLLBACK TO SAVEPOINT edit"); err != nil {
				return fmt.Errorf("undo a refused row: %w", err)
			}
		}
		if _, err := p.db.conn.Exec(p.db.life, "RELEASE SAVEPOINT edit"); err != nil || c.err != nil {
			return err
		}
	}
	return nil
}
