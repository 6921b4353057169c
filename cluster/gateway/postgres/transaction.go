package postgres

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// transaction is a transaction block, or else the implicit transaction of one request. It scopes settings and cursors, but not
// writes: those take effect at once.
type transaction struct {
	explicit, failed bool
	queried          bool
	snapshot         *statements.Snapshot // see conn.snapshot
	writes           int
	start            savepoint
	savepoints       []savepoint
}

// savepoint is the state that a rollback returns to.
type savepoint struct {
	name       string
	settings   scopedSettings
	lastPortal uint64
	writes     int
}

func (t *transaction) status() byte {
	switch {
	case t.failed:
		return 'E'
	case t.explicit:
		return 'T'
	}
	return 'I'
}

var (
	errNotUndone = errorf(featureNotSupported,
		"the writes of this transaction cannot be rolled back: each statement has taken effect at once")
	errNoSavepoints = errorf(noActiveTransaction, "savepoints exist only in a transaction; write BEGIN first")
)

// checkTransaction refuses all statements of a failed transaction but those that end it.
func (c *conn) checkTransaction(s *statement) error {
	if verb := s.verb(); !c.tx.failed || s.parsed == nil || verb == "COMMIT" || verb == "ROLLBACK" || verb == "ROLLBACK TO" {
		return nil
	}
	return errorf(inFailedTransaction, "the transaction has failed, and statements are ignored until ROLLBACK")
}

func (c *conn) begin(command *syntax.SessionCommand) error {
	if c.tx.explicit {
		c.warn(activeTransaction, "there is already a transaction in progress")
	}
	if err := c.setTransaction(command); err != nil {
		return err
	}
	c.tx.explicit = true
	return nil
}

func (c *conn) setTransaction(command *syntax.SessionCommand) error {
	for _, option := range command.Options {
		name, ok := map[string]string{"ISOLATION": isolationSetting, "READ ONLY": readOnlySetting}[option.Name.Text]
		if !ok {
			continue
		}
		if hasOption(command, "SESSION") {
			name = "default_" + name
		}
		if err := c.set(name, option.Value, false); err != nil {
			return err
		}
	}
	return nil
}

// finish runs COMMIT or ROLLBACK. The transaction is over even if it returns an error.
func (c *conn) finish(verb string) (tag string, err error) {
	if !c.tx.explicit {
		c.warn(noActiveTransaction, "there is no transaction in progress")
	}
	defer c.endTransaction()
	if verb == "COMMIT" && !c.tx.failed {
		return "COMMIT", nil
	}
	c.restore(c.tx.start)
	if c.tx.writes > 0 {
		return "", errNotUndone
	}
	return "ROLLBACK", nil
}

func (c *conn) restore(s savepoint) {
	c.settings = s.settings
	c.closePortalsAfter(s.lastPortal)
}

// endTransaction commits, and begins the next implicit transaction.
func (c *conn) endTransaction() {
	for name, p := range c.portals {
		if !p.hold {
			c.closePortal(name)
		}
	}
	c.keepSavepoints(0)
	c.tx.releaseSnapshot()
	c.settings.current = c.settings.committed
	c.tx = transaction{start: savepoint{settings: c.settings, lastPortal: c.lastPortal}}
}

// savepointBytes estimates the settings that a savepoint keeps.
const savepointBytes = 1024

func (c *conn) addSavepoint(name string) error {
	if !c.tx.explicit {
		return errNoSavepoints
	}
	if err := c.retain(footprint{sent: len(name) + savepointBytes}, "a savepoint"); err != nil {
		return err
	}
	c.tx.savepoints = append(c.tx.savepoints, savepoint{strings.Clone(name), c.settings, c.lastPortal, c.tx.writes})
	return nil
}

// keepSavepoints removes all but the oldest ones.
func (c *conn) keepSavepoints(count int) {
	for _, s := range c.tx.savepoints[count:] {
		c.release(footprint{sent: len(s.name) + savepointBytes})
	}
	c.tx.savepoints = slices.Delete(c.tx.savepoints, count, len(c.tx.savepoints))
}

func (c *conn) findSavepoint(name string) (int, error) {
	if !c.tx.explicit {
		return 0, errNoSavepoints
	}
	for i, s := range slices.Backward(c.tx.savepoints) {
		if s.name == name {
			return i, nil
		}
	}
	return 0, errorf(invalidSavepoint, "savepoint %.100q does not exist", name)
}

func (c *conn) releaseSavepoint(name string) error {
	at, err := c.findSavepoint(name)
	if err == nil {
		c.keepSavepoints(at)
	}
	return err
}

func (c *conn) rollbackTo(name string) error {
	at, err := c.findSavepoint(name)
	if err != nil {
		return err
	}
	if c.tx.writes > c.tx.savepoints[at].writes {
		return errNotUndone
	}
	c.restore(c.tx.savepoints[at])
	c.keepSavepoints(at + 1)
	c.tx.failed = false
	return nil
}
