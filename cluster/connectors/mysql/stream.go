package mysql

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"time"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// tableIDBytes is the size of the table ID and flags that start the body of a table map event.
const tableIDBytes = 8

var errPartial = errors.New("the log has only a part of the row: its session did not have binlog_row_image=FULL, or logs parts of JSON")

var operations = map[replication.EnumRowsEventType]string{
	replication.EnumRowsEventTypeInsert: change.OpCreate, replication.EnumRowsEventTypeDelete: change.OpDelete,
	replication.EnumRowsEventTypeUpdate: change.OpUpdate, replication.EnumRowsEventTypeUnknown: change.OpUpdate, // of parts of JSON
}

// stream is the state of one Follow.
type stream struct {
	d        *database
	log      *capture.Log
	tables   map[capture.Name]*table
	checksum int // bytes at the end of each event

	next   *logPosition  // after the current transaction
	point  capture.Point // before it
	file   string
	gtid   any  // of the transaction, for origin
	within bool // inside a transaction
	open   bool // the transaction ends with a commit, not with its only statement

	taken map[capture.Name]bool // the selected tables that it has changed
	watch preparedWatch
}

// Follow reads the log as a replica does, event by event.
func (d *database) Follow(ctx context.Context, from capture.Point, to *capture.Log) error {
	at, err := parseLogPosition(from)
	if err != nil {
		return err
	}
	c, err := d.dump(ctx, at, d.serverID())
	if err != nil {
		return err
	}
	events, stop := readAhead(c)
	defer stop()
	s, parser := &stream{d: d, log: to, tables: map[capture.Name]*table{}, next: at, point: from}, d.parser()
	s.taken = map[capture.Name]bool{}
	s.beginXA()
	defer func() { d.followed = s.point.At }()
	for {
		var next rawEvent
		select {
		case next = <-events:
		case <-to.Woken():
			if !s.within { // otherwise the end of the transaction calls Passed
				if err := to.Passed(ctx, s.point); err != nil {
					return err
				}
			}
			continue
		}
		raw, err := next.bytes, next.err
		if isUnavailable(err) {
			return capture.Lost("the server has not the log after %.200q, most likely since it is purged (%v)", s.point.Note, err)
		} else if err != nil {
			return fmt.Errorf("read the log: %w", err)
		}
		e, err := parser.Parse(raw)
		if err != nil { // the library's error would reveal the rows
			return fmt.Errorf("an event after %.200q cannot be read: it is damaged, or its table has a type that is not known", s.point.Note)
		}
		if s.next.kind == byFile && e.Header.LogPos != 0 && e.Header.Timestamp != 0 { // other events are synthesized for this connection
			s.next.offset += uint64(e.Header.LogPos - uint32(s.next.offset))
		}
		if err := s.handle(ctx, e, s.checksum); err != nil {
			return err
		}
	}
}

// rawEvent is a result of connection.event.
type rawEvent struct {
	bytes []byte
	err   error
}

// readAhead reads a dump in a goroutine, so that its reader can be woken while the log is idle. stop closes the connection.
func readAhead(c *connection) (_ <-chan rawEvent, stop func()) {
	const ahead = 8
	events, stopped := make(chan rawEvent, ahead), make(chan struct{})
	var reading sync.WaitGroup
	reading.Go(func() {
		for e := (rawEvent{}); e.err == nil; {
			e.bytes, e.err = c.event()
			select {
			case events <- e:
			case <-stopped:
				return
			}
		}
	})
	return events, func() {
		close(stopped)
		c.close()
		reading.Wait()
	}
}

func (d *database) parser() *replication.BinlogParser {
	p := replication.NewBinlogParser()
	if p.SetFlavor(protocol.MySQLFlavor); d.mariadb {
		p.SetFlavor(protocol.MariaDBFlavor)
	}
	p.SetTimestampStringLocation(time.UTC)
	p.SetRenderJSONAsMySQLText(true)
	p.SetVerifyChecksum(true)
	p.SetPayloadDecoderConcurrency(1)
	// Rows of all tables are counted, so that their numbers do not depend on settings. But an error in an excluded table stops
	// nothing.
	p.SetRowsEventDecodeFunc(func(e *replication.RowsEvent, body []byte) error {
		err := e.Decode(body)
		if err != nil && e.Table != nil && !d.takes(nameOf(e.Table)) {
			return nil
		}
		return err
	})
	return p
}

func nameOf(e *replication.TableMapEvent) capture.Name {
	return capture.Name{Space: string(e.Schema), Table: string(e.Table)}
}

func (s *stream) handle(ctx context.Context, event *replication.BinlogEvent, checksum int) error {
	switch e := event.Event.(type) {
	case *replication.FormatDescriptionEvent:
		s.checksum = 0
		if e.ChecksumAlgorithm == replication.BINLOG_CHECKSUM_ALG_CRC32 {
			s.checksum = replication.BinlogChecksumLength
		}
	case *replication.RotateEvent:
		s.file = string(e.NextLogName)
		if s.next.kind == byFile {
			s.next.file, s.next.offset = s.file, e.Position
		}
	case *replication.HeartbeatEvent:
		s.d.lag.Store(0)
	case *replication.MariadbGTIDEvent:
		gtid := e.GTID.String()
		return s.begin(ctx, event.Header, gtid, transactionID(gtid, event.Header, 0), !e.IsStandalone(), func() error {
			s.next.domains[e.GTID.DomainID] = e.GTID
			return nil
		})
	case *replication.GTIDEvent:
		return s.beginMySQL(ctx, event.Header, e)
	case *replication.GtidTaggedLogEvent:
		return s.beginMySQL(ctx, event.Header, &e.GTIDEvent)
	case *replication.TransactionPayloadEvent:
		for _, inner := range e.Events {
			if err := s.handle(ctx, inner, 0); err != nil {
				return err
			}
		}
	case *replication.TableMapEvent:
		return s.learn(e, event.RawData[replication.EventHeaderSize+tableIDBytes:len(event.RawData)-checksum])
	case *replication.RowsEvent:
		return s.rows(ctx, event.Header, e)
	case *replication.QueryEvent:
		return s.statement(ctx, event.Header, e)
	case *replication.ExecuteLoadQueryEvent:
		if err := s.unread(ctx, ""); err != nil {
			return err
		}
	}
	switch kind := event.Header.EventType; {
	case kind == replication.INCIDENT_EVENT:
		return capture.Lost("the server says that its log lacks changes after %.200q", s.point.Note)
	case kind == replication.XID_EVENT, kind == replication.XA_PREPARE_LOG_EVENT, !s.within:
		return s.pass(ctx)
	}
	return nil
}

func (s *stream) beginMySQL(ctx context.Context, h *replication.EventHeader, e *replication.GTIDEvent) error {
	gtid := gtidOf(e)
	id := transactionID(gtid, h, e.OriginalCommitTimestamp)
	if gtid == "" {
		return s.begin(ctx, h, nil, id, false, func() error { return nil })
	}
	return s.begin(ctx, h, gtid, id, false, func() error {
		if s.next.kind != bySet {
			return nil
		}
		return s.next.set.Update(gtid)
	})
}

// begin starts a transaction. count adds it to the following log position.
func (s *stream) begin(ctx context.Context, h *replication.EventHeader, gtid any, id string, open bool, count func() error) error {
	if s.within && s.next.kind != byFile { // the previous transaction ended in an unknown way
		if err := s.pass(ctx); err != nil {
			return err
		}
	}
	findable := !s.within && (gtid != nil || s.next.kind == byFile) // by Verify, from s.point
	s.gtid, s.within, s.open = gtid, true, open
	clear(s.taken)
	s.d.lag.Store(max(0, s.d.task.Now().Unix()-int64(h.Timestamp)))
	if err := count(); err != nil {
		return err
	}
	err := s.log.Begin(s.point)
	if err == nil && findable {
		s.log.Identify(id)
	}
	return err
}

// pass is called between transactions.
func (s *stream) pass(ctx context.Context) error {
	point := s.next.point()
	if s.within && point.At <= s.point.At {
		return capture.Lost("the GTID after %.200q does not count up: each writer needs a domain of its own", s.point.Note)
	}
	s.point, s.within = point, false
	if err := s.watchPrepared(ctx); err != nil {
		return err
	}
	return s.log.Passed(ctx, point)
}

// learn caches the schemas of a table while its table map, which comes with each statement, stays the same.
func (s *stream) learn(e *replication.TableMapEvent, mapped []byte) error {
	n := nameOf(e)
	if t, known := s.tables[n]; known && (t == nil || t.mapped == string(mapped)) {
		return nil
	}
	s.tables[n] = nil
	if !s.d.takes(n) {
		return nil
	}
	t, err := s.d.describe(n, e)
	if err == nil {
		s.tables[n], t.mapped = t, string(mapped)
	}
	return err
}

func (s *stream) event(h *replication.EventHeader, t *table, op string) capture.Event {
	return capture.Event{Op: op, Time: time.Unix(int64(h.Timestamp), 0).UTC(), Origin: []any{
		t.Name.Space, int64(h.ServerID), s.gtid, s.file, max(0, int64(h.LogPos)-int64(h.EventSize)), int32(0),
	}}
}

func (s *stream) rows(ctx context.Context, h *replication.EventHeader, e *replication.RowsEvent) error {
	op, step := operations[e.Type()], 1
	if op == change.OpUpdate {
		step = 2
	}
	if err := s.cascades(ctx, e, op); err != nil {
		return err
	}
	t := s.tables[nameOf(e.Table)]
	if t == nil {
		s.log.Skip(len(e.Rows) / step)
		return nil
	}
	s.taken[t.Name] = true
	event := s.event(h, t, op)
	for i := 0; i+step <= len(e.Rows); i += step {
		var rows [2]capture.Row
		event.Bad, event.Origin[len(origin)-1] = nil, int32(i/step)
		for side := range step {
			var whole bool
			if rows[side], whole = t.row(e.Rows[i+side]); !whole || len(e.SkippedColumns[i+side]) > 0 {
				event.Bad = errPartial
			}
		}
		event.Before, event.After = rows[0], rows[1]
		if op == change.OpCreate {
			event.Before, event.After = nil, rows[0]
		}
		if err := s.log.Change(ctx, &t.Table, event); err != nil {
			return err
		}
	}
	return nil
}

func (t *table) row(values []any) (row capture.Row, whole bool) {
	row, whole = make(capture.Row, len(t.columns)), len(values) >= len(t.columns)
	for i := 0; i < len(row) && i < len(values); i++ {
		text, ok := t.columns[i].text(values[i])
		row[i], whole = text, whole && ok
	}
	return row, whole
}

func (s *stream) statement(ctx context.Context, h *replication.EventHeader, e *replication.QueryEvent) (err error) {
	words := firstWords(string(e.Query))
	switch verb, second := strings.ToUpper(words[0]), strings.ToUpper(words[1]); verb {
	case "BEGIN":
		s.open = true
	case "XA":
		s.open = s.open && second != "COMMIT" || second == "START"
		err = s.xa(ctx, second, string(e.Query))
	case "COMMIT", "ROLLBACK":
		s.open = s.open && second == "TO"
		if verb == "ROLLBACK" { // the server keeps rolled-back rows in its log if it cannot undo the whole transaction
			err = s.rolledBack(ctx, s.taken)
		}
	case "INSERT", "UPDATE", "DELETE", "REPLACE", "WITH":
		err = s.unread(ctx, string(e.Query))
	case "ALTER", "CREATE", "DROP", "RENAME":
		err = s.definition(ctx, h, e)
	case "TRUNCATE":
		err = s.truncate(ctx, h, s.named(truncated(string(e.Query), string(e.Schema))))
	}
	if s.open || err != nil {
		return err
	}
	return s.pass(ctx)
}

func (s *stream) truncate(ctx context.Context, h *replication.EventHeader, n capture.Name) error {
	t := s.tables[n]
	if t == nil && s.d.takes(n) {
		columns, order, err := s.d.catalog(s.d.control, n)
		if err != nil {
			return err
		} else if len(columns) > 0 {
			t = newTable(n, columns, order)
		}
	}
	if t == nil {
		s.log.Skip(1)
		return nil
	}
	return s.log.Change(ctx, &t.Table, s.event(h, t, change.OpTruncate))
}
