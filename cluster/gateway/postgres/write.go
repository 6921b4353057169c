package postgres

import (
	"context"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// write has the engine execute a statement that changes the cluster.
func (c *conn) write(p *portal) (tag string, err error) {
	var result statements.Result
	err = c.call(func(ctx context.Context) (err error) {
		result, err = c.executeWrite(ctx, p.parsed, c.portalRequest(p), p.valueBytes())
		return err
	})
	if tag = writeTag(p.parsed); countsRows(p.parsed) {
		tag = countTag(rowsTag(tag), result.Rows)
	}
	return tag, err
}

// executeWrite also sends the statement's notices. valueBytes is the size of its parameters.
func (c *conn) executeWrite(ctx context.Context, parsed syntax.Statement, request statements.Request, valueBytes int,
) (result statements.Result, _ error) {
	if c.settings.current.values[readOnlySetting] == "on" {
		return result, errorf(readOnlyTransaction, "cannot execute %s in a read-only transaction", writeTag(parsed))
	}
	request.Progress = func(note string) {
		c.notice(note)
		c.flush()
	}
	verb, _ := syntax.WritesRows(parsed)
	sent := len(request.Text) + valueBytes
	if verb != "" {
		if err := c.throttle(ctx, producing); err != nil {
			return result, err
		}
		c.charge(listener.Use{Produced: sent, Deferred: true})
	}
	results, err := c.server.engine.Execute(ctx, request)
	if err != nil && ctx.Err() != nil {
		c.tx.writes++
		c.warn(warning, "the interrupted statement may have taken effect")
	}
	if err != nil {
		return result, err
	}
	c.tx.writes++
	if result = results[0]; int(result.WrittenBytes) > sent { // a short UPDATE may write much
		c.charge(listener.Use{Produced: int(result.WrittenBytes) - sent, Deferred: true})
	}
	if verb == "" && result.Message != "" {
		c.notice(result.Message)
	}
	c.notice(result.Notes...)
	return result, nil
}

// returningReport presents the rows of RETURNING, of a statement whose types are known.
func (c *conn) returningReport(s *statement) *report {
	return &report{rowsTag(writeTag(s.parsed)), s.prepared.Columns, func(ctx context.Context, r statements.Request) ([]row.Row, error) {
		result, err := c.executeWrite(ctx, s.parsed, r, (&portal{values: r.Parameters}).valueBytes())
		return result.Returned, err
	}}
}

// countsRows reports whether a statement's command tag ends with a number.
func countsRows(parsed syntax.Statement) bool {
	switch st := parsed.(type) {
	case *syntax.Insert:
		return true
	case *syntax.Modify:
		return st.Verb != "TRUNCATE"
	}
	return false
}

// rowsTag adds the OID that PostgreSQL has kept in the tag of INSERT.
func rowsTag(verb string) string { return choose(verb == "INSERT", "INSERT 0", verb) }
