package capture

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// A snapshot reads the pending tables from one view, in three steps:
//
//	1. freeze opens the view.
//	2. catchUp follows the log up to the view for the covered keys. Then a new pass of each table begins.
//	3. scan reads the keys that are not covered from the view.
//
// Afterwards every key is in the topic as of the view's position, where the log takes over. For example, a table has
// the keys 1 to 6. An attempt stores the cursor 2, writes row 3 and crashes. Then the rows 1, 3 and 5 are updated. For
// the next attempt, 1 and 2 are covered by the cursor, and 3 by its hash. It writes the updates of 1 and 3 from the
// log, and drops that of 5. It scans after 2, skips 3, and writes 4, 5 and 6 as the new view has them.
//
// Special cases:
//
//   - A cursor is useless if the table has no key, was replaced, or is sorted differently now. Such a table is read
//     from its first row, after a truncation.
//   - A table that was complete and is read again stays covered throughout (syncState.Again), so that the log keeps its
//     topic current. Its rows replace the earlier ones by key. It needs a truncation only without a key, with a new
//     key, or if rows have vanished.
//   - A truncation for a new key or for vanished rows waits for the user's request if it would do harm; see
//     truncationRisk. The table is then read without it, and stays Stale.
//   - The source offsets of earlier passes are kept until the scan has met all rows that they have written beyond the
//     cursor, because only a known pass counts in Resume.Written.

// outcomeRows is how often a snapshot stores the outcomes of its records.
const outcomeRows = 256

// pending returns the tables that still need a snapshot.
func (s *source) pending() (names []Name) {
	for _, n := range Sorted(s.ids) {
		if s.isPending(n) {
			names = append(names, n)
		}
	}
	return names
}

// isPending reports whether a table is new, partly read, replaced by another of its name, or to be read again.
func (s *source) isPending(n Name) bool {
	p := s.tables[n]
	return p == nil || !p.done || p.id != s.ids[n] || s.wanted(n, p)
}

// toRead returns the pending tables whose rows must be read, parents first, and marks the others as finished.
func (s *source) toRead(ctx context.Context) (names []Name, err error) {
	for _, n := range s.pending() {
		if p := s.tables.of(n); s.settings.Snapshots() || p.Again || s.wanted(n, p) {
			names = append(names, n)
		} else if err := s.finishUnread(ctx, n); err != nil {
			return nil, err
		}
	}
	if len(names) < 2 {
		return names, nil
	}
	parents, err := s.db.Parents(ctx)
	var ordered []Name
	unvisited := map[Name]bool{}
	var visit func(n Name)
	visit = func(n Name) {
		if unvisited[n] {
			delete(unvisited, n)
			for _, parent := range parents[n] {
				visit(parent)
			}
			ordered = append(ordered, n)
		}
	}
	for _, n := range names {
		unvisited[n] = true
	}
	for _, n := range names {
		visit(n)
	}
	return ordered, err
}

// snapshot reads the pending tables.
func (s *source) snapshot(ctx context.Context) error {
	if err := s.tidy(ctx); err != nil {
		return err
	}
	names, err := s.toRead(ctx)
	if err != nil || len(names) == 0 {
		return err
	}
	s.catalog = nil       // it is older than the initial facts of these tables
	s.publishScans(names) // the view may have to wait for open transactions
	s.publish()
	// Readers are told of the snapshot before its truncations are written, provided that Read returns those after the checkpoint.
	if err := s.queue.await(ctx, func() bool { return s.queue.checkpoint == nil }); err != nil {
		return err
	}
	view, catalog, err := s.freeze(ctx, names)
	if err != nil {
		return err
	}
	closeView := sync.OnceFunc(view.Close)
	defer closeView()
	hadRename := map[Name]bool{}
	for _, n := range names {
		hadRename[n] = s.tables[n].hasRename()
	}
	anew, err := s.catchUp(ctx, view, names)
	if err != nil {
		return err
	}
	if names, err = s.readable(ctx, names, catalog, hadRename); err != nil {
		return err
	}
	if err := s.beginPasses(ctx, view, names, anew, catalog); err != nil {
		return err
	}
	s.warnOfUnmatchedPatterns()
	scans := s.publishScans(names)
	if len(names) == 0 {
		s.publish()
		return nil
	}
	published := time.Time{}
	for i, n := range names {
		scans[i].started.Store(true)
		if err := s.scan(ctx, view, s.tables[n], i+1, &scans[i].rows); err != nil {
			return fmt.Errorf("snapshot of %q: %w", n, err)
		}
		if err := s.finish(ctx, n); err != nil {
			return err
		}
		scans[i].done.Store(true)
		if now := s.task.Now(); now.Sub(published) >= probeInterval || i == len(names)-1 {
			published = now
			s.publish()
		}
	}
	closeView() // its locks keep DDL waiting, which must not last until the rows are acknowledged
	s.task.Logger.Info("snapshot read", "tables", len(names))
	return s.settle(ctx)
}

// tidy deletes the offsets of finished passes, and of tables that the settings no longer select, so that such a table gets a new
// snapshot if it returns.
func (s *source) tidy(ctx context.Context) error {
	for _, n := range Sorted(s.tables) {
		p := s.tables[n]
		if !s.settings.Takes(n) {
			delete(s.tables, n)
			if p.done {
				p.passes[n.where()] = true
			}
			s.warnings.Set(n.String(), "")
			if p.begun || p.Omitted != "" { // its topic goes stale, also if the table returns
				s.tables.of(n).syncState = syncState{
					Key: p.Key, Rekeyed: p.Rekeyed, Request: p.Request, Topics: p.Topics, Routing: p.Routing, version: p.version,
					History: p.History, Milestones: p.Milestones, Former: p.Former,
				}
				if err := s.omit(ctx, n, "the connector's settings have excluded it"); err != nil {
					return err
				}
			} else if p.version > 0 { // it has a stored sync state, which is deleted like a pass
				p.passes[n.syncStateWhere()] = true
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

// forget deletes all passes of a table except one.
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

// finishUnread takes the place of a snapshot that snapshot.mode rules out.
func (s *source) finishUnread(ctx context.Context, n Name) error {
	s.tables.of(n).Unread = true
	if err := s.save(ctx, n); err != nil {
		return err
	}
	return s.finish(ctx, n)
}

// finish records that a table is completely read.
func (s *source) finish(ctx context.Context, n Name) error {
	p := s.tables.of(n)
	p.done = true
	p.id = s.ids[n]
	p.begun = true
	p.cursor = nil
	p.table = nil
	p.written = map[hash]bool{}
	s.changed = true
	if err := s.queue.move(ctx, connect.Position{Where: n.where(), At: connect.Mark{s.at.At[0]}, Note: p.id}); err != nil {
		return err
	}
	if p.Again {
		p.Again = false
		if err := s.save(ctx, n); err != nil {
			return err
		}
	}
	return s.forget(ctx, p, "")
}

// catchUp brings all covered keys up to the view's position. It returns the tables whose snapshot cannot be resumed.
func (s *source) catchUp(ctx context.Context, view View, names []Name) (anew map[Name]bool, err error) {
	point := view.Point()
	// A view lacks the transaction at its own position, so no change of that one may have been read yet.
	if behindLog := point.At < s.at.At[0] || point.At == s.at.At[0] && s.at.At[1] > 0; behindLog {
		return nil, errors.New("the database shows its tables as they were before the last change in its log")
	}
	anew = map[Name]bool{}
	for _, n := range names {
		p := s.tables.of(n)
		if p.table, err = view.Table(ctx, n); err != nil {
			return nil, fmt.Errorf("snapshot of %q: %w", n, err)
		}
		layout := layoutOf(p.table, s.ids[n])
		requested := p.done && p.id == s.ids[n]
		endedBeforeFirstRow := p.Again && !p.begun
		if requested || endedBeforeFirstRow { // the table stays covered up to the view, so the log writes rows that the view has too
			anew[n] = len(p.table.Order) == 0
		} else if p.begun && !p.canResume(layout) {
			anew[n] = true
			p.restart(n)
		}
		p.layout = layout
	}
	covered := slices.ContainsFunc(Sorted(s.tables), func(n Name) bool { return s.tables[n].covers() })
	if point.At > s.at.At[0] {
		if covered { // otherwise the view has everything, and the log up to it is not read
			if err := s.follow(ctx, view); err != nil {
				return nil, err
			}
		}
		s.skipTo(point)
	}
	return anew, s.queue.move(ctx, s.at)
}

// readable compares the tables with the view's catalog, and returns those that are not withheld.
func (s *source) readable(ctx context.Context, names []Name, catalog *Catalog, hadRename map[Name]bool) (kept []Name, _ error) {
	s.noteTwins(names, catalog)
	for _, n := range names {
		if err := s.compareBeforeSnapshot(ctx, n, catalog); err != nil {
			return nil, err
		}
		if isWithheld, err := s.withholds(ctx, n, catalog, hadRename[n]); err != nil {
			return nil, err
		} else if !isWithheld {
			kept = append(kept, n)
		}
	}
	return kept, nil
}

// beginPasses begins a pass for each table, and waits until that is durable.
func (s *source) beginPasses(ctx context.Context, view View, names []Name, anew map[Name]bool, catalog *Catalog) error {
	now := s.task.Now() // the same for all tables, since all truncations precede all rows
	for _, n := range names {
		newKey := s.keyDiffers(s.tables[n])
		truncate, changed := s.begin(n, anew[n], catalog)
		if changed {
			s.tables[n].ReadMs = now.UnixMilli()
			if err := s.noteRemainingRows(ctx, n, truncate); err != nil {
				return err
			}
		}
		if truncate && s.truncates() {
			s.tables[n].TruncatedMs = now.UnixMilli()
		}
		s.tables[n].passBegan = now // SQL compares the truncation's timestamp with TruncatedMs
		if err := s.beginPass(ctx, view, n, truncate, changed, newKey); err != nil {
			return err
		}
		if err := s.noteView(ctx, n, view.Point().At); err != nil {
			return err
		}
	}
	return s.settle(ctx)
}

// canResume reports whether the rows that are written of a pending table are a part of the table in the current view.
func (p *progress) canResume(layout string) bool {
	replaced := p.done // catchUp has ruled out that it is read again under the same ID
	keyColumns := len(p.table.Order)
	cursorFits := p.cursor == nil || len(p.cursor) == keyColumns
	return !replaced && p.layout == layout && keyColumns > 0 && cursorFits
}

// covers reports whether any key of the table is covered.
func (p *progress) covers() bool { return p.done || p.Again || p.cursor != nil || len(p.written) > 0 }

// restart makes a table be read from its first row.
func (p *progress) restart(n Name) {
	p.cursor = nil
	p.written = map[hash]bool{}
	p.begun = false
	if p.done {
		p.done = false
		p.passes[n.where()] = true
	}
}

// begin sets the sync state of a table that is about to be read, and reports whether it needs a truncation. anew means that its
// rows cannot replace the earlier ones, as without a key. Otherwise a risky truncation needs a request, and the warning stays.
func (s *source) begin(n Name, anew bool, catalog *Catalog) (truncate, changed bool) {
	p := s.tables[n]
	r := s.task.Snapshots[n.String()]
	asked := r.ID != p.Request && r.ID != 0 && !r.Dismiss
	// Without snapshots in the settings, the log has written the changes of all keys from the start.
	if readsAgain := p.done || asked && p.begun || !s.settings.Snapshots(); readsAgain {
		if resumes := p.Again && !asked; !resumes {
			p.restart(n)
		}
		p.Again = true
	}
	p.shape = catalog.shapeOf(n)
	p.unlogged = s.unloggedColumns(n, catalog)
	if p.begun { // it continues with the sync state of its first pass
		return false, false
	}
	newKey := s.keyDiffers(p)
	needed := newKey || p.Removed || p.Stale // the topic has rows that no row of the view replaces
	userTruncates := asked && r.Truncate && (p.Again || needed)
	anew = anew || userTruncates || needed && s.truncationIsHarmless(n)
	withheld := needed && !anew
	p.Evidence = catalog.Evidence[n]
	s.beginHistory(p)
	s.acceptTopics(p)
	// A user who requests a snapshot has been told to empty the copies.
	p.Stale = withheld || !asked && anew && !s.truncates()
	p.Gap = Gap{}
	p.Hidden.Lost, p.Hidden.Gained = nil, nil
	p.Facts = catalog.Tables[n]
	p.Request = r.ID
	p.Unread = false
	p.Comparing = partialComparison{}
	p.Known = findings{}
	p.Tolerated = false
	if anew && s.truncates() {
		p.Omitted = ""
		p.clearDoubts()
	} else if asked && !s.truncates() {
		p.UncheckedMs = 0
	}
	s.takeDefinition(p, catalog.Definitions[n])
	p.NewKey = p.NewKey || withheld && newKey // for the header of the later truncation
	return anew, true
}

// truncationIsHarmless also holds if the settings write no record for a truncation.
func (s *source) truncationIsHarmless(n Name) bool {
	return !s.truncates() || s.truncationRisk(n) == ""
}

// beginPass passes the cursor to a new pass. The sync state is stored after the truncation that resolves it.
func (s *source) beginPass(ctx context.Context, view View, n Name, truncate, changed, newKey bool) error {
	p := s.tables[n]
	p.pass++
	at := connect.Position{Where: n.wherePass(p.pass), Note: cursorNote(p.layout, p.cursor)}
	if truncate {
		s.task.Logger.Warn("table is read again from its beginning", "topic", s.settings.Topic(n))
		// The truncation has no source offset. It is repeated, harmlessly, unless the records that follow it here are durable.
		if s.truncates() {
			e := Event{Op: change.OpTruncate, Time: p.passBegan, Origin: view.Origin(p.table)}
			records := p.table.appendRecords(nil, s.settings, e, e.Time)
			records[0].Headers = p.withHistory(origin.SnapshotHeader(view.Point().At, 0))
			if newKey {
				records[0].Headers = append(records[0].Headers, record.Header{Key: origin.HeaderNewKey, Value: []byte("true")})
			}
			if err := s.queue.put(ctx, 0, records...); err != nil {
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
	if err := s.forget(ctx, p, at.Where); err != nil || !changed {
		return err
	}
	return s.save(ctx, n)
}

// scan reads the rows that are not covered. rank is the table's number in the snapshot.
func (s *source) scan(ctx context.Context, view View, p *progress, rank int, rows *atomic.Int64) error {
	t := p.table
	headers := p.withHistory(origin.SnapshotHeader(view.Point().At, rank))
	at := connect.Position{Where: t.Name.wherePass(p.pass), At: connect.Mark{inherits}}
	e := Event{Op: change.OpRead, Time: s.task.Now(), Origin: view.Origin(t)}
	if e.Time.UnixMilli() < p.passBegan.UnixMilli() { // the clock was set back
		e.Time = p.passBegan
	}
	return view.Scan(ctx, t, p.cursor, func(row Row) error {
		if rows.Add(1)%outcomeRows == 0 {
			if err := s.saveOutcomes(ctx); err != nil {
				return err
			}
		}
		key := t.Key(row)
		h := hashOf(key)
		at.At = connect.Mark{at.At[0] + 1, h[0], h[1]}
		at.Note = cursorNote(p.layout, key)
		if p.written[h] { // an earlier pass has written the row, and catchUp its changes, so only the cursor moves
			delete(p.written, h)
			if err := s.queue.move(ctx, at); err != nil || len(p.written) > 0 {
				return err
			}
			return s.forget(ctx, p, at.Where)
		}
		e.After = row
		s.records = t.appendRecords(s.records[:0], s.settings, e, s.task.Now())
		s.nameKey(t)
		r := &s.records[0]
		r.Position = at
		if r.Headers == nil {
			r.Headers = headers
		} else {
			r.Headers = append(r.Headers, headers...)
		}
		return s.queue.put(ctx, e.weight(), s.records...)
	})
}
