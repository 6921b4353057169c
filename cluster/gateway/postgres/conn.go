package postgres

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"runtime/debug"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// closeTimeout is how long a client has to read the error that ends its connection.
const closeTimeout = time.Second

// conn is one connection.
type conn struct {
	// Other goroutines use these too.
	server    *server
	socket    net.Conn
	key       pgproto3.BackendKeyData
	ctx       context.Context // its cause is a *disconnect
	cancel    context.CancelCauseFunc
	principal atomic.Pointer[caller.Principal]        // nil without authentication
	running   atomic.Pointer[context.CancelCauseFunc] // cancels the statement; nil between statements
	cutOff    atomic.Bool                             // the log has named the client

	stream net.Conn // socket, or TLS over it
	in     *bufio.Reader
	out    []byte
	remote string
	watch  disconnectWatch
	memory memory

	session    pgcatalog.Session // without the settings
	started    bool              // startup is over
	skipping   bool              // the extended protocol has failed, and ignores messages until Sync
	initial    *settings         // what RESET returns to
	reported   *settings         // what the client knows
	settings   scopedSettings
	tx         transaction
	statements map[string]*statement
	portals    map[string]*portal
	lastPortal uint64 // the number of the newest portal
	retained   int    // bytes of statements, portals and savepoints
}

func newConn(s *server, socket net.Conn) *conn {
	c := &conn{
		server: s, socket: socket, stream: socket, remote: socket.RemoteAddr().String(),
		statements: map[string]*statement{}, portals: map[string]*portal{},
	}
	c.in = bufio.NewReaderSize(watchedReader{socket, &c.memory}, readBufferBytes)
	c.ctx, c.cancel = context.WithCancelCause(context.Background())
	return c
}

// run serves the connection until it ends.
func (c *conn) run() Cause {
	c.recovering(func() { c.end(c.serve()) })
	for name := range c.portals {
		c.recovering(func() { c.closePortal(name) })
	}
	c.recovering(c.tx.releaseSnapshot)
	c.memory.endMessage()
	c.memory.kept.Release()
	c.memory.unnamed.Release()
	ending, _ := errors.AsType[*disconnect](context.Cause(c.ctx))
	if ending.err != nil {
		c.sendFatal(ending)
	}
	listener.Abort(c.socket)
	reported := !c.started || c.cutOff.Load() // the listener reports failed startups, in aggregate
	if !reported && ending.cause != CauseClient && ending.cause != CauseDrain {
		c.server.Logger.Warn("postgres connection ended", "remote", c.remote, "cause", string(ending.cause), "err", ending.err)
	}
	return ending.cause
}

func (c *conn) recovering(f func()) {
	defer func() {
		if p := recover(); p != nil {
			c.server.Logger.Error("postgres connection panicked", "remote", c.remote, "panic", p, "stack", string(debug.Stack()))
			c.end(fatal(CausePanic, internalError, "the connection has ended with a panic; please report it with the node's log"))
		}
	}()
	f()
}

func (c *conn) sendFatal(ending *disconnect) {
	c.send(errorResponse("FATAL", ending.err))
	_ = c.socket.SetDeadline(time.Now().Add(closeTimeout))
	if _, err := c.stream.Write(c.out); err == nil && ending.cause == CauseMalformed {
		_, _ = io.Copy(io.Discard, c.in) // closing with unread input resets the connection, and the client loses the error
	}
}

// end interrupts whatever the connection does. The first error wins. Any goroutine may call it.
func (c *conn) end(err error) {
	ending, ok := errors.AsType[*disconnect](err)
	if !ok {
		ending = &disconnect{CauseLogin, err} // only startup returns other errors
	}
	c.cancel(ending)
	_ = c.socket.SetDeadline(longAgo)
}

func (c *conn) serve() error {
	if err := c.startup(); err != nil {
		return err
	}
	for {
		message, err := c.receiveOrExpire()
		if err != nil {
			return err
		}
		switch message.(type) {
		case *pgproto3.Terminate:
			return errClientClosed
		case *pgproto3.Sync:
			c.skipping = false
			c.ready()
		default:
			if !c.skipping {
				c.handle(message)
			}
		}
		c.memory.endMessage()
		if len(c.out) >= writeBufferBytes {
			c.flush()
		}
	}
}

func (c *conn) handle(message pgproto3.FrontendMessage) {
	var err error
	switch m := message.(type) {
	case *pgproto3.Query:
		if err := c.simpleQuery(m.String); err != nil {
			c.fail(err)
		}
		c.ready()
	case *pgproto3.Parse:
		err = c.parse(m)
	case *pgproto3.Bind:
		if err = c.bind(m); err == nil {
			err = c.bindExecute(m)
		}
	case *pgproto3.Describe:
		if !c.describeExecute(m) {
			err = c.describe(m)
		}
	case *pgproto3.Execute:
		c.memory.endMessage() // the query may run for long
		err = c.execute(m)
	case *pgproto3.Close:
		err = c.close(m)
	case *pgproto3.Flush:
		c.flush()
	}
	if err != nil {
		c.skipping = true
		c.fail(err)
		c.flush()
	}
}

// fail reports the error of a statement, and fails its transaction.
func (c *conn) fail(err error) {
	if c.ctx.Err() != nil {
		return // the client gets the reason why the connection ends
	}
	response := errorResponse("ERROR", err)
	if c.tx.writes > 0 {
		response.Detail = "The earlier statements of this transaction have taken effect, and are not undone."
	}
	c.server.Observer.Failed(response.Code)
	c.send(response)
	if c.tx.explicit {
		c.tx.failed = true
	} else {
		c.restore(c.tx.start)
	}
}

// ready ends a request, and its implicit transaction.
func (c *conn) ready() {
	if c.ctx.Err() != nil {
		return
	}
	if !c.tx.explicit {
		c.endTransaction()
	}
	c.reportSettings()
	c.send(&pgproto3.ReadyForQuery{TxStatus: c.tx.status()})
	c.flush()
	if len(c.out) == 0 && cap(c.out) > idleBufferBytes {
		c.out = nil
	}
}

func (c *conn) who() caller.Who {
	return caller.Who{ClientID: c.settings.current.values["application_name"], Remote: c.remote, Principal: c.principal.Load()}
}

// request returns a request to the engine with the connection's principal and settings.
func (c *conn) request(text string) statements.Request {
	current := c.settings.current
	r := statements.Request{Who: c.who(), Text: text, Dialect: syntax.Postgres, Properties: current.properties, Session: c.session}
	r.Session.Settings, r.Session.Zone = current.values, current.zone
	r.Snapshot = c.snapshot()
	return r
}
