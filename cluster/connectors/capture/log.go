package capture

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// recordShift leaves the low bits of a Mark's last number to source.settle.
const recordShift = 32

// Log hears of a database's log. An error of its methods ends Follow.
type Log struct {
	s    *source
	view View // nil, or where it ends
	at   connect.Position

	looked  time.Time     // for new tables
	unknown map[Name]bool // tables that the log has told of, and that were not read
	curious bool          // there is a new one among them
}

// follow reads the log up to a view; without one, until a table is pending.
func (s *source) follow(ctx context.Context, view View) error {
	l := &Log{s: s, view: view, looked: s.task.Now(), unknown: map[Name]bool{}}
	if view == nil {
		if err := s.inspect(ctx); err != nil {
			return err
		}
	}
	if err := s.db.Follow(ctx, Point{s.at.At[0], s.at.Note}, l); !errors.Is(err, errEnough) {
		return err
	}
	return nil
}

// Begin begins the transaction at a point, from which Follow would tell of it again.
func (l *Log) Begin(p Point) error {
	if l.view != nil && p.At >= l.view.Point().At {
		return errEnough
	}
	l.at = connect.Position{Where: whereLog, At: connect.Mark{p.At}, Note: p.Note}
	return nil
}

// Skip counts changes of the transaction that are of a table which the settings do not name.
func (l *Log) Skip(changes int) { l.at.At[1] += uint64(changes) }

// Change takes the next change of the transaction. It does not keep the rows, and waits while nobody takes records.
func (l *Log) Change(ctx context.Context, t *Table, e Event) error {
	s := l.s
	if l.at.At[1]++; l.at.At[0] < s.at.At[0] || slices.Contains(s.settings.skipped, e.Op) {
		return nil
	}
	if p := s.tables[t.Name]; (p == nil || !p.done && !p.Again) && s.settings.Snapshots() {
		if !l.unknown[t.Name] {
			l.unknown[t.Name], l.curious = true, true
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
	fresh := s.records[:0]
	for i, r := range s.records {
		if l.at.At[2] = uint64(i+1) << recordShift; l.at.At.Compare(s.at.At) > 0 {
			r.Position, s.at = l.at, l.at
			fresh = append(fresh, r)
		}
	}
	return s.queue.put(ctx, e.weight(), fresh...)
}

// lost tells what a row without its envelope cannot say.
func (t *Table) lost(s *Settings, op string) Gap {
	switch {
	case op == change.OpCreate, !s.Bool("unwrap"):
	case op == change.OpTruncate:
		return Gap{Why: "it was truncated, which no record says with unwrap=true", Removed: true}
	case t.keyless:
		return Gap{Why: "it has no key, so no record says with unwrap=true which row was updated or deleted", Removed: true}
	}
	return Gap{}
}

// narrow leaves of an event what concerns covered keys: the view has the rest.
func (l *Log) narrow(ctx context.Context, p *progress, t *Table, e *Event) (some bool, err error) {
	if e.Op == change.OpTruncate || p.table == nil { // without a table it is dropped, and no view will have the rest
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

// keyIn finds the view's key in a row of the log, whose columns may be others.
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

// Passed says, between transactions, that all before a point has been told. It is to be called now and then in a quiet log, too.
func (l *Log) Passed(ctx context.Context, p Point) (err error) {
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
	due := l.curious || s.task.Now().Sub(l.looked) >= s.settings.Duration("table.poll.interval.ms")
	if due {
		if s.ids, err = s.db.Tables(ctx); err != nil {
			return err
		}
		if err := s.inspect(ctx); err != nil {
			return err
		}
		l.looked, l.curious = s.task.Now(), false
	}
	if s.catalog != nil && p.At >= s.catalog.At {
		if err := s.judge(ctx); err != nil {
			return err
		}
	}
	if due && len(s.pending()) > 0 {
		return errEnough
	}
	return nil
}
