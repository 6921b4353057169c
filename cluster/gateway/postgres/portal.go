package postgres

import (
	"encoding/binary"
	"strconv"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres/codec"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// portal is a statement with its parameters, from Bind or DECLARE.
type portal struct {
	*statement
	values  row.Row
	formats formats

	number   uint64 // in the order of creation
	hold     bool   // it outlives COMMIT
	exports  bool   // it is a COPY TO
	retained footprint

	cursor  *cursor // of a statement with rows, once it has started
	fetched int64   // the rows that a FETCH has sent
	ran     bool    // a statement without rows has been executed
}

func (c *conn) addPortal(name string, p *portal) error {
	switch {
	case name == "":
		c.closePortal("")
	case c.portals[name] != nil:
		return errorf(duplicateCursor, "cursor %.100q already exists", name)
	case len(c.portals) >= maxPortals:
		return errorf(programLimitExceeded, "a connection may have %d cursors and portals; CLOSE some", maxPortals)
	}
	p.retained = p.footprint(name) // it may outlive its statement
	p.retained.sent += p.valueBytes()
	p.retained.built += valueBytes * int64(len(p.values))
	if err := c.retain(p.retained, "a cursor or a portal"); err != nil {
		return err
	}
	c.lastPortal++
	p.number, c.portals[name] = c.lastPortal, p
	return nil
}

func (p *portal) valueBytes() (bytes int) {
	for _, v := range p.values {
		bytes += max(len(v.Text), 8)
	}
	return bytes
}

func (c *conn) findPortal(name string) (*portal, error) {
	if p := c.portals[name]; p != nil {
		return p, nil
	}
	return nil, errorf(invalidCursorName, "cursor %.100q does not exist", name)
}

func (c *conn) closePortal(name string) {
	if p := c.portals[name]; p != nil {
		delete(c.portals, name)
		c.release(p.retained)
		if p.cursor != nil {
			p.cursor.close()
		}
	}
}

// closePortalsAfter closes the portals with a higher number.
func (c *conn) closePortalsAfter(number uint64) {
	for name, p := range c.portals {
		if p.number > number {
			c.closePortal(name)
		}
	}
}

func (c *conn) hasSuspendedQuery() bool {
	for _, p := range c.portals {
		if p.cursor != nil && !p.cursor.done {
			return true
		}
	}
	return false
}

// portalRequest returns the request that runs a portal's statement.
func (c *conn) portalRequest(p *portal) statements.Request {
	r := c.request(p.parsed.Span().Text)
	if r.Exports = p.exports; p.prepared != nil {
		r.Prepared, r.Parameters = p.prepared, p.values[:len(p.prepared.Parameters)]
	}
	return r
}

// runPortal sends at most limit rows, and then CommandComplete or PortalSuspended.
func (c *conn) runPortal(p *portal, limit int64) (err error) {
	var tag string
	switch {
	case p.parsed == nil:
		c.send(&pgproto3.EmptyQueryResponse{})
		return nil
	case p.returnsRows():
		tag, err = c.sendRows(p, limit)
	case p.verb() == "FETCH" || p.verb() == "MOVE":
		tag, err = c.fetch(p, limit)
	case p.ran:
		err = errorf(notInPrerequisiteState, "the portal has been executed; bind the statement again")
	default:
		p.ran = true
		tag, err = c.command(p)
	}
	switch {
	case err != nil:
		return p.locate(err)
	case tag == suspended:
		c.send(&pgproto3.PortalSuspended{})
	default:
		c.server.Observer.Completed()
		c.send(&pgproto3.CommandComplete{CommandTag: []byte(tag)})
	}
	return nil
}

// suspended takes the place of the command tag of a portal that has reached the row limit of Execute.
const suspended = ""

func countTag(verb string, rows int64) string { return verb + " " + strconv.FormatInt(rows, 10) }

func (c *conn) sendRows(p *portal, limit int64) (tag string, err error) {
	rows, err := c.advance(p, limit, c.dataRows(p.columns, p.formats))
	switch {
	case rows == limit:
		return suspended, err
	case countsRows(p.parsed):
		return countTag(p.report.tag, rows), err
	case p.report != nil:
		return p.report.tag, err
	}
	return countTag("SELECT", rows), err
}

// dataRows encodes rows in place, where pgproto3.DataRow would need a buffer for each value.
func (c *conn) dataRows(columns []row.Column, f formats) encoder {
	values := c.codec()
	return func(dst []byte, r row.Row) []byte {
		start := len(dst)
		dst = binary.BigEndian.AppendUint16(append(dst, 'D', 0, 0, 0, 0), uint16(len(columns)))
		for i := range columns {
			dst = values.AppendField(dst, columns[i].Type, r[i], f.at(i))
		}
		return endMessage(dst, start)
	}
}

// declare starts the query at once, so that a push query sees all that is written afterwards.
func (c *conn) declare(p *portal, command *syntax.SessionCommand) error {
	query := *p.statement
	query.parsed = command.Query
	cursor := &portal{statement: &query, values: p.values, hold: hasOption(command, "HOLD")}
	if hasOption(command, "BINARY") {
		cursor.formats = formats{codec.Binary}
	}
	if !cursor.hold && !c.tx.explicit {
		return errorf(noActiveTransaction, "a cursor ends with its transaction; write BEGIN first, or declare it WITH HOLD")
	}
	name := folded(command.Name)
	if err := c.addPortal(name, cursor); err != nil {
		return err
	}
	_, err := c.advance(cursor, 0, nil)
	if err != nil {
		c.closePortal(name)
	}
	return err
}

// fetchedPortal returns nil unless s is a FETCH from an open cursor.
func (c *conn) fetchedPortal(s *statement) *portal {
	if s.verb() != "FETCH" {
		return nil
	}
	return c.portals[folded(s.parsed.(*syntax.SessionCommand).Name)]
}

// fetch runs FETCH or MOVE.
func (c *conn) fetch(p *portal, limit int64) (tag string, err error) {
	command := p.parsed.(*syntax.SessionCommand)
	cursor, err := c.findPortal(folded(command.Name))
	switch {
	case err != nil:
		return "", err
	case !cursor.returnsRows():
		return "", errorf(notInPrerequisiteState, "portal %.100q is no query", command.Name.Text)
	case command.Count == 0 && command.Verb == "FETCH":
		return "", errorf(notInPrerequisiteState, "FETCH 0 repeats a row, and cursors only move forward")
	}
	wanted, encode := int64(allRows), c.dataRows(cursor.columns, p.formats)
	if command.Count >= 0 {
		wanted = command.Count - p.fetched
	}
	if command.Verb == "MOVE" {
		limit, encode = allRows, func(dst []byte, _ row.Row) []byte { return dst }
	}
	rows, err := c.advance(cursor, min(wanted, limit), encode)
	if p.fetched += rows; rows == limit {
		return suspended, err
	}
	return countTag(command.Verb, rows), err
}
