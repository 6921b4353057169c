package source

import (
	"errors"
	"fmt"
	"slices"
	"time"

	records "github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/format"
	"github.com/millstream-io/millstream/topology/sql/internal/checkpoint"
	"github.com/millstream-io/millstream/topology/sql/internal/micros"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// Record is a record of INSERT … VALUES. A nil Key or Value is null; Time is zero unless ROWTIME is among the columns.
type Record struct {
	Key, Value []byte
	Time       time.Time
	Headers    []records.Header // with the microseconds of its times, if it has any
}

// Values builds the records of INSERT … VALUES. Columns that the statement does not name are NULL. A format with a schema
// registry calls the registry, and blocks. Errors are *syntax.Error.
func Values(i *syntax.Insert, env Env) (into Source, records []Record, err error) {
	return ValuesIn(i, env, expr.Scope{Functions: env.Functions, Interrupted: env.Interrupted}, func(Record) error { return nil })
}

// ValuesIn is Values with the dialect, the parameters and the functions of a scope. It calls built for each record, and returns its error.
func ValuesIn(i *syntax.Insert, env Env, scope expr.Scope, built func(Record) error) (into Source, records []Record, err error) {
	defer checkpoint.Recover(&err)
	if into, err = TargetOf(i, env); err != nil {
		return into, nil, err
	}
	if into.WindowMs > 0 {
		return into, nil, syntax.Errorf(i.Into.Pos, "the rows of %s belong to windows, and only its query writes them", i.Into.Text)
	}
	e, err := NewEncoder(into, env.Formats)
	if err != nil {
		return into, nil, syntax.Errorf(i.Into.Pos, "%v", err)
	}
	columns := append(slices.Clone(into.Columns), Column{Column: row.Column{Name: RowTime, Type: row.Of(row.Timestamp)}})
	places := format.AllSlots(len(into.Columns))
	if len(i.Columns) > 0 {
		if places, err = (Source{Name: into.Name, Columns: columns}).PlacesOf(i.Columns); err != nil {
			return into, nil, err
		}
	} else if scope.Dialect == syntax.Postgres && len(i.Rows) > 0 {
		places = places[:min(len(places), len(i.Rows[0]))]
	}
	for _, values := range i.Rows {
		r, err := env.constants(values, places, columns, scope)
		if err == nil && env.Complete != nil {
			err = env.Complete(r[:len(into.Columns)], omitted(values, places, len(into.Columns)))
		}
		if err != nil {
			return into, nil, err
		}
		if scope.Dialect == syntax.Postgres && into.Table && slices.ContainsFunc(e.Keys, func(at int) bool { return !r[at].Set }) {
			return into, nil, syntax.Codef("23502", values[0].Position(), "a column of a table's PRIMARY KEY cannot be NULL")
		}
		if err := env.checkInfinite(into, r); err != nil {
			return into, nil, syntax.Codef("22008", values[0].Position(), "%v", err)
		}
		rec, err := e.record(Record{}, r[:len(into.Columns)])
		if err != nil {
			return into, nil, syntax.Errorf(values[0].Position(), "%v", err)
		}
		if at := r[len(into.Columns)]; at.Set {
			rec.Time = time.UnixMilli(at.Int())
		}
		if err := built(rec); err != nil {
			return into, nil, err
		}
		records = append(records, rec)
	}
	return into, records, nil
}

// checkInfinite takes a row that ends with its ROWTIME. An infinite one would close all windows, and its record would never expire.
func (env Env) checkInfinite(into Source, r row.Row) error {
	if row.IsInfinite(row.Timestamp, r[len(into.Columns)]) {
		return errors.New("ROWTIME cannot be infinite; leave it out for the current time")
	}
	return env.checkInfiniteColumns(into, r)
}

func (env Env) checkInfiniteColumns(into Source, r row.Row) error {
	for i := range into.Columns {
		if c := &into.Columns[i]; env.Infinite != nil && micros.HasInfinity(&c.Type, r[i]) {
			if err := env.Infinite(); err != nil {
				return fmt.Errorf("column %s cannot be infinite yet: %w", syntax.QuoteName(c.Name), err)
			}
		}
	}
	return nil
}

// PlacesOf finds the columns that an INSERT names.
func (s Source) PlacesOf(named []syntax.Name) (places []int, err error) {
	names := s.ColumnNames()
	for _, n := range named {
		at := Find(names, n)
		switch {
		case at < 0:
			return nil, NoColumn(n, syntax.QuoteName(s.Name), names)
		case slices.Contains(places, at):
			return nil, syntax.Errorf(n.Pos, "the column %s is named twice", syntax.QuoteName(n.Text))
		}
		places = append(places, at)
	}
	return places, nil
}

func (env Env) constants(values []syntax.Expr, places []int, columns []Column, scope expr.Scope) (row.Row, error) {
	if len(values) != len(places) {
		return nil, syntax.Errorf(values[0].Position(), "there are %d values for %d columns; name the columns, as in INSERT INTO s (a, b)",
			len(values), len(places))
	}
	r, bytes := make(row.Row, len(columns)), int64(0)
	for n, e := range values {
		if _, isDefault := e.(*syntax.Default); isDefault {
			continue
		}
		c, err := expr.Bind(e, scope)
		if err != nil {
			return nil, err
		}
		to := columns[places[n]]
		if r[places[n]], err = to.Assign(c, e.Position()); err != nil {
			return nil, err
		}
		if to.Key && env.TruncatedKey != nil && to.Truncates(c) {
			if err := env.TruncatedKey(to, e.Position()); err != nil {
				return nil, err
			}
		}
		if bytes += expr.PrintedBytes(&to.Type, r[places[n]]); bytes > expr.MaxRowBytes {
			return nil, syntax.Codef("54000", e.Position(), "the row is larger than %d MiB; insert shorter values", expr.MaxRowBytes>>20)
		}
	}
	return r, nil
}

// omitted lists the columns for which a row of VALUES has no value, or DEFAULT.
func omitted(values []syntax.Expr, places []int, columns int) (all []int) {
	given := make([]bool, columns+1) // and ROWTIME
	for n, e := range values {
		_, isDefault := e.(*syntax.Default)
		given[places[n]] = !isDefault
	}
	for at := range columns {
		if !given[at] {
			all = append(all, at)
		}
	}
	return all
}

// Assign evaluates an expression without columns, and converts its value as INSERT does. The error is a *syntax.Error.
//
// Unstable: it is for the engine.
func (c Column) Assign(e expr.Compiled, at syntax.Pos) (row.Value, error) {
	v, err := expr.Assign(e, micros.Mark(c.Type, func(t *row.Type) { t.Millis = !t.Micros }))
	if err != nil {
		code := ""
		if marked := syntax.Errors(err); len(marked) > 0 {
			code, err = marked[0].Code, errors.New(marked[0].Message)
		}
		return v, syntax.Codef(code, at, "column %s: %v", syntax.QuoteName(c.Name), err)
	}
	return v, nil
}

// Truncates reports whether Assign drops microseconds of an expression's value, because the column has only milliseconds.
//
// Unstable: it is for the engine.
func (c Column) Truncates(e expr.Compiled) (truncates bool) {
	if !micros.Any(c.Type, func(t row.Type) bool { return !t.Micros }) {
		return false
	}
	v, _ := expr.Assign(e, micros.Mark(c.Type, func(t *row.Type) { t.Micros, t.Millis = true, false })) // Assign reports the error
	micros.Map(c.Type, v, func(t row.Type, v row.Value) row.Value {
		truncates = truncates || !t.Micros && micros.Excess(t, v) != 0
		return v
	})
	return truncates
}

// Record encodes a row with the checks of INSERT … VALUES. A format with a schema registry may block. The error is a *syntax.Error.
// The result overwrites the key and the value of spent, which is an earlier result or zero.
//
// Unstable: it is for the engine.
func (e *Encoder) Record(spent Record, r row.Row, env Env, at syntax.Pos) (Record, error) {
	if err := env.checkInfiniteColumns(e.source, r); err != nil {
		return Record{}, syntax.Codef("22008", at, "%v", err)
	}
	rec, err := e.record(spent, r)
	if err != nil {
		return rec, syntax.Errorf(at, "%v", err)
	}
	return rec, nil
}

func (e *Encoder) record(spent Record, r row.Row) (rec Record, err error) {
	k, err := e.keyWith(spent.Key[:0], e.keyColumns(r))
	switch {
	case err != nil:
		return rec, err
	case k.Set && spent.Key == nil:
		rec.Key = append([]byte{}, k.Text...)
	case k.Set:
		rec.Key = append(spent.Key[:0], k.Text...)
	case e.source.Table:
		return rec, errors.New("a row of a table needs a key that is not NULL")
	}
	rec.Headers = e.Headers(nil, r)
	rec.Value, err = serde.Encode[row.Row](e.value, spent.Value[:0], serde.Info{Topic: e.source.Topic}, r)
	return rec, err
}

// keyColumns is Pick, without a copy if the key columns are adjacent.
func (e *Encoder) keyColumns(r row.Row) row.Row {
	if n := len(e.Keys); n > 0 && e.Keys[n-1]-e.Keys[0] == n-1 {
		return r[e.Keys[0]:][:n:n]
	}
	return Pick(r, e.Keys)
}
