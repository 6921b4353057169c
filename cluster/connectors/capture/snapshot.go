package capture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

// pending has the tables that are still to be read.
func (s *source) pending() (names []Name) {
	for _, n := range Sorted(s.ids) {
		if p := s.tables[n]; p == nil || !p.done || p.id != s.ids[n] {
			names = append(names, n)
		}
	}
	return names
}

func (s *source) changesOnly() bool { return s.settings.Config["snapshot.mode"] != "initial" }

// snapshot reads what is pending.
func (s *source) snapshot(ctx context.Context) error {
	if err := s.tidy(ctx); err != nil {
		return err
	}
	names := s.pending()
	if s.changesOnly() {
		for _, n := range names {
			if err := s.finish(ctx, n); err != nil {
				return err
			}
		}
		return nil
	}
	if len(names) == 0 {
		return nil
	}
	view, err := s.db.View(ctx, names)
	if err != nil {
		return err
	}
	defer view.Close()
	if err := s.catchUp(ctx, view, names); err != nil {
		return err
	}
	for _, n := range names {
		if err := s.scan(ctx, view, s.tables[n]); err != nil {
			return fmt.Errorf("snapshot of %q: %w", n, err)
		}
		if err := s.finish(ctx, n); err != nil {
			return err
		}
	}
	s.task.Logger.Info("snapshot read", "tables", len(names))
	return s.settle(ctx)
}

// tidy forgets passes that are over, and the tables that the settings name no more, so that they are read anew if they come back.
func (s *source) tidy(ctx context.Context) error {
	for _, n := range Sorted(s.tables) {
		p := s.tables[n]
		if !s.settings.Takes(n) {
			if delete(s.tables, n); p.done {
				p.passes[n.where()] = true
			}
		} else if !p.done {
			continue
		}
		if err := s.forget(ctx, p, ""); err != nil {
			return err
		}
	}
	return nil
}

// forget drops the passes of a table but for one.
func (s *source) forget(ctx context.Context, p *progress, but string) error {
	for _, where := range slices.Sorted(maps.Keys(p.passes)) {
		if where == but {
			continue
		}
		delete(p.passes, where)
		if err := s.queue.move(ctx, connect.Position{Where: where, At: connect.Mark{1 << 62}, Gone: true}); err != nil {
			return err
		}
	}
	return nil
}

// finish notes that a table is read.
func (s *source) finish(ctx context.Context, n Name) error {
	p := s.tables.of(n)
	p.done, p.id, p.begun, p.cursor, p.table = true, s.ids[n], true, nil, nil
	p.written = map[hash]bool{}
	if err := s.queue.move(ctx, connect.Position{Where: n.where(), At: connect.Mark{s.at.At[0]}, Note: p.id}); err != nil {
		return err
	}
	return s.forget(ctx, p, "")
}

// catchUp brings all that is covered to the moment of the view, begins a pass for each table, and waits until that is durable.
func (s *source) catchUp(ctx context.Context, view View, names []Name) (err error) {
	point := view.Point()
	if point.At < s.at.At[0] || point.At == s.at.At[0] && s.at.At[1] > 0 {
		return errors.New("the database shows its tables as they were before the last change in its log")
	}
	var anew []Name
	for _, n := range names {
		p := s.tables.of(n)
		if p.table, err = view.Table(ctx, n); err != nil {
			return fmt.Errorf("snapshot of %q: %w", n, err)
		}
		layout := layoutOf(p.table, s.ids[n])
		if p.begun && (p.done || p.layout != layout || len(p.table.Order) == 0 || p.cursor != nil && len(p.cursor) != len(p.table.Order)) {
			anew, p.cursor, p.written = append(anew, n), nil, map[hash]bool{}
			if p.done {
				p.done, p.passes[n.where()] = false, true
			}
		}
		p.layout = layout
	}
	covered := slices.ContainsFunc(Sorted(s.tables), func(n Name) bool { return s.tables[n].covers() })
	if point.At > s.at.At[0] {
		if covered {
			if err := s.follow(ctx, view); err != nil {
				return err
			}
		}
		s.at.At, s.at.Note = connect.Mark{point.At}, point.Note
	}
	if err := s.queue.move(ctx, s.at); err != nil {
		return err
	}
	for _, n := range names {
		if err := s.beginPass(ctx, view, n, slices.Contains(anew, n)); err != nil {
			return err
		}
	}
	return s.settle(ctx)
}

func (p *progress) covers() bool { return p.done || p.cursor != nil || len(p.written) > 0 }

// beginPass hands the cursor on to a new pass. Where what is in the topic cannot be gone on from, a truncation says so.
func (s *source) beginPass(ctx context.Context, view View, n Name, anew bool) error {
	p := s.tables[n]
	p.pass++
	at := connect.Position{Where: n.wherePass(p.pass), Note: cursorNote(p.layout, p.cursor)}
	if anew {
		s.task.Logger.Warn("table is read again from its beginning", "topic", s.settings.Topic(n))
		// The truncation has no position: it comes again, and does no harm, unless what follows it here is durable.
		if !slices.Contains(s.settings.skipped, change.OpTruncate) {
			e := Event{Op: change.OpTruncate, Time: s.task.Now(), Origin: view.Origin(p.table)}
			if err := s.queue.put(ctx, 0, p.table.appendRecords(nil, s.settings, e, e.Time)...); err != nil {
				return err
			}
		}
	} else if p.begun {
		at.At[0] = inherits
	}
	p.passes[at.Where] = true
	if err := s.queue.move(ctx, at); err != nil || len(p.written) > 0 {
		return err
	}
	return s.forget(ctx, p, at.Where)
}

// scan reads the rows that are not covered.
func (s *source) scan(ctx context.Context, view View, p *progress) error {
	t := p.table
	at := connect.Position{Where: t.Name.wherePass(p.pass), At: connect.Mark{inherits}}
	e := Event{Op: change.OpRead, Time: s.task.Now(), Origin: view.Origin(t)}
	return view.Scan(ctx, t, p.cursor, func(row Row) error {
		key := t.Key(row)
		h := hashOf(key)
		at.At, at.Note = connect.Mark{at.At[0] + 1, h[0], h[1]}, cursorNote(p.layout, key)
		if p.written[h] {
			delete(p.written, h)
			if err := s.queue.move(ctx, at); err != nil || len(p.written) > 0 {
				return err
			}
			return s.forget(ctx, p, at.Where)
		}
		e.After = row
		s.records = t.appendRecords(s.records[:0], s.settings, e, s.task.Now())
		s.records[0].Position = at
		return s.queue.put(ctx, e.weight(), s.records...)
	})
}
