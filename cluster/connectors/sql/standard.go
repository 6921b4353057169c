package sql

import (
	"context"
	standard "database/sql"
	"database/sql/driver"
	"errors"
)

// Standard implements Conn, except for its method Type, over a database/sql driver.
type Standard struct {
	Conn *standard.Conn

	db      *standard.DB
	column  func(*standard.ColumnType) Column
	explain func(error) error
}

// OpenStandard connects. column returns the kind of a column, and explain converts a driver's error, which is never nil, to a
// Conn's error.
func OpenStandard(
	ctx context.Context, c driver.Connector, column func(*standard.ColumnType) Column, explain func(error) error,
) (*Standard, error) {
	db := standard.OpenDB(c)
	conn, err := db.Conn(ctx)
	if err != nil {
		return nil, errors.Join(err, db.Close())
	}
	return &Standard{conn, db, column, explain}, nil
}

// Exec implements Conn.
func (s *Standard) Exec(ctx context.Context, statement string, args ...any) (int64, error) {
	result, err := s.Conn.ExecContext(ctx, statement, args...)
	if err != nil {
		return 0, s.explain(err)
	}
	return result.RowsAffected()
}

// Query implements Conn. It prepares every statement, since MySQL otherwise responds in text and rounds numbers.
func (s *Standard) Query(ctx context.Context, statement string, args ...any) (Rows, error) {
	prepared, err := s.Conn.PrepareContext(ctx, statement)
	if err != nil {
		return nil, s.explain(err)
	}
	r := &standardRows{prepared: prepared, explain: s.explain}
	if r.rows, err = prepared.QueryContext(ctx, args...); err != nil {
		_ = prepared.Close()
		return nil, s.explain(err)
	}
	types, err := r.rows.ColumnTypes()
	if err != nil {
		r.Close()
		return nil, s.explain(err)
	}
	for _, t := range types {
		r.columns = append(r.columns, s.column(t))
	}
	return r, nil
}

// Close implements Conn.
func (s *Standard) Close() error {
	_ = s.Conn.Close() // a broken one is closed already
	return s.db.Close()
}

type standardRows struct {
	prepared *standard.Stmt
	rows     *standard.Rows
	columns  []Column
	places   []any
	explain  func(error) error
}

func (r *standardRows) Columns() []Column { return r.columns }

func (r *standardRows) Next() ([]any, error) {
	if !r.rows.Next() {
		if err := r.rows.Err(); err != nil {
			return nil, r.explain(err)
		}
		return nil, nil
	}
	row := make([]any, len(r.columns))
	r.places = r.places[:0]
	for i := range row {
		r.places = append(r.places, &row[i])
	}
	if err := r.rows.Scan(r.places...); err != nil {
		return nil, r.explain(err)
	}
	return row, nil
}

func (r *standardRows) Close() { _, _ = r.rows.Close(), r.prepared.Close() }
