package postgres

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// write has the engine execute a statement that changes the cluster.
func (c *conn) write(p *portal) (tag string, err error) {
	var result statements.Result
	err = c.call(func(ctx context.Context) (err error) {
		result, err = c.executeStatement(ctx, p.parsed, c.portalRequest(p), p.valueBytes())
		return err
	})
	if tag = writeTag(p.parsed); countsRows(p.parsed) {
		tag = countTag(rowsTag(tag), result.Rows)
	}
	return tag, err
}

// executeStatement is executeWrite for a statement that has all of its data. valueBytes is the size of its parameters.
func (c *conn) executeStatement(ctx context.Context, parsed syntax.Statement, request statements.Request, valueBytes int,
) (statements.Result, error) {
	request.Progress = func(note string) {
		c.notice(note)
		c.flush()
	}
	verb, _ := syntax.WritesRows(parsed)
	w := &pendingWrite{tag: writeTag(parsed), writesRows: verb != "", sentBytes: len(request.Text) + valueBytes, complete: true}
	w.reportsDoubt = reportsDoubt(parsed)
	return c.executeWrite(ctx, w, func() (statements.Result, error) {
		results, err := c.server.engine.Execute(ctx, request)
		if err != nil {
			return statements.Result{}, err
		}
		return results[0], nil
	})
}

// pendingWrite describes a statement that changes the cluster. A COPY updates it as its data arrives.
type pendingWrite struct {
	tag        string
	writesRows bool // it counts against the quota of produced bytes
	sentBytes  int  // of the statement, and of the data that has been charged since
	complete   bool // the engine has all of its data, and so may commit it

	reportsDoubt bool // see the function of that name
}

// reportsDoubt is true for a statement that has had no effect if it fails, unless its error is completionUnknown.
func reportsDoubt(parsed syntax.Statement) bool {
	switch st := parsed.(type) {
	case *syntax.Refresh: // it only waits
		return true
	case *syntax.Modify:
		return st.Verb != "TRUNCATE" // that empties one table after the other
	case *syntax.Insert:
		return st.OnConflict != nil
	}
	return false
}

// isInDoubt reports whether the engine does not know a statement's outcome. It cannot use errorResponse, which prefers the code of an
// interruption among the causes.
func isInDoubt(err error) bool {
	return slices.ContainsFunc(syntax.Errors(err), func(e *syntax.Error) bool { return e.Code == completionUnknown })
}

// mayHaveTakenEffect is for a statement that has failed after its interruption.
func (w *pendingWrite) mayHaveTakenEffect(err error) bool {
	if w.reportsDoubt && !errors.Is(err, fault.Closing) { // a closing node replaces the statement's own error
		return isInDoubt(err)
	}
	return w.complete
}

// executeWrite is the only way in which a connection changes the cluster. It keeps the rules of the transaction and the quota around
// run, and sends the notices of its result.
func (c *conn) executeWrite(ctx context.Context, w *pendingWrite, run func() (statements.Result, error)) (statements.Result, error) {
	if err := c.checkWrite(w.tag); err != nil {
		return statements.Result{}, err
	}
	if w.writesRows {
		if err := c.throttle(ctx, producing); err != nil {
			return statements.Result{}, err
		}
		c.charge(listener.Use{Produced: w.sentBytes, Deferred: true})
	}
	result, err := run()
	switch {
	case err != nil && ctx.Err() != nil && w.mayHaveTakenEffect(err):
		c.tx.writes++
		c.warn(warning, "the interrupted statement may have taken effect")
	case err == nil, isInDoubt(err):
		c.tx.writes++
	}
	if err != nil {
		return result, err
	}
	if int(result.WrittenBytes) > w.sentBytes { // a short UPDATE may write much, and so may defaults
		c.charge(listener.Use{Produced: int(result.WrittenBytes) - w.sentBytes, Deferred: true})
	}
	if !w.writesRows && result.Message != "" {
		c.notice(result.Message)
	}
	c.notice(result.Notes...)
	return result, nil
}

// checkWrite refuses a write in a transaction that only reads. At REPEATABLE READ it would take effect at once, unseen by the
// transaction, and on rows that others may have changed since it has read them.
func (c *conn) checkWrite(tag string) error {
	switch {
	case c.isRepeatable() && !c.tx.explicit:
		return errorf(readOnlyTransaction, "cannot execute %s at REPEATABLE READ, which only reads; "+
			"SET default_transaction_isolation = 'read committed' first, or write after BEGIN ISOLATION LEVEL READ COMMITTED", tag)
	case c.isRepeatable():
		return errorf(readOnlyTransaction, "cannot execute %s in a REPEATABLE READ transaction, which only reads; "+
			"end it, and write after BEGIN ISOLATION LEVEL READ COMMITTED", tag)
	case c.settings.current.values[readOnlySetting] == "on":
		return errorf(readOnlyTransaction, "cannot execute %s in a read-only transaction", tag)
	}
	return nil
}

// returningReport presents the rows of RETURNING, of a statement whose types are known.
func (c *conn) returningReport(s *statement) *report {
	return &report{rowsTag(writeTag(s.parsed)), s.prepared.Columns, func(ctx context.Context, r statements.Request) ([]row.Row, error) {
		result, err := c.executeStatement(ctx, s.parsed, r, (&portal{values: r.Parameters}).valueBytes())
		return result.Returned, err
	}}
}

// countsRows reports whether a statement's command tag ends with a number.
func countsRows(parsed syntax.Statement) bool {
	switch st := parsed.(type) {
	case *syntax.Insert:
		return true
	case *syntax.Modify:
		return st.Verb != "TRUNCATE"
	}
	return false
}

// rowsTag adds the OID that PostgreSQL has kept in the tag of INSERT.
func rowsTag(verb string) string { return choose(verb == "INSERT", "INSERT 0", verb) }
