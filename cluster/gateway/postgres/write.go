package postgres

import (
	"context"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// write has the engine execute a statement that changes the cluster.
func (c *conn) write(p *portal) (tag string, err error) {
	tag = writeTag(p.parsed)
	if c.settings.current.values[readOnlySetting] == "on" {
		return "", errorf(readOnlyTransaction, "cannot execute %s in a read-only transaction", tag)
	}
	var results []statements.Result
	err = c.call(func(ctx context.Context) (err error) {
		request := c.portalRequest(p)
		request.Progress = func(note string) {
			c.notice(note)
			c.flush()
		}
		if tag == "INSERT" {
			if err := c.throttle(ctx, producing); err != nil {
				return err
			}
			c.charge(listener.Use{Produced: len(request.Text) + p.valueBytes(), Deferred: true})
		}
		if results, err = c.server.engine.Execute(ctx, request); err != nil && ctx.Err() != nil {
			c.tx.writes++
			c.warn(warning, "the interrupted statement may have taken effect")
		}
		return err
	})
	if err != nil {
		return "", err
	}
	c.tx.writes++
	result := results[0]
	if tag == "INSERT" {
		tag = countTag("INSERT 0", result.Rows)
	}
	if result.Rows == 0 && result.Message != "" {
		c.notice(result.Message)
	}
	c.notice(result.Notes...)
	return tag, nil
}

func writeTag(parsed syntax.Statement) string {
	switch st := parsed.(type) {
	case *syntax.Insert:
		return "INSERT"
	case *syntax.Create:
		return "CREATE " + sourceKeyword(st.Table)
	case *syntax.Drop:
		return "DROP " + sourceKeyword(st.Table)
	case *syntax.CreateView:
		return "CREATE " + viewKeyword(st.Materialized)
	case *syntax.DropView:
		return "DROP " + viewKeyword(st.Materialized)
	case *syntax.Connector:
		return st.Verb + " CONNECTOR"
	case *syntax.Control:
		return st.Verb
	}
	return "OK"
}
