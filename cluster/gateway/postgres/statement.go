package postgres

import (
	"cmp"
	"context"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/jackc/pgx/v5/pgtype"

	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// deletedColumn follows the columns of a push query. It is true for a row that has left the result.
var deletedColumn = row.Column{Name: "_deleted", Type: row.Of(row.Boolean)}

// statement is a parsed statement with its types. It is immutable.
type statement struct {
	text   string           // all that the client has sent, for the positions of errors
	offset int              // in text, of the part that the engine gets
	parsed syntax.Statement // nil: the empty statement

	treeBytes int64 // the memory of parsed

	parameters []row.Type
	prepared   *statements.Prepared // of a query, also in DECLARE and COPY, and of other statements with parameters
	report     *report              // of SHOW, DESCRIBE, EXPLAIN and RETURNING
	columns    []row.Column         // of the query or the report
}

// verb returns "" unless the statement is a session command.
func (s *statement) verb() string {
	if command, ok := s.parsed.(*syntax.SessionCommand); ok {
		return command.Verb
	}
	return ""
}

// returnsRows is false for FETCH, whose rows are those of another statement.
func (s *statement) returnsRows() bool {
	return s.report != nil || s.prepared != nil && s.prepared.Query && s.verb() == ""
}

func (s *statement) locate(err error) error {
	if err == nil {
		return nil
	}
	return located{err, s.text, s.offset}
}

// split parses the statements of a text.
func (c *conn) split(text string) ([]syntax.Statement, error) {
	if !utf8.ValidString(text) {
		return nil, errorf(characterNotInRepertoire, "the text is not UTF-8")
	}
	if err := c.take(c.memory.parsing, querymemory.TreeBytes(text), "the statement's text"); err != nil {
		return nil, err
	}
	c.memory.message.Release()
	all, err := c.parseText(text)
	if found := syntax.Errors(err); len(found) > 0 {
		found[0].Code = cmp.Or(found[0].Code, syntaxError)
		return nil, located{err, text, 0}
	}
	return all, err
}

// parseText can be canceled, unless the text is too short to need that.
func (c *conn) parseText(text string) (all []syntax.Statement, err error) {
	if len(text) <= readBufferBytes {
		return syntax.ParseDialect(text, c.settings.current.dialect())
	}
	err = c.call(func(ctx context.Context) (err error) {
		all, err = syntax.ParseContext(ctx, text, c.settings.current.dialect())
		return err
	})
	return all, err
}

// prepare finds the types of a statement in text. declared has the types that the client names for parameters; it is nil in the
// simple protocol.
func (c *conn) prepare(text string, parsed syntax.Statement, declared []row.Type) (s *statement, err error) {
	s = &statement{text: text, parsed: parsed, parameters: declared}
	if err := c.checkTransaction(s); err != nil || parsed == nil {
		return s, err
	}
	s.treeBytes = querymemory.TreeBytes(parsed.Span().Text)
	if command, ok := parsed.(*syntax.SessionCommand); ok && command.Query != nil {
		parsed = command.Query
	}
	s.offset = parsed.Span().Pos.Offset
	switch parsed.(type) {
	case *syntax.Query, *syntax.Print:
		err = c.inferTypes(s, parsed)
	case *syntax.Insert, *syntax.Modify, *syntax.Explain:
		_, returns := syntax.WritesRows(parsed)
		if declared != nil || returns {
			err = c.inferTypes(s, parsed)
		}
		if returns && err == nil {
			s.report = c.returningReport(s)
			return s, nil
		}
	}
	if err == nil {
		if s.report, err = c.reportOf(parsed); s.report != nil {
			s.columns = s.report.columns
		}
	}
	return s, s.locate(err)
}

func (c *conn) inferTypes(s *statement, parsed syntax.Statement) error {
	request := c.request(parsed.Span().Text)
	request.ParameterTypes = s.parameters
	err := c.call(func(ctx context.Context) (err error) {
		s.prepared, err = c.server.engine.Prepare(ctx, request)
		return err
	})
	if err != nil {
		return err
	}
	s.parameters, s.columns = slices.Clone(s.parameters), s.prepared.Columns
	for i, inferred := range s.prepared.Parameters {
		if i == len(s.parameters) {
			s.parameters = append(s.parameters, inferred)
		} else if s.parameters[i].Kind == row.Unknown {
			s.parameters[i] = inferred
		}
	}
	if _, isQuery := parsed.(*syntax.Query); isQuery && s.prepared.Push {
		s.columns = append(slices.Clip(s.columns), deletedColumn)
	}
	if len(s.columns) > math.MaxInt16 || len(s.parameters) > math.MaxUint16 {
		return errorf(programLimitExceeded, "the protocol carries at most %d columns and %d parameters", math.MaxInt16, math.MaxUint16)
	}
	return nil
}

// declaredTypes returns row.Unknown for the parameters whose type is to be inferred. The result is not nil.
func declaredTypes(oids []uint32) ([]row.Type, error) {
	types := make([]row.Type, len(oids))
	for i, oid := range oids {
		var ok bool
		if types[i], ok = pgcatalog.TypeOf(oid); !ok && oid != 0 && oid != pgtype.UnknownOID {
			return nil, errorf(undefinedObject, "parameter $%d has the type with OID %d, which is not supported; send it as text", i+1, oid)
		}
	}
	return types, nil
}
