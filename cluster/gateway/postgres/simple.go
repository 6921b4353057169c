package postgres

import (
	"context"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// simpleQuery runs the statements of a Query message, up to the first error.
func (c *conn) simpleQuery(text string) error {
	c.closeStatement("")
	c.closePortal("")
	all, err := c.split(text)
	if err != nil {
		return err
	}
	if len(all) == 0 {
		c.send(&pgproto3.EmptyQueryResponse{})
	}
	for _, parsed := range all {
		if err := c.simpleStatement(text, parsed); err != nil {
			return err
		}
		if len(c.out) >= writeBufferBytes {
			c.flush()
		}
		if c.ctx.Err() != nil {
			return context.Cause(c.ctx)
		}
	}
	return nil
}

func (c *conn) simpleStatement(text string, parsed syntax.Statement) error {
	s, err := c.prepare(text, parsed, nil)
	if err != nil {
		return err
	}
	if len(s.parameters) > 0 {
		return errorf(undefinedParameter, "there is no value for $%d: the simple protocol has no parameters", len(s.parameters))
	}
	prepared := statements.BytesOf(s.prepared)
	if err := c.take(c.memory.parsing, prepared, "the query's plan"); err != nil {
		return err
	}
	defer c.memory.parsing.Give(prepared)
	p := &portal{statement: s}
	if cursor := c.fetchedPortal(s); cursor != nil {
		p.formats = cursor.formats
	}
	if columns, ok := c.columnsOf(s); ok {
		c.sendRowDescription(columns, p.formats)
	}
	return c.runPortal(p, allRows)
}
