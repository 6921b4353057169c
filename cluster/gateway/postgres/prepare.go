package postgres

// PREPARE makes the same statement as the message Parse, and EXECUTE the same portal as Bind, so either side may use what the other has
// prepared. A query computes the arguments of EXECUTE, and their texts are then read like the parameters of Bind:
//
//	PREPARE p (int) AS SELECT $1 + 1
//	EXECUTE p (2.6)                    SELECT CAST((2.6) AS integer) gives "3", which becomes $1

import (
	"context"
	"fmt"
	"strings"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// prepareCommand runs PREPARE.
func (c *conn) prepareCommand(p *portal, command *syntax.SessionCommand) error {
	name, last := strings.Clone(folded(command.Name)), len(command.Options)-1
	switch {
	case c.statements[name] != nil:
		return errorf(duplicateStatement, "prepared statement %.100q already exists", name)
	case len(c.statements) >= maxStatements:
		return errorf(programLimitExceeded, "a connection may have %d prepared statements; DEALLOCATE some", maxStatements)
	}
	declared, err := c.namedTypes(command.Options[:last])
	if err != nil {
		return err
	}
	body := command.Options[last]
	s, err := c.prepareText(strings.Clone(body.Value), declared)
	if err != nil {
		return relocated(err, p.text, body.ValuePos.Offset)
	}
	if err = c.retain(s.footprint(name), "a prepared statement"); err == nil {
		c.statements[name] = s
	}
	return err
}

// prepareText takes the text of exactly one statement.
func (c *conn) prepareText(text string, declared []row.Type) (*statement, error) {
	before := c.memory.parsing.Held()
	defer func() { c.memory.parsing.Give(c.memory.parsing.Held() - before) }()
	all, err := c.split(text)
	if err != nil {
		return nil, err
	}
	return c.prepare(text, all[0], declared)
}

// namedTypes returns the types with some names, without their modifiers. The result is not nil.
func (c *conn) namedTypes(names []syntax.Property) ([]row.Type, error) {
	casts, oids := make([]string, len(names)), make([]uint32, len(names))
	for i, name := range names {
		casts[i] = "CAST(NULL AS " + name.Value + ")"
	}
	if len(names) > 0 {
		s, err := c.prepareText("SELECT "+strings.Join(casts, ", "), nil)
		if err != nil {
			return nil, unlocated(err)
		}
		for i, column := range s.columns {
			oids[i] = pgcatalog.Describe(column.Type).OID
		}
	}
	return declaredTypes(oids)
}

// executeCommand runs the EXECUTE of a simple query.
func (c *conn) executeCommand(command *syntax.SessionCommand) (tag string, err error) {
	p, err := c.executedPortal(command)
	if err != nil {
		return "", err
	}
	defer func() { err = unlocated(err) }()
	if !p.returnsRows() {
		return c.command(p)
	}
	c.sendRowDescription(p.columns, nil)
	return c.sendRows(p, allRows)
}

// bindExecute follows a Bind. If that was of an EXECUTE, it replaces the portal with one of the executed statement.
func (c *conn) bindExecute(m *pgproto3.Bind) error {
	bound := c.portals[m.DestinationPortal]
	if bound.verb() != "EXECUTE" {
		return nil
	}
	c.closePortal(m.DestinationPortal)
	p, err := c.executedPortal(bound.parsed.(*syntax.SessionCommand))
	if err != nil {
		return err
	}
	if p.returnsRows() {
		p.formats = m.ResultFormatCodes
		if err := p.formats.check(len(p.columns), "columns"); err != nil {
			return err
		}
	}
	return c.addPortal(m.DestinationPortal, p)
}

// describeExecute responds to the Describe of an EXECUTE with the columns of the executed statement. It returns false for all others.
func (c *conn) describeExecute(m *pgproto3.Describe) bool {
	s := c.statements[m.Name]
	if m.ObjectType != 'S' || s == nil || s.verb() != "EXECUTE" {
		return false
	}
	executed := c.statements[folded(s.parsed.(*syntax.SessionCommand).Name)]
	if executed == nil {
		return false
	}
	oids := make([]uint32, len(s.parameters))
	for i, t := range s.parameters {
		oids[i] = pgcatalog.Describe(t).OID
	}
	c.send(&pgproto3.ParameterDescription{ParameterOIDs: oids})
	c.describeRows(executed, nil)
	return true
}

// executedPortal binds the statement that an EXECUTE names.
func (c *conn) executedPortal(command *syntax.SessionCommand) (*portal, error) {
	name := folded(command.Name)
	s, err := c.findStatement(name)
	switch {
	case err != nil:
		return nil, err
	case s.parsed == nil || s.verb() != "":
		return nil, errorf(featureNotSupported, "prepared statement %.100q is neither a query nor a write; send its text instead", name)
	case len(s.parameters) == 0: // PostgreSQL ignores the arguments then
		return &portal{statement: s}, nil
	case len(command.Options) != len(s.parameters):
		return nil, errorf(syntaxError, "prepared statement %.100q has %d parameters, and EXECUTE gives %d",
			name, len(s.parameters), len(command.Options))
	}
	texts, err := c.computeArguments(command.Options, s.parameters)
	if err != nil {
		return nil, unlocated(err)
	}
	values, err := c.decodeParameters(s.parameters, texts, nil)
	return &portal{statement: s, values: values}, err
}

// computeArguments returns the text of each argument as a value of its parameter's type, or nil for NULL.
func (c *conn) computeArguments(arguments []syntax.Property, types []row.Type) ([][]byte, error) {
	casts := make([]string, len(types))
	for i, t := range types {
		casts[i] = fmt.Sprintf("CAST((%s) AS %s)", arguments[i].Value, castName(t))
	}
	out := &argumentRow{conn: c}
	err := c.call(func(ctx context.Context) error {
		_, err := c.server.engine.Query(ctx, c.request("SELECT "+strings.Join(casts, ", ")), out)
		return err
	})
	return out.texts, err
}

// castName names the type in which a parameter travels. A cast to it keeps all characters and digits.
func castName(t row.Type) string {
	carrier, _ := pgcatalog.TypeOf(pgcatalog.Describe(t).OID)
	name := pgtext.TypeName(carrier)
	if element := strings.TrimSuffix(name, "[]"); element == "character" || element == "unknown" { // character means character(1)
		return "text" + name[len(element):]
	}
	return name
}

// argumentRow implements statements.Rows for the query that computes the arguments of an EXECUTE.
type argumentRow struct {
	conn    *conn
	columns []row.Column
	texts   [][]byte
}

// Begin implements statements.Rows.
func (a *argumentRow) Begin(h statements.Header) error {
	a.columns = h.Columns
	return nil
}

// Row implements statements.Rows.
func (a *argumentRow) Row(r row.Row, _ bool) error {
	if a.texts != nil {
		return errorf(featureNotSupported, "an argument of EXECUTE is one value, not a set")
	}
	if err := a.conn.memory.parsing.Grow(rowBytes(r), "the arguments of EXECUTE"); err != nil {
		return err
	}
	a.texts = make([][]byte, len(r))
	for i, v := range r {
		if v.Set {
			a.texts[i] = a.conn.codec().AppendText([]byte{}, a.columns[i].Type, v)
		}
	}
	return nil
}

// Flush implements statements.Rows.
func (a *argumentRow) Flush() error { return nil }
