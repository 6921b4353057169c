package mutation

import (
	"cmp"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/bind"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/rel"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// SQLSTATE codes, named as in PostgreSQL.
const (
	featureNotSupported  = "0A000"
	cardinalityViolation = "21000"
	dataException        = "22000"
	datetimeOverflow     = "22008"
	notNullViolation     = "23502"
	uniqueViolation      = "23505"
	checkViolation       = "23514"
	programLimitExceeded = "54000"
)

// Target builds the rows of a stream or a table for one statement. It is not safe for concurrent use. Its methods evaluate expressions,
// so they must run within expr.Interruptible. Their errors are *syntax.Error.
type Target struct {
	source.Source
	Dropped []string // the columns that only earlier declarations had, whose values a changed row may lose

	env   source.Env
	scope expr.Scope
	at    syntax.Pos

	encoder   *source.Encoder
	keys      *source.Decoder                  // of the key columns; made at its first use
	covers    func(value []byte) (bool, error) // see checkSchema; made at its first use
	keyTypes  source.KeyTypes
	canonical []func(row.Value) row.Value

	notNull  []int
	defaults map[int]func() (row.Value, error)
	checks   []check
	failure  error // of the CHECK that is being evaluated
}

type check struct {
	Check
	holds expr.Compiled
}

// NewTarget compiles constraints, which may be nil, in a session's scope. Errors are marked at a position. env.TruncatedKey
// decides only for a stream; a table's key is never truncated.
func NewTarget(s source.Source, c *Constraints, env source.Env, scope expr.Scope, at syntax.Pos) (_ *Target, err error) {
	t := &Target{Source: s, env: env, scope: scope, at: at, keyTypes: s.KeyTypes()}
	if t.encoder, err = source.NewEncoder(s, env.Formats); err != nil {
		return nil, syntax.Errorf(at, "%v", err)
	}
	if s.Table {
		t.notNull = s.KeyColumns()
	}
	for _, keyType := range t.keyTypes {
		t.canonical = append(t.canonical, expr.Canonical(keyType))
	}
	if c != nil {
		err = expr.Interruptible(func() error { return t.constrain(c) })
	}
	return t, err
}

func (t *Target) constrain(c *Constraints) error {
	t.defaults = map[int]func() (row.Value, error){}
	for at, column := range t.Columns {
		if slices.Contains(c.NotNull, column.Name) {
			t.notNull = append(t.notNull, at)
		}
		text, has := c.Defaults[column.Name]
		if !has {
			continue
		}
		compiled, err := t.compile("DEFAULT", text, c.Dialect)
		if err != nil {
			return err
		}
		t.defaults[at] = t.defaultOf(at, compiled)
		if compiled.Constant && column.Key && !t.Table { // only a row that takes the default may warn of its truncation
			if _, err := column.Assign(compiled, t.at); err != nil {
				return err
			}
		} else if compiled.Constant {
			v, err := t.defaults[at]()
			if err != nil {
				return err
			}
			t.defaults[at] = func() (row.Value, error) { return v, nil }
		} else if err := t.Assignable(at, compiled.Type); err != nil {
			return err
		}
	}
	for _, k := range c.Checks {
		holds, err := t.compile("CHECK", k.Condition, c.Dialect)
		if err != nil {
			return err
		}
		t.checks = append(t.checks, check{k, holds})
	}
	return nil
}

// defaultOf returns the function that evaluates a column's DEFAULT. For a key it first keeps all microseconds, so that Convert
// notices if it drops them.
func (t *Target) defaultOf(at int, value expr.Compiled) func() (row.Value, error) {
	column := t.Columns[at]
	isKey := column.Key
	if isKey {
		column = source.MarkTimes(t.Source, func(_ source.Column, of *row.Type) { of.Micros = true }).Columns[at]
	}
	return func() (row.Value, error) {
		v, err := column.Assign(value, t.at)
		if err != nil || !isKey {
			return v, err
		}
		return t.Convert(at, column.Type, v)
	}
}

// compile gives an expression the meaning of its declaration's dialect, whichever the session has.
func (t *Target) compile(kind, text string, dialect syntax.Dialect) (compiled expr.Compiled, err error) {
	scope := t.scope
	if scope.Dialect, scope.Times = dialect, expr.Millis; dialect == syntax.Postgres {
		scope.Times = expr.Micros
	}
	scope.Failed = func(_ syntax.Pos, why string) {
		t.failure = cmp.Or(t.failure, error(syntax.Codef(expr.SQLState(why), t.at, "%s (%.200s): %s", kind, text, expr.Message(why))))
	}
	e, err := syntax.ParseExprDialect(text, dialect)
	if err == nil {
		e, err = bind.Constraint(kind, e, t.Source, bind.Env{Scope: scope})
	}
	if err == nil {
		compiled, err = rel.Compiler{Scope: scope}.Expr(e)
	}
	if marked := syntax.Errors(err); len(marked) > 0 { // its position is in another text
		err = syntax.Codef(marked[0].Code, t.at, "%s (%.200s): %s", kind, text, marked[0].Message)
	}
	t.failure = nil
	return compiled, err
}

// Assignable returns an error unless a column takes values of a type.
func (t *Target) Assignable(column int, from row.Type) error {
	_, err := t.Convert(column, from, row.Value{})
	return err
}

// Convert returns a value as its column stores it: as a parameter of INSERT would be.
func (t *Target) Convert(column int, from row.Type, v row.Value) (row.Value, error) {
	if to := &t.Columns[column].Type; needsNoConversion(&from, to) {
		return v, nil
	}
	compiler := rel.Compiler{Scope: t.scope, Parameters: []row.Type{from}, Values: row.Row{v}}
	compiled, err := compiler.Expr(&syntax.Parameter{Pos: t.at, Number: 1})
	if err != nil {
		return v, err
	}
	switch to := t.Columns[column]; {
	case !to.Key || !to.Truncates(compiled):
	case t.Table:
		return v, TruncatedKey(t.Source, to, t.at)
	case t.env.TruncatedKey != nil:
		if err := t.env.TruncatedKey(to, t.at); err != nil {
			return v, err
		}
	}
	return t.Columns[column].Assign(compiled, t.at)
}

// TruncatedKey returns the error for a time with microseconds in a key column that has only milliseconds.
func TruncatedKey(table source.Source, c source.Column, at syntax.Pos) error {
	return syntax.Codef(datetimeOverflow, at, "the key column %s of %s has only milliseconds, so a row with microseconds in it could replace "+
		"another; truncate the value with date_trunc('milliseconds', …), or create a new table WITH (KEY_FORMAT = 'JSON') in the "+
		"dialect postgres", syntax.QuoteName(c.Name), syntax.QuoteName(table.Name))
}

func needsNoConversion(from, to *row.Type) bool {
	if from.Kind != to.Kind || from.Postgres != to.Postgres || from.Rules != nil || to.Rules != nil {
		return false
	}
	switch to.Kind {
	case row.Boolean, row.Int, row.BigInt, row.Double, row.Varchar, row.Bytes, row.Date, row.Numeric:
		return true
	case row.Timestamp, row.Time:
		return to.Micros && to.RoundTo == 0
	}
	return false
}

// Complete gives the omitted columns of a row their defaults, and checks the constraints.
func (t *Target) Complete(r row.Row, omitted []int) (err error) {
	for _, at := range omitted {
		r[at] = row.Value{}
		if value := t.defaults[at]; value != nil {
			if r[at], err = value(); err != nil {
				return err
			}
		}
	}
	for _, at := range t.notNull {
		if !r[at].Set {
			return syntax.Codef(notNullViolation, t.at, "column %s of %s cannot be NULL", syntax.QuoteName(t.Columns[at].Name),
				syntax.QuoteName(t.Name))
		}
	}
	for _, k := range t.checks {
		t.failure = nil
		if holds := k.holds.Eval(r); t.failure != nil {
			return t.failure
		} else if holds.Set && !holds.True() {
			return syntax.Codef(checkViolation, t.at, "a new row of %s violates the constraint %s: CHECK (%.200s)", syntax.QuoteName(t.Name),
				syntax.QuoteName(k.Name), k.Condition)
		}
	}
	return nil
}

// Omitted lists the columns that are not given.
func (t *Target) Omitted(given []int) (all []int) {
	for at := range t.Columns {
		if !slices.Contains(given, at) {
			all = append(all, at)
		}
	}
	return all
}

// Encode returns the record of a complete row.
func (t *Target) Encode(r row.Row) (source.Record, error) { return t.EncodeOver(source.Record{}, r) }

// EncodeOver is Encode that overwrites the key and the value of an earlier result.
func (t *Target) EncodeOver(spent source.Record, r row.Row) (source.Record, error) {
	var bytes int64
	for i := range t.Columns {
		bytes += expr.PrintedBytes(&t.Columns[i].Type, r[i])
	}
	if bytes > expr.MaxRowBytes {
		return source.Record{}, syntax.Codef(programLimitExceeded, t.at, "the row is larger than %d MiB; write shorter values",
			expr.MaxRowBytes>>20)
	}
	encoded, err := t.encoder.Record(spent, r, t.env, t.at)
	t.scope.Workspace.Reset()
	return encoded, cmp.Or(err, t.CheckValue(encoded))
}

// CheckValue refuses the record of a row if it is a tombstone.
func (t *Target) CheckValue(encoded source.Record) error {
	if t.Table && encoded.Key != nil && encoded.Value == nil {
		return syntax.Codef(notNullViolation, t.at, "in the format of %s this row has a null value, which would delete it; write DELETE for that",
			syntax.QuoteName(t.Name))
	}
	return nil
}

// id returns a text that is the same for equal keys.
func (t *Target) id(key row.Row) string {
	key = slices.Clone(key)
	for i, canonical := range t.canonical {
		if canonical != nil && key[i].Set {
			key[i] = canonical(key[i])
		}
	}
	return t.keyTypes.Encode(key).Text
}

// keyOf returns the key columns as a reader will get them from a record, whose format may have rounded them.
func (t *Target) keyOf(key []byte, headers []record.Header) (_ row.Row, err error) {
	if t.keys == nil {
		if t.keys, err = source.NewDecoder(t.Source, t.env.Formats, t.Slots(t.encoder.Keys), len(t.keyTypes)); err != nil {
			return nil, err
		}
	}
	values := make(row.Row, t.keys.Width)
	_, err = t.keys.Decode(key, nil, source.Position{Headers: headers}, values)
	return values[:len(t.keyTypes)], err
}

// hasKeyAmong reports whether a record may be a change of one of these rows.
func (t *Target) hasKeyAmong(r *record.Record, ids map[string]bool) bool {
	key, err := t.keyOf(r.Key, r.Headers)
	return errors.Is(err, serde.ErrUnavailable) || err == nil && ids[t.id(key)]
}
