package postgres

import (
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

const repeatableRead = "repeatable read"

func (c *conn) isRepeatable() bool {
	return c.settings.current.values[isolationSetting] == repeatableRead
}

// snapshot returns that of the transaction, or nil below REPEATABLE READ.
func (c *conn) snapshot() *statements.Snapshot {
	if !c.isRepeatable() {
		return nil
	}
	if c.tx.snapshot == nil {
		c.tx.snapshot = &statements.Snapshot{}
	}
	return c.tx.snapshot
}

func (t *transaction) releaseSnapshot() {
	if t.snapshot != nil {
		t.snapshot.Release()
	}
}

// checkIsolation refuses to begin or end REPEATABLE READ in the middle of a transaction.
func (c *conn) checkIsolation(level string) error {
	if (level == repeatableRead) != c.isRepeatable() && (c.tx.queried || c.tx.writes > 0 || len(c.tx.savepoints) > 0) {
		return syntax.Codef(activeTransaction, syntax.Pos{},
			"the isolation level must be set before the first query or savepoint of a transaction")
	}
	return nil
}

// receiveOrExpire is receive. Meanwhile it releases a snapshot that no query has read for CursorTimeout.
func (c *conn) receiveOrExpire() (pgproto3.FrontendMessage, error) {
	s := c.tx.snapshot
	if s == nil || s.LastRead().IsZero() {
		return c.receive()
	}
	expired := make(chan struct{})
	timer := time.AfterFunc(c.server.CursorTimeout-time.Since(s.LastRead()), func() {
		defer close(expired)
		s.Release()
	})
	defer func() {
		if !timer.Stop() {
			<-expired
		}
	}()
	return c.receive()
}
