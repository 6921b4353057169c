package postgres

import (
	"context"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// command runs a statement that sends no DataRow, and returns its command tag.
func (c *conn) command(p *portal) (tag string, err error) {
	switch st := p.parsed.(type) {
	case *syntax.SessionCommand:
		return c.sessionCommand(p, st)
	case *syntax.Flush: // it writes nothing, so a read-only transaction may use it
		return "FLUSH", c.call(func(ctx context.Context) error {
			_, err := c.server.engine.Execute(ctx, c.portalRequest(p))
			return err
		})
	case *syntax.Set:
		if st.Unset {
			return "SET", c.reset(st.Key, st.Local)
		}
		return "SET", c.set(st.Key, st.Value, st.Local)
	}
	return c.write(p)
}

func (c *conn) sessionCommand(p *portal, command *syntax.SessionCommand) (tag string, err error) {
	switch name := folded(command.Name); command.Verb {
	case "BEGIN":
		return "BEGIN", c.begin(command)
	case "SET TRANSACTION":
		return "SET", c.setTransaction(command)
	case "COMMIT", "ROLLBACK":
		return c.finish(command.Verb)
	case "SAVEPOINT":
		return "SAVEPOINT", c.addSavepoint(name)
	case "RELEASE":
		return "RELEASE", c.releaseSavepoint(name)
	case "ROLLBACK TO":
		return "ROLLBACK", c.rollbackTo(name)
	case "DECLARE":
		return "DECLARE CURSOR", c.declare(p, command)
	case "CLOSE":
		return c.closeCursor(name)
	case "DEALLOCATE":
		return c.deallocate(name)
	case "DISCARD":
		return c.discard(name)
	case "COPY":
		if command.Query == nil {
			return c.copyIn(p, command)
		}
		return c.copyOut(p, command)
	case "RESET":
		if name != "" {
			return "RESET", c.reset(name, false)
		}
		c.resetAll()
		return "RESET", nil
	case "PREPARE":
		return "PREPARE", c.prepareCommand(p, command)
	case "EXECUTE":
		return c.executeCommand(command)
	case "LOCK":
		return "LOCK TABLE", c.lock(command)
	case "SET CONSTRAINTS": // none is deferrable
		return "SET CONSTRAINTS", nil
	case "UNLISTEN": // pools send it, and there is no LISTEN
		return "UNLISTEN", nil
	}
	return "", errorf(featureNotSupported, "%s is not supported", command.Verb)
}

// folded returns a name as the protocol's messages spell it.
func folded(n syntax.Name) string {
	if n.Quoted {
		return n.Text
	}
	return strings.ToLower(n.Text)
}

func hasOption(command *syntax.SessionCommand, name string) bool {
	return slices.ContainsFunc(command.Options, func(o syntax.Property) bool { return o.Name.Text == name })
}

// lock checks that the tables exist and may be read. In PostgreSQL, ACCESS SHARE also delays a DROP, which it does not here.
func (c *conn) lock(command *syntax.SessionCommand) error {
	if !c.tx.explicit {
		return errorf(noActiveTransaction, "a lock ends with its transaction; write BEGIN first")
	}
	return c.call(func(ctx context.Context) error {
		for _, table := range command.Options {
			if _, err := c.server.engine.Prepare(ctx, c.request("SELECT 1 FROM "+table.Value)); err != nil {
				return unlocated(err)
			}
		}
		return nil
	})
}

func (c *conn) closeCursor(name string) (tag string, err error) {
	if name == "" {
		c.closePortalsAfter(0)
		return "CLOSE CURSOR ALL", nil
	}
	_, err = c.findPortal(name)
	c.closePortal(name)
	return "CLOSE CURSOR", err
}

func (c *conn) deallocate(name string) (tag string, err error) {
	if name == "" {
		c.deallocateAll()
		return "DEALLOCATE ALL", nil
	}
	_, err = c.findStatement(name)
	c.closeStatement(name)
	return "DEALLOCATE", err
}

func (c *conn) deallocateAll() {
	for name := range c.statements {
		if name != "" {
			c.closeStatement(name)
		}
	}
}

func (c *conn) discard(what string) (tag string, err error) {
	switch {
	case what == "plans", what == "sequences", what == "temp", what == "temporary":
		return "DISCARD " + strings.ToUpper(what), nil
	case what != "":
		return "", errorf(syntaxError, "DISCARD takes ALL, PLANS, SEQUENCES or TEMP")
	case c.tx.explicit:
		return "", errorf(activeTransaction, "DISCARD ALL cannot run in a transaction")
	}
	c.closePortalsAfter(0)
	c.deallocateAll()
	c.resetAll()
	return "DISCARD ALL", nil
}
