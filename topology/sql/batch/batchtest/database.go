package batchtest

import (
	"context"
	"slices"

	"github.com/millstream-io/millstream/topology/sql/batch"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/source"
)

// Database holds the records of sources, all in partition 0. It implements batch.Scanner. It is not safe for concurrent use.
type Database struct {
	sources []source.Source
	records map[string][]change
}

type change struct {
	fields  row.Row // those of Source.Fields
	key     string
	deleted bool
}

// New returns a database with empty sources.
func New(sources ...source.Source) *Database {
	return &Database{sources: sources, records: map[string][]change{}}
}

// Insert appends rows with the declared columns to a stream, or upserts them in a table. A row may also have the first
// pseudocolumns of Source.Fields. By default ROWTIME is the source's time column, or else 0.
func (d *Database) Insert(name string, rows ...row.Row) {
	for _, r := range rows {
		d.write(name, r, false)
	}
}

// Delete removes the row of a table that has the key of r, which is given as for Insert.
func (d *Database) Delete(name string, r row.Row) { d.write(name, r, true) }

func (d *Database) write(name string, r row.Row, deleted bool) {
	s := d.sources[slices.IndexFunc(d.sources, func(s source.Source) bool { return s.Name == name })]
	fields, key := make(row.Row, len(s.Fields())), source.Pick(r, s.KeyColumns())
	var ms int64
	if column, read, _ := s.Clock(); read != nil {
		ms, _ = read(r[slices.Index(s.ColumnNames(), column.Name)])
	}
	pseudocolumns := row.Row{row.FromInt(ms), row.FromInt(0), row.FromInt(int64(len(d.records[name])))}
	if len(key) == 1 {
		pseudocolumns = append(pseudocolumns, key[0])
	}
	copy(fields[len(s.Columns):], pseudocolumns)
	if copy(fields, r); s.WindowMs > 0 {
		key = append(key, fields[len(fields)-2])
	}
	d.records[name] = append(d.records[name], change{fields, row.Pack(key...).Text, deleted})
}

// Scan implements batch.Scanner.
func (d *Database) Scan(_ context.Context, r batch.Request, emit func(row.Row) error) error {
	records, newest := d.records[r.Source.Name], map[string]int{}
	for i, c := range records {
		newest[c.key] = i
	}
	var out row.Row
	for i, c := range records {
		if !selects(r, c.fields) || r.Source.Table && !r.History && (c.deleted || newest[c.key] != i) {
			continue
		}
		out = out[:0]
		for _, field := range r.Fields {
			out = append(out, c.fields[field])
		}
		if r.History {
			out = append(out, c.fields[len(r.Source.Columns)], row.FromBool(c.deleted))
		}
		if err := emit(out); err != nil {
			return err
		}
	}
	return nil
}

func selects(r batch.Request, fields row.Row) bool {
	for _, bounds := range r.Ranges {
		if v := fields[bounds.Field]; !v.Set || v.Int() < bounds.Low || v.Int() > bounds.High {
			return false
		}
	}
	return r.Keys == nil || slices.ContainsFunc(r.Keys, func(key row.Row) bool {
		for i, column := range r.Source.KeyColumns() {
			a, b := key[i], fields[column]
			if canonical := expr.Canonical(r.Source.Columns[column].Type); canonical != nil {
				a, b = canonical(a), canonical(b)
			}
			if a != b {
				return false
			}
		}
		return true
	})
}
