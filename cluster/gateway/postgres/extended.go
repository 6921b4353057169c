package postgres

import (
	"strings"
	"sync"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/gateway/postgres/codec"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/pgtext"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (c *conn) parse(m *pgproto3.Parse) error {
	switch {
	case m.Name == "":
		c.closeStatement("")
	case c.statements[m.Name] != nil:
		return errorf(duplicateStatement, "prepared statement %.100q already exists", m.Name)
	case len(c.statements) >= maxStatements:
		return errorf(programLimitExceeded, "a connection may have %d prepared statements; DEALLOCATE some", maxStatements)
	}
	declared, err := declaredTypes(m.ParameterOIDs)
	if err != nil {
		return err
	}
	all, err := c.split(m.Query)
	if err != nil {
		return err
	}
	if len(all) > 1 {
		return errorf(syntaxError, "a prepared statement is one statement, and the text has %d", len(all))
	}
	s, err := c.prepare(m.Query, append(all, nil)[0], declared)
	if err == nil {
		c.memory.parsing.Release()
		err = c.retain(s.footprint(m.Name), "a prepared statement")
	}
	if err == nil {
		c.statements[m.Name] = s
		c.send(&pgproto3.ParseComplete{})
	}
	return err
}

func (c *conn) findStatement(name string) (*statement, error) {
	if s := c.statements[name]; s != nil {
		return s, nil
	}
	return nil, errorf(invalidStatementName, "prepared statement %.100q does not exist", name)
}

func (c *conn) closeStatement(name string) {
	if s := c.statements[name]; s != nil {
		c.release(s.footprint(name))
		delete(c.statements, name)
	}
}

// formats holds format codes as Bind does: none for text, one for all values, or one for each.
type formats []int16

func (f formats) at(i int) int16 {
	if len(f) == 0 {
		return codec.Text
	}
	return f[min(i, len(f)-1)]
}

func (f formats) check(count int, of string) error {
	for _, code := range f {
		if code != codec.Text && code != codec.Binary {
			return errorf(invalidParameterValue, "there is no format %d", code)
		}
	}
	if len(f) > 1 && len(f) != count {
		return errorf(protocolViolation, "Bind has %d formats for %d %s", len(f), count, of)
	}
	return nil
}

func (c *conn) bind(m *pgproto3.Bind) error {
	s, err := c.findStatement(m.PreparedStatement)
	if err == nil {
		err = c.checkTransaction(s)
	}
	if err != nil {
		return err
	}
	p := &portal{statement: s}
	if p.values, err = c.decodeParameters(s.parameters, m.Parameters, m.ParameterFormatCodes); err != nil {
		return err
	}
	if columns, ok := c.columnsOf(s); ok {
		p.formats = m.ResultFormatCodes
		if err := p.formats.check(len(columns), "columns"); err != nil {
			return err
		}
	}
	if err := c.addPortal(m.DestinationPortal, p); err != nil {
		return err
	}
	c.send(&pgproto3.BindComplete{})
	return nil
}

func (c *conn) decodeParameters(types []row.Type, encoded [][]byte, f formats) (row.Row, error) {
	if len(encoded) != len(types) {
		return nil, errorf(protocolViolation, "Bind has %d parameters, and the statement needs %d", len(encoded), len(types))
	}
	if err := f.check(len(types), "parameters"); err != nil {
		return nil, err
	}
	values, decoder, bytes := make(row.Row, len(types)), c.codec(), 0
	for i, t := range types {
		var err error
		if values[i], err = decoder.Decode(t, encoded[i], f.at(i)); err != nil {
			reason := syntax.Errors(err)[0]
			return nil, errorf(reason.Code, "parameter $%d is no %s: %s", i+1, t, reason.Message)
		}
		if f.at(i) == pgproto3.TextFormat {
			if doubt := pgtext.Misreading(&t, string(encoded[i])); doubt != "" {
				c.warn(warning, doubt)
			}
		} else if refusing, hasDates := row.RefusingDayFirst(t); hasDates && t.Nested() { // it may be sent as JSON
			_, err := decoder.Decode(refusing, encoded[i], f.at(i))
			if err != nil && strings.Contains(err.Error(), row.ErrDayFirst.Error()) { // the codec keeps only an error's text
				c.warn(warning, pgtext.DayFirstWarning)
			}
		}
		if bytes += len(values[i].Text); bytes > maxRetainedBytes {
			return nil, errorf(programLimitExceeded, "the parameters have more than %d bytes", maxRetainedBytes)
		}
	}
	return values, nil
}

const (
	intervalStyleSetting = "intervalstyle"
	isoIntervals         = "iso_8601"
)

func (c *conn) codec() codec.Codec {
	catalog := sync.OnceValue(func() *pgcatalog.Catalog { return c.server.engine.Catalog(c.request("")) })
	current := c.settings.current
	return codec.Codec{Zone: current.zone, ISOIntervals: current.values[intervalStyleSetting] == isoIntervals, Catalog: catalog}
}

var errObjectType = errorf(protocolViolation, "the message names neither a statement nor a portal")

func (c *conn) describe(m *pgproto3.Describe) error {
	switch m.ObjectType {
	case 'S':
		s, err := c.findStatement(m.Name)
		if err != nil {
			return err
		}
		oids := make([]uint32, len(s.parameters))
		for i, t := range s.parameters {
			oids[i] = pgcatalog.Describe(t).OID
		}
		c.send(&pgproto3.ParameterDescription{ParameterOIDs: oids})
		c.describeRows(s, nil)
	case 'P':
		p, err := c.findPortal(m.Name)
		if err != nil {
			return err
		}
		c.describeRows(p.statement, p.formats)
	default:
		return errObjectType
	}
	return nil
}

func (c *conn) describeRows(s *statement, f formats) {
	if columns, ok := c.columnsOf(s); ok {
		c.sendRowDescription(columns, f)
	} else {
		c.send(&pgproto3.NoData{})
	}
}

// columnsOf returns false for a statement that sends no DataRow.
func (c *conn) columnsOf(s *statement) ([]row.Column, bool) {
	if cursor := c.fetchedPortal(s); cursor != nil {
		s = cursor.statement
	}
	return s.columns, s.returnsRows()
}

func (c *conn) sendRowDescription(columns []row.Column, f formats) {
	fields := make([]pgproto3.FieldDescription, len(columns))
	for i, column := range columns {
		t := pgcatalog.Describe(column.Type)
		fields[i] = pgproto3.FieldDescription{
			Name: []byte(cString(column.Name)), DataTypeOID: t.OID, DataTypeSize: t.Size, TypeModifier: t.Modifier, Format: f.at(i),
		}
	}
	c.send(&pgproto3.RowDescription{Fields: fields})
}

func (c *conn) execute(m *pgproto3.Execute) error {
	p, err := c.findPortal(m.Portal)
	if err == nil {
		err = c.checkTransaction(p.statement)
	}
	if err != nil {
		return err
	}
	if limit := int32(m.MaxRows); limit > 0 {
		return c.runPortal(p, int64(limit))
	}
	return c.runPortal(p, allRows)
}

func (c *conn) close(m *pgproto3.Close) error {
	switch m.ObjectType {
	case 'S':
		c.closeStatement(m.Name)
	case 'P':
		c.closePortal(m.Name)
	default:
		return errObjectType
	}
	c.send(&pgproto3.CloseComplete{})
	return nil
}
