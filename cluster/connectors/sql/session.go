package sql

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
)

const (
	connectLimit = 30 * time.Second
	maxListed    = 1_000_000 // rows of a result set that is read into memory
)

// session is the connection of one task attempt.
type session struct {
	*Dialect

	conn    Conn
	timeout time.Duration
	// ctx is the context of all statements, since a result set may be read over several calls.
	ctx context.Context
	end context.CancelCauseFunc
}

func (s *session) open(ctx context.Context, dialects []Dialect, t connect.Task, writing bool) error {
	d, a, problems := locate(dialects, t.Config)
	if problems != nil {
		return connect.Fatal(problems[0])
	}
	s.Dialect, s.timeout = d, t.Config.Duration("query.timeout.ms")
	s.ctx, s.end = context.WithCancelCause(ctx)
	connecting, stop := context.WithTimeout(ctx, min(connectLimit, s.timeout))
	defer stop()
	conn, err := d.Open(connecting, t, a, writing)
	if err != nil {
		return fmt.Errorf("connect to %s: %w", a.Server+a.File, err)
	}
	s.conn = conn
	return nil
}

// bounded runs work, and ends the session if ctx ends or the database does not respond in time.
func (s *session) bounded(ctx context.Context, work func() error) error {
	return s.within(ctx, s.timeout, work)
}

func (s *session) within(ctx context.Context, limit time.Duration, work func() error) error {
	defer context.AfterFunc(ctx, func() { s.end(ctx.Err()) })()
	defer time.AfterFunc(limit, func() {
		s.end(fmt.Errorf("the database has not answered in %v: look for a lock or a missing index, or raise query.timeout.ms", limit))
	}).Stop()
	err := work()
	if err != nil && s.ctx.Err() != nil {
		return context.Cause(s.ctx)
	}
	return err
}

func (s *session) close() error {
	if s.end != nil {
		s.end(nil)
	}
	conn := s.conn
	s.conn = nil
	if conn == nil {
		return nil
	}
	return conn.Close()
}

func (s *session) exec(st *statement) (int64, error) {
	return s.conn.Exec(s.ctx, string(st.text), st.args...)
}

// all reads a short result set into memory.
func (s *session) all(text string, args ...any) (columns []Column, all [][]any, err error) {
	rows, err := s.conn.Query(s.ctx, text, args...)
	if err != nil {
		return nil, nil, err
	}
	defer rows.Close()
	for len(all) < maxListed {
		row, err := rows.Next()
		if row == nil {
			return rows.Columns(), all, err
		}
		all = append(all, row)
	}
	s.end(errors.New("the database answers without end"))
	return nil, nil, context.Cause(s.ctx)
}

// transaction runs work in a transaction. The session stays usable after an error marked by connect.Unfit.
func (s *session) transaction(work func() error) error {
	if _, err := s.conn.Exec(s.ctx, s.Begin); err != nil {
		return err
	}
	err := work()
	if err == nil {
		_, err = s.conn.Exec(s.ctx, "COMMIT")
	}
	if err != nil {
		_, _ = s.conn.Exec(s.ctx, "ROLLBACK") // it fails where the transaction or the connection has ended already
	}
	return err
}

// describe returns the columns and the primary key of a table. Error: ErrNoTable.
func (s *session) describe(n tableName) (columns []Column, key []string, err error) {
	var rows [][]any
	if columns, _, err = s.all("SELECT * FROM " + s.table(n) + " WHERE 1 = 0"); err == nil {
		_, rows, err = s.all(s.Key, n.schema, n.name)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("inspect the table %q: %w", n, err)
	}
	for _, row := range rows {
		key = append(key, cellText(row[0]))
	}
	return columns, key, nil
}
