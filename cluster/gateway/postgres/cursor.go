package postgres

import (
	"context"
	"errors"
	"iter"
	"math"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// allRows is the limit of a read that does not suspend its query.
const allRows = math.MaxInt64

// encoder appends the message for a row.
type encoder func(dst []byte, r row.Row) []byte

// cursor is a started query. It implements statements.Rows by writing to the connection's buffer, so it holds no rows: when the
// client has got as many as it asked for, the query is suspended inside Row.
type cursor struct {
	conn   *conn
	portal *portal
	ctx    context.Context
	cancel context.CancelCauseFunc

	// These are nil unless the query runs as a coroutine.
	resume func() (struct{}, bool)
	stop   func()
	yield  func(struct{}) bool

	// These belong to the current read.
	encode    encoder
	left      int64
	uncharged int // bytes of rows

	push    bool
	flagged row.Row // a buffer for a row with deletedColumn
	done    bool
	err     error
}

var errCursorClosed = errors.New("the cursor is closed")

// advance starts or resumes a portal's query, sends at most limit rows, and returns their number.
func (c *conn) advance(p *portal, limit int64, encode encoder) (int64, error) {
	switch {
	case p.cursor == nil:
		p.cursor = newCursor(c, p, limit != allRows)
	case p.cursor.err != nil:
		return 0, errorf(notInPrerequisiteState, "the cursor's query has failed; close the cursor")
	case p.cursor.done, limit == 0:
		return 0, nil
	}
	q := p.cursor
	q.encode, q.left = encode, limit
	err := c.interruptible(q.ctx, q.cancel, q.read)
	q.charge()
	if err != nil || q.done {
		q.close()
		q.err = err
	}
	return limit - q.left, err
}

func newCursor(c *conn, p *portal, suspends bool) *cursor {
	q := &cursor{conn: c, portal: p}
	q.ctx, q.cancel = c.statementContext()
	if suspends {
		q.resume, q.stop = iter.Pull(func(yield func(struct{}) bool) {
			q.yield = yield
			q.run()
		})
	}
	return q
}

func (q *cursor) read() error {
	if err := q.conn.throttle(q.ctx, fetching); err != nil {
		return err
	}
	if q.resume != nil {
		q.resume()
	} else {
		q.run()
	}
	return q.err
}

func (q *cursor) run() {
	defer func() { q.done = true }()
	if q.portal.report != nil {
		q.err = q.runReport()
		return
	}
	q.conn.tx.queried = true
	ending, err := q.conn.server.engine.Query(q.ctx, q.conn.portalRequest(q.portal), q)
	q.conn.warn(warning, ending.Notes...) // records that could not be read, and the like
	if q.push && err == nil && ending.Message != "" {
		q.conn.notice(ending.Message)
	}
	if ending.Closed && !q.push && err == nil { // a driver would take the rows so far for the whole result
		err = errorf(queryCanceled, "the query was terminated")
	}
	q.err = err
}

func (q *cursor) runReport() error {
	rows, err := q.portal.report.rows(q.ctx, q.conn.portalRequest(q.portal))
	if err == nil && q.yield != nil { // a suspended portal keeps them
		lease := q.conn.memory.kept.Sibling()
		defer lease.Release()
		err = lease.Take(q.ctx, rowBytes(rows...), "the rows of a portal")
	}
	if err == nil {
		err = q.suspendIfFull()
	}
	for i := 0; i < len(rows) && err == nil; i++ {
		err = q.Row(rows[i], false)
	}
	return err
}

// close ends the query, and waits for it.
func (q *cursor) close() {
	q.cancel(errCursorClosed)
	if q.stop != nil {
		q.stop()
	}
	q.done = true
}

// Begin implements statements.Rows.
func (q *cursor) Begin(h statements.Header) error {
	q.push = h.Push
	q.conn.notice(h.Notes...)
	if h.Push && q.left == allRows && isUnlimited(q.portal.parsed) && q.conn.who().ClientID == "psql" {
		q.conn.notice("psql shows rows only when a query ends; write a LIMIT, or COPY (SELECT …) TO STDOUT")
	}
	if err := q.Flush(); err != nil {
		return err
	}
	return q.suspendIfFull()
}

// Warn sends a warning that arises while a push query runs.
func (q *cursor) Warn(text string) error {
	q.conn.warn(warning, text)
	return q.Flush()
}

func isUnlimited(parsed syntax.Statement) bool {
	switch st := parsed.(type) {
	case *syntax.Query:
		return st.Limit == nil
	case *syntax.Print:
		return st.Limit < 0
	}
	return false
}

// Row implements statements.Rows.
func (q *cursor) Row(r row.Row, deleted bool) error {
	if q.ctx.Err() != nil {
		return context.Cause(q.ctx)
	}
	if len(r) < len(q.portal.columns) {
		q.flagged = append(append(q.flagged[:0], r...), row.FromBool(deleted))
		r = q.flagged
	}
	before := len(q.conn.out)
	q.conn.out = q.encode(q.conn.out, r)
	q.uncharged += len(q.conn.out) - before
	q.left--
	if len(q.conn.out) >= writeBufferBytes {
		if err := q.write(); err != nil {
			return err
		}
	}
	return q.suspendIfFull()
}

// Flush implements statements.Rows. The rows of a query that ends wait for the rest of their response.
func (q *cursor) Flush() error {
	if !q.push {
		return nil
	}
	return q.write()
}

func (q *cursor) write() error {
	q.conn.flush()
	q.charge()
	return q.conn.throttle(q.ctx, fetching)
}

func (q *cursor) charge() {
	q.conn.charge(listener.Use{Fetched: q.uncharged, Deferred: true})
	q.uncharged = 0
}

func (q *cursor) suspendIfFull() error {
	if q.left == 0 && !q.yield(struct{}{}) {
		return errCursorClosed
	}
	return nil
}
