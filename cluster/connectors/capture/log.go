package capture

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// The Log turns a database's transactions into records. A record's source offset is the position of its transaction,
// the number of its change in it, and its number among the records of that change. A database resumes only at the start
// of a transaction, so the next attempt counts the changes again, and drops the records up to the stored offset. Skip
// counts the changes of excluded tables.
//
// While a table's snapshot is incomplete, only the changes of covered keys become records. The view has the other rows
// as those changes have left them. With the cursor at key 5:
//
//	change                    record
//	update of row 3           the update
//	update of row 9           none
//	key changes from 3 to 9   a delete of 3; the scan brings 9
//	key changes from 9 to 3   an insert of 3, which the scan has passed
//	truncation                the truncation, since it removes the covered rows too
//
// A table whose snapshot has not begun has no covered key, and gets no records. It may be new, so the list of tables is
// read again.

// recordShift reserves the low bits of a Mark's last number for source.settle.
const recordShift = origin.RecordShift

// Log receives the events of a database's log. An error from its methods ends Follow.
type Log struct {
	s    *source
	view View // the view at which reading stops, or nil
	at   connect.Position

	looked      time.Time     // last check for new tables
	unknown     map[Name]bool // tables that appeared in the log and were not read
	hasNewTable bool          // one of those is new
	hinted      bool          // see LookSoon
}

// follow reads the log up to a view or, without a view, until a table needs a snapshot.
func (s *source) follow(ctx context.Context, view View) error {
	l := &Log{s: s, view: view, looked: s.task.Now(), unknown: map[Name]bool{}}
	if view == nil {
		s.publish()
		s.changed = true // a snapshot may have left a table pending
		if err := s.inspect(ctx); err != nil {
			return err
		}
	}
	if err := s.db.Follow(ctx, Point{s.at.At[0], s.at.Note}, l); !errors.Is(err, errEnough) {
		return err
	}
	return nil
}

// Begin starts a transaction. Follow would deliver it again from the given point.
func (l *Log) Begin(p Point) error {
	if l.view != nil && p.At >= l.view.Point().At {
		return errEnough
	}
	l.at = connect.Position{Where: whereLog, At: connect.Mark{p.At}, Note: p.Note}
	return nil
}

// Skip counts changes of the transaction in tables that the settings exclude.
func (l *Log) Skip(changes int) { l.at.At[1] += uint64(changes) }

// Change takes the next change of the transaction. It does not retain the rows, and blocks while the queue is full.
func (l *Log) Change(ctx context.Context, t *Table, e Event) error {
	s := l.s
	l.at.At[1]++
	if l.at.At[0] < s.at.At[0] { // the whole transaction lies before the source offset
		return nil
	} else if s.settings.Skips(e.Op) {
		return s.omit(ctx, t.Name, "skipped.operations has left out some of its changes")
	}
	p := s.tables[t.Name]
	if allCovered := p != nil && (p.done || p.Again); !allCovered && s.settings.Snapshots() {
		if !l.unknown[t.Name] {
			l.unknown[t.Name] = true
			l.hasNewTable = true
		}
		if p == nil || !p.covers() {
			return nil
		}
		if some, err := l.narrow(ctx, p, t, &e); !some || err != nil {
			return err
		}
	}
	s.records = t.appendRecords(s.records[:0], s.settings, e, s.task.Now())
	if g := t.lost(s.settings, e.Op); g.Why != "" {
		if err := l.Gap(ctx, t.Name, g); err != nil {
			return err
		}
	}
	if e.Op != change.OpTruncate {
		if err := s.compareKey(ctx, t.Name, t.key); err != nil {
			return err
		}
		s.nameKey(t)
	}
	fresh := s.records[:0]
	for i, r := range s.records {
		l.at.At[2] = uint64(i+1) << recordShift
		if l.at.At.Compare(s.at.At) > 0 {
			r.Position = l.at
			s.at = l.at
			r.Headers = s.tables[t.Name].withHistory(r.Headers...)
			fresh = append(fresh, r)
		}
	}
	if p := s.tables[t.Name]; p != nil && e.Op == change.OpTruncate && len(fresh) > 0 {
		p.TruncatedMs = s.task.Now().UnixMilli()
		if err := s.save(ctx, t.Name); err != nil {
			return err
		}
	}
	return s.queue.put(ctx, e.weight(), fresh...)
}

// lost returns the gap for a change that a row without its envelope cannot express.
func (t *Table) lost(s *Settings, op string) Gap {
	switch {
	case op == change.OpCreate, !s.Bool("unwrap"):
	case op == change.OpTruncate:
		return Gap{Why: "it was truncated, which no record says with unwrap=true", Removed: true}
	case len(t.key) == 0:
		return Gap{Why: "it has no key, so no record says with unwrap=true which row was updated or deleted", Removed: true}
	}
	return Gap{}
}

// narrow reduces an event to the covered keys. The view has the rest.
func (l *Log) narrow(ctx context.Context, p *progress, t *Table, e *Event) (some bool, err error) {
	if e.Op == change.OpTruncate || p.table == nil { // a nil table was dropped, so no view will have the rest
		return true, nil
	}
	before := p.keyIn(t, e.Before)
	after := p.keyIn(t, e.After)
	if before == nil && after == nil { // the change lacks the view's key, so it is kept rather than risk its loss
		return true, nil
	}
	if oneKey := before == nil || slices.EqualFunc(before, after, bytes.Equal); oneKey {
		return l.covered(ctx, p, after)
	}
	was, err := l.covered(ctx, p, before)
	if after == nil || err != nil {
		return was, err
	}
	is, err := l.covered(ctx, p, after)
	switch {
	case was && !is:
		e.Op = change.OpDelete
		e.After = nil
	case is && !was:
		e.Op = change.OpCreate
		e.Before = nil
	}
	return was || is, err
}

// keyIn extracts the view's key from a row of the log, whose columns may differ.
func (p *progress) keyIn(t *Table, row Row) (key Row) {
	if row == nil {
		return nil
	}
	for _, place := range p.table.Order {
		i := slices.IndexFunc(t.Columns, func(c Column) bool { return c.Name == p.table.Columns[place].Name })
		if i < 0 || row[i] == nil {
			return nil
		}
		key = append(key, row[i])
	}
	return key
}

// covered reports whether a key's row is in the topic. The database compares it with the cursor, since it decides the
// order of a scan.
func (l *Log) covered(ctx context.Context, p *progress, key Row) (bool, error) {
	if known := p.written[hashOf(key)]; known || p.cursor == nil {
		return known, nil
	}
	return l.view.Within(ctx, p.table, key, p.cursor)
}

// Passed reports, between transactions, that everything before a point has been delivered. Call it periodically even if the log
// is idle.
func (l *Log) Passed(ctx context.Context, p Point) error {
	s := l.s
	if l.view != nil && p.At >= l.view.Point().At {
		return errEnough
	}
	if p.At > s.at.At[0] {
		s.at.At = connect.Mark{p.At}
		s.at.Note = p.Note
		if err := s.queue.move(ctx, s.at); err != nil {
			return err
		}
	}
	if l.view != nil {
		return nil
	}
	return l.poll(ctx, p.At)
}
