package postgres

// What a connection holds beyond its two small buffers is charged to three shares of the node's memory:
//
//	Options.Requests   a large message, from before it is read until its contents are charged to Queries
//	Options.Queries    syntax trees, prepared statements, portals and savepoints; the engine adds what its queries hold
//	Options.Responses  a large response, while it is written
//
// So neither a long query nor an idle cursor holds anything that a write on another listener needs.

import (
	"context"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/row"
)

// memory is the accounts of a connection. All are nil during startup, which has small messages and a deadline of its own.
type memory struct {
	message, output  *budget.Account
	parsing          *querymemory.Lease // the text and the syntax trees of the current message
	kept             *querymemory.Lease // see retain
	unnamed          *querymemory.Lease // the unnamed statement and portal, which stay small beside many named ones
	reading, writing *budget.Watch
}

// openMemory opens the accounts once the client is known, and the watches that cut it off when it stalls.
func (c *conn) openMemory() {
	s, m, who, socket := c.server, &c.memory, c.who(), listener.NewSocket(c.socket)
	name := querymemory.ClientOf(who)
	m.message, m.output, m.kept = s.Requests.Restricted(name), s.Responses.Account(name), querymemory.Open(s.Queries, who)
	m.parsing, m.unnamed = m.kept.Sibling(), m.kept.Sibling()

	cutOff := func(stall budget.Stall, what string, ending *disconnect) {
		if c.ctx.Err() != nil {
			return
		}
		client := listener.CutOff{Remote: who.Remote, ClientID: who.ClientID, Held: stall.Held, Why: fmt.Errorf("%s: %w", what, stall)}
		if who.Principal != nil {
			client.User = who.Principal.Name
		}
		s.cutOffs.Add(client)
		c.cutOff.Store(true)
		c.end(ending)
	}
	m.reading = m.message.Watch(s.MessageTimeout, func(stall budget.Stall) {
		cutOff(stall, "its message is incomplete", &disconnect{CauseTimeout, errorf(protocolViolation, "a message has not arrived: %v", stall)})
	}).Receiving(socket)
	m.writing = m.output.Watch(s.MessageTimeout, func(stall budget.Stall) {
		socket.DiscardOnClose()
		cutOff(stall, "its responses are unread", &disconnect{cause: CauseSlow})
	}).Also(m.message).WhileAwaited(m.kept.Account()).Sending(socket)
}

// endMessage releases what only the current message has needed.
func (m *memory) endMessage() {
	m.message.Release()
	m.parsing.Release()
}

// statementContext returns the context for a call of the engine, which then charges the connection's account.
func (c *conn) statementContext() (context.Context, context.CancelCauseFunc) {
	return context.WithCancelCause(querymemory.NewContext(c.ctx, c.memory.kept))
}

// take is Lease.Take with a wait that the client can cancel.
func (c *conn) take(lease *querymemory.Lease, bytes int64, what string) error {
	if lease.Try(bytes) {
		return nil
	}
	return c.call(func(ctx context.Context) error { return lease.Take(ctx, bytes, what) })
}

// footprint is the size of something that a connection keeps, in bytes.
type footprint struct {
	sent  int   // names, texts and parameters, which count against maxRetainedBytes
	built int64 // syntax trees and plans

	unnamed bool
}

func (m *memory) leaseFor(f footprint) *querymemory.Lease {
	if f.unnamed {
		return m.unnamed
	}
	return m.kept
}

// Estimates of memory, in bytes.
const (
	objectBytes = 512 // a statement or a portal without its contents
	valueBytes  = 32
)

func rowBytes(rows ...row.Row) (bytes int64) {
	for _, r := range rows {
		for _, v := range r {
			bytes += int64(valueBytes + len(v.Text))
		}
	}
	return bytes
}

// footprint is the size of a statement under a name.
func (s *statement) footprint(name string) footprint {
	const typeBytes = 64
	return footprint{
		sent:    len(name) + len(s.text) + typeBytes*(len(s.parameters)+len(s.columns)),
		built:   objectBytes + s.treeBytes + statements.BytesOf(s.prepared),
		unnamed: name == "",
	}
}

// retain counts what the connection keeps between messages, until release. It may wait for memory.
func (c *conn) retain(f footprint, what string) error {
	if c.retained+f.sent > maxRetainedBytes {
		return errorf(programLimitExceeded, "statements, cursors and savepoints may have %d bytes for each connection", maxRetainedBytes)
	}
	err := c.take(c.memory.leaseFor(f), int64(f.sent)+f.built, what)
	if err == nil {
		c.retained += f.sent
	}
	return err
}

func (c *conn) release(f footprint) {
	c.retained -= f.sent
	c.memory.leaseFor(f).Give(int64(f.sent) + f.built)
}

// watchedReader tells a connection's watch what arrives. It lies below TLS, which returns only whole records.
type watchedReader struct {
	from   io.Reader
	memory *memory
}

// Read implements io.Reader.
func (r watchedReader) Read(p []byte) (int, error) {
	n, err := r.from.Read(p)
	r.memory.reading.Moved(n)
	return n, err
}
