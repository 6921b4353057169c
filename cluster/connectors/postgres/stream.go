package postgres

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// statusEvery is far below wal_sender_timeout. Each status requests a keep-alive, so a silent server is dead.
const statusEvery = time.Second

var errBroken = errors.New("the server has sent a message that is not of pgoutput")

func buffered(r io.Reader) io.Reader { return bufio.NewReaderSize(r, 64<<10) }

// deadlineConn is a connection with deadlines on its reads and writes.
type deadlineConn struct{ net.Conn }

func (c deadlineConn) Read(b []byte) (int, error) {
	if err := c.SetReadDeadline(time.Now().Add(queryTimeout)); err != nil {
		return 0, err
	}
	return c.Conn.Read(b)
}

func (c deadlineConn) send(m pgproto3.FrontendMessage) error {
	b, err := m.Encode(nil)
	if err == nil {
		err = c.SetWriteDeadline(time.Now().Add(queryTimeout))
	}
	if err == nil {
		_, err = c.Write(b)
	}
	return err
}

// stream is the state of one Follow.
type stream struct {
	d      *database
	log    *capture.Log
	tables map[uint32]*table // nil for a table that the settings exclude

	columns map[uint32][]attribute  // as last described
	renamed map[uint32]capture.Name // captured tables that the log has under another name
	leaf    uint32                  // the last relation described; a partition comes after its table and before its first change

	reloads map[uint32]*reload // by table

	within bool // inside a transaction
	empty  bool // it has had no change yet
	xid    uint32
	time   time.Time
	room   [2]capture.Row
	origin [4]any
}

// Follow reads the slot. The server assembles each transaction, on disk if necessary, and sends it change by change.
func (d *database) Follow(ctx context.Context, from capture.Point, to *capture.Log) error {
	s := &stream{d: d, log: to, tables: map[uint32]*table{}, renamed: map[uint32]capture.Name{}, columns: map[uint32][]attribute{}}
	s.reloads = map[uint32]*reload{}
	return d.replicate(ctx, from.At, reader{handle: s.handle, confirmed: d.durable.Load, woken: to.Woken()})
}

// reader is what reads the slot.
type reader struct {
	handle    func(context.Context, *wire) error
	confirmed func() uint64   // the position to confirm; 0: none
	woken     <-chan struct{} // asks for a keep-alive; may be nil
}

// replicate passes the slot's messages to a reader until there is an error. The server starts at from, or at the slot's confirmed
// position if that is later.
func (d *database) replicate(ctx context.Context, from uint64, r reader) error {
	return whenFree(ctx, func() error {
		conn, err := d.connect(ctx, true)
		if err != nil {
			return err
		}
		// From here on one goroutine reads and one writes, which pgconn does not allow. After a slow write pgconn reads in the
		// background, and would take the first messages of the log unless SyncConn ends that.
		var taken *pgconn.HijackedConn
		if err = conn.SyncConn(ctx); err == nil {
			taken, err = conn.Hijack()
		}
		if err != nil {
			disconnect(conn)
			return err
		}
		return d.read(ctx, deadlineConn{taken.Conn}, from, r)
	})
}

func (d *database) read(ctx context.Context, conn deadlineConn, from uint64, r reader) error {
	ctx, cancel := context.WithCancel(ctx)
	var helpers sync.WaitGroup
	defer helpers.Wait()
	defer cancel()
	helpers.Go(func() {
		<-ctx.Done()
		_ = conn.Close() // interrupts a blocked read or write
	})
	err := conn.send(&pgproto3.Query{String: fmt.Sprintf("START_REPLICATION SLOT %s LOGICAL %s (proto_version '1', publication_names %s)",
		quote(d.slot), formatLSN(from), capture.Quote(quote(d.publication), "'"))})
	in := pgproto3.NewFrontend(buffered(conn), io.Discard)
	in.SetMaxBodyLen(maxMessageBytes)
	for reporting := false; err == nil; {
		var m pgproto3.BackendMessage
		if m, err = in.Receive(); err != nil {
			return fmt.Errorf("read the slot %s: %w", d.slot, err)
		}
		switch m := m.(type) {
		case *pgproto3.CopyData:
			err = r.handle(ctx, &wire{rest: m.Data})
		case *pgproto3.CopyBothResponse:
			if !reporting {
				reporting = true
				helpers.Go(func() { d.sendStatuses(ctx, conn, r) })
			}
		case *pgproto3.ErrorResponse:
			err = pgconn.ErrorResponseToPgError(m)
		case *pgproto3.CopyDone, *pgproto3.CommandComplete, *pgproto3.ReadyForQuery:
			err = errors.New("the server has ended the replication")
		}
	}
	return err
}

// sendStatuses keeps running while backpressure blocks the reader. Otherwise the server would close the connection.
func (d *database) sendStatuses(ctx context.Context, conn deadlineConn, r reader) {
	tick := time.NewTicker(min(statusEvery, d.task.Config.Duration("table.poll.interval.ms")))
	defer tick.Stop()
	for wantsReply := true; ; {
		if conn.send(&pgproto3.CopyData{Data: standbyStatus(r.confirmed(), d.task.Now(), wantsReply)}) != nil {
			return // the reader learns of it too
		}
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			wantsReply = true
		case <-r.woken:
			wantsReply = true
		case <-d.report:
			wantsReply = false
		}
	}
}

func (s *stream) handle(ctx context.Context, w *wire) error {
	kind, at, _ := w.byte(), w.uint64(), w.uint64()
	switch {
	case w.broken:
		return errBroken
	case kind == 'k':
		if w.byte() != 0 {
			s.d.askForStatus()
		}
		if s.within {
			return nil
		}
		// This advances the slot while only other tables and databases are written.
		return s.log.Passed(ctx, capture.Point{At: at, Note: s.d.system})
	case kind != 'w':
		return errBroken
	}
	w.uint64() // when it was sent
	s.origin[3] = int64(at)
	switch kind := w.byte(); kind {
	case 'B':
		commit := w.uint64()
		s.time, s.xid, s.within, s.empty = w.time(), w.uint32(), true, true
		if !w.broken {
			s.origin[2] = int64(s.xid)
			return s.log.Begin(capture.Point{At: commit, Note: s.d.system})
		}
	case 'C':
		_, _, end := w.byte(), w.uint64(), w.uint64()
		s.within = false
		if !w.broken {
			if err := s.checkReloads(ctx); err != nil {
				return err
			}
			return s.log.Passed(ctx, capture.Point{At: end, Note: s.d.system})
		}
	case 'R':
		if r := w.relation(); !w.broken {
			return s.learn(ctx, r)
		}
	case 'I':
		return s.change(ctx, w, change.OpCreate)
	case 'U':
		return s.change(ctx, w, change.OpUpdate)
	case 'D':
		return s.change(ctx, w, change.OpDelete)
	case 'T':
		for n, _ := w.uint32(), w.byte(); n > 0; n-- {
			if err := s.change(ctx, w, change.OpTruncate); err != nil {
				return err
			}
		}
		return nil
	case 'Y', 'O', 'M': // type names, origins and logical messages
		return nil
	}
	return errBroken
}

func (s *stream) learn(ctx context.Context, r relation) (err error) {
	s.leaf = r.oid
	delete(s.renamed, r.oid)
	for n, facts := range s.log.Tables {
		if n != r.name && facts[factTable] == formatOID(r.oid) {
			s.renamed[r.oid] = n
		}
	}
	s.tables[r.oid] = nil
	if !s.d.settings.Takes(r.name) {
		return nil
	}
	if !slices.Equal(s.columns[r.oid], r.columns) { // it may have been altered
		s.columns[r.oid] = r.columns
		s.log.LookSoon()
		var names []string
		for _, c := range r.columns {
			names = append(names, c.name)
		}
		if err := s.log.NoteColumns(ctx, r.name, names, nil); err != nil {
			return err
		}
		if err := s.checkColumnOrder(ctx, r); err != nil {
			return err
		}
		if err := s.noteTypes(ctx, r); err != nil {
			return err
		}
	}
	t, err := s.d.describe(ctx, r)
	if err == nil {
		t.KeyOnly = !r.full
	}
	if err == nil && r.full {
		var key resultSet
		key, err = s.d.query(ctx, keyColumns, formatOID(r.oid))
		t.takeKey(key)
	}
	s.tables[r.oid] = t
	return err
}

func (s *stream) change(ctx context.Context, w *wire, op string) error {
	oid := w.uint32()
	t, known := s.tables[oid]
	if !known || w.broken || !s.within {
		return errBroken
	}
	if s.empty {
		s.empty = false
		s.log.Identify(transactionID(s.xid, s.time))
	}
	if err := s.noteFacts(ctx, oid, t, op); err != nil {
		return err
	} else if t == nil {
		s.log.Skip(1)
		return nil
	}
	s.origin[0], s.origin[1] = t.db, t.schema
	e := capture.Event{Op: op, Time: s.time, Origin: s.origin[:]}
	if op != change.OpTruncate {
		e.Before, e.After = w.rows(&s.room, len(t.Columns))
		if w.broken || (e.After == nil) != (op == change.OpDelete) {
			return errBroken
		}
	}
	if op == change.OpUpdate && s.d.settings.Bool("reselect.unavailable.values") {
		if err := s.d.reselect(ctx, t, e.After, s.xid); err != nil {
			return fmt.Errorf("read a long value of %q: %w", t.Name, err)
		}
	}
	return s.log.Change(ctx, &t.Table, e)
}

// noteFacts records facts that the catalog may no longer show when it is read.
func (s *stream) noteFacts(ctx context.Context, oid uint32, t *table, op string) error {
	leaf := s.leaf
	s.leaf = 0
	if t != nil {
		s.noteReload(t.Name, oid, leaf, op)
	}
	if t != nil && op != change.OpTruncate && (leaf != 0 || !t.written) {
		t.written = true
		if err := s.log.Refute(ctx, t.Name, evidenceEmpty+formatOID(cmp.Or(leaf, oid))); err != nil {
			return err
		}
	}
	switch n, renamed := s.renamed[oid]; {
	case renamed:
		return s.log.Gap(ctx, n, capture.Gap{Why: "it was written under another name", Removed: op != change.OpCreate})
	case t == nil:
	case op == change.OpTruncate:
		if err := s.log.Note(ctx, t.Name, factTruncated); err != nil {
			return err
		}
		return s.log.Note(ctx, t.Name, factTruncated+formatOID(s.xid))
	case leaf != 0 && leaf != oid:
		return s.log.Note(ctx, t.Name, factLeaf+formatOID(leaf))
	}
	return nil
}

func formatOID(oid uint32) string { return strconv.FormatUint(uint64(oid), 10) }
