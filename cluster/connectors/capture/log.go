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
	if l.at.At[0] < s.at.At[0] {
		return nil
	} else if s.settings.Skips(e.Op) {
		return s.omit(ctx, t.Name, "skipped.operations has left out some of its changes")
	}
	if p := s.tables[t.Name]; (p == nil || !p.done && !p.Again) && s.settings.Snapshots() {
		if !l.unknown[t.Name] {
			l.unknown[t.Name], l.hasNewTable = true, true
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
			r.Position, s.at = l.at, l.at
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
	before, after := p.keyIn(t, e.Before), p.keyIn(t, e.After)
	if before == nil && after == nil {
		return true, nil
	}
	if before == nil || slices.EqualFunc(before, after, bytes.Equal) {
		return l.covered(ctx, p, after)
	}
	was, err := l.covered(ctx, p, before)
	if after == nil || err != nil {
		return was, err
	}
	is, err := l.covered(ctx, p, after)
	switch {
	case was && !is:
		e.Op, e.After = change.OpDelete, nil
	case is && !was:
		e.Op, e.Before = change.OpCreate, nil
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
		s.at.At, s.at.Note = connect.Mark{p.At}, p.Note
		if err := s.queue.move(ctx, s.at); err != nil {
			return err
		}
	}
	if l.view != nil {
		return nil
	}
	return l.poll(ctx, p.At)
}
