package mysql

// A server that goes back to an earlier state assigns the same GTIDs and file positions again, but at other times. So the last
// transaction that was read must still have its time.

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"strings"

	protocol "github.com/go-mysql-org/go-mysql/mysql"
	"github.com/go-mysql-org/go-mysql/replication"

	"github.com/millstream-io/millstream/cluster/connectors/capture"
)

// eventTypeAt is the place of the type in an event's header.
const eventTypeAt = 4

// transactionID is the GTID, if there is one, and the time: in microseconds where the log has them, otherwise in seconds.
func transactionID(gtid string, h *replication.EventHeader, committed uint64) string {
	if committed == 0 {
		committed = uint64(h.Timestamp)
	}
	return gtid + " " + strconv.FormatUint(committed, 10)
}

// gtidOf returns "" for an anonymous transaction.
func gtidOf(e *replication.GTIDEvent) string {
	one, err := e.GTIDNext()
	if e.GNO == 0 || err != nil {
		return ""
	}
	return one.String()
}

// Scope implements capture.Verifier. A replica may log a transaction with another time. If it lacked transactions when it was promoted,
// its own have other GTIDs, which Connect or Follow notices.
func (d *database) Scope() string { return d.variables["server_id"] + " " + d.variables["server_uuid"] }

// uptimeTries bounds the tries to read the server's clock and its uptime within one second. A wrong start only costs a comparison.
const uptimeTries = 5

// Incarnation implements capture.Verifier.
func (d *database) Incarnation(context.Context) (string, error) {
	for range uptimeTries {
		before, errBefore := d.control.ask("SELECT UNIX_TIMESTAMP()")
		uptime, errUptime := d.control.ask("SHOW GLOBAL STATUS LIKE 'Uptime'")
		after, errAfter := d.control.ask("SELECT UNIX_TIMESTAMP()")
		if err := cmp.Or(errBefore, errUptime, errAfter); err != nil {
			return "", err
		}
		if d.started = before.number(0, 0) - uptime.number(0, 1); before.number(0, 0) == after.number(0, 0) {
			break
		}
	}
	return fmt.Sprint(d.Scope(), " ", d.started), nil
}

// Verify implements capture.Verifier. A log from which the transaction was purged proves nothing.
func (d *database) Verify(ctx context.Context, last capture.LastRead, _ uint64) (proven bool, _ error) {
	if last.ID == "" {
		return false, nil
	}
	gtid, committed, _ := strings.Cut(last.ID, " ")
	before, err := parseLogPosition(capture.Point{At: last.At, Note: last.Note})
	if err != nil {
		return false, fmt.Errorf("read the position of the last transaction: %w", err)
	}
	id, err := d.findTransaction(ctx, before, gtid)
	if isUnavailable(err) {
		if purged, err := d.mayBePurged(before); purged || err != nil {
			return false, err
		}
	} else if err != nil {
		return false, fmt.Errorf("read the last transaction again: %w", err)
	}
	if id != last.ID {
		return false, capture.Lost("the log no longer has the transaction that was read after %.200q: "+
			"the database went back to an earlier state, as after a restore", last.Note)
	}
	second, _ := strconv.Atoi(committed) // transactionID has written it
	mayBeReplacement := d.mariadb && second >= d.started
	return last.IsNewest() && !mayBeReplacement, nil
}

// isUnavailable reports whether the server cannot send its log from the requested position.
func isUnavailable(err error) bool {
	return code(err) == protocol.ER_MASTER_FATAL_ERROR_READING_BINLOG && !strings.Contains(err.Error(), "same server")
}

// mayBePurged is false if the server still has the file of a position that it cannot send, so the file has other contents.
func (d *database) mayBePurged(p *logPosition) (bool, error) {
	if p.kind != byFile {
		return true, nil
	}
	a, err := d.control.ask("SHOW BINARY LOGS")
	for i := range a {
		if a.text(i, 0) == p.file {
			return false, nil
		}
	}
	return true, err
}

// findTransaction returns the ID of the transaction that has the given GTID, or its place in a file. It returns "" if there is none.
func (d *database) findTransaction(ctx context.Context, before *logPosition, gtid string) (string, error) {
	wanted, err := onlyTransaction(before, gtid)
	if err != nil {
		return "", err
	}
	if end, err := d.end(d.control); err != nil || !end.reaches(wanted) {
		return "", err
	}
	c, err := d.dump(ctx, before, d.serverID())
	if err != nil {
		return "", err
	}
	defer c.close()
	for parser := d.parser(); ; {
		raw, err := c.event()
		if err != nil {
			return "", err
		} else if len(raw) <= eventTypeAt {
			continue
		}
		switch replication.EventType(raw[eventTypeAt]) {
		case replication.HEARTBEAT_EVENT, replication.HEARTBEAT_LOG_EVENT_V2:
			if before.kind == byFile { // the end of the log; with GTIDs, a server also sends heartbeats while it skips transactions
				return "", nil
			}
		case replication.FORMAT_DESCRIPTION_EVENT, replication.MARIADB_GTID_EVENT, replication.GTID_EVENT,
			replication.ANONYMOUS_GTID_EVENT, replication.GTID_TAGGED_LOG_EVENT:
			event, err := parser.Parse(raw)
			if err != nil {
				return "", err
			} else if id := idIfWanted(event, wanted, gtid); id != "" {
				return id, nil
			}
		}
	}
}

// onlyTransaction returns the least position that a log with the transaction reaches.
func onlyTransaction(before *logPosition, gtid string) (*logPosition, error) {
	if before.kind == byFile {
		return before, nil
	}
	return parseLogPosition(capture.Point{Note: before.kind + " " + gtid})
}

// idIfWanted passes over the transactions of other domains and servers, which a replica may log in any order.
func idIfWanted(event *replication.BinlogEvent, wanted *logPosition, gtid string) string {
	var e *replication.GTIDEvent
	switch is := event.Event.(type) {
	case *replication.MariadbGTIDEvent:
		if w, ok := wanted.domains[is.GTID.DomainID]; ok && is.GTID.SequenceNumber >= w.SequenceNumber {
			return transactionID(is.GTID.String(), event.Header, 0)
		}
	case *replication.GTIDEvent:
		e = is
	case *replication.GtidTaggedLogEvent:
		e = &is.GTIDEvent
	}
	if e == nil || wanted.kind == bySet && gtidOf(e) != gtid {
		return ""
	}
	return transactionID(gtidOf(e), event.Header, e.OriginalCommitTimestamp)
}
