package capture

// Release 0.3.0 did not notice a new key, a replaced column, changed settings, a start-over, or a truncation in a shared topic. So the
// topics that it wrote are compared with their tables, once:
//
//	open a view → follow the log up to it → replay each topic → subtract the hashes of the view's rows from its sum
//
// No changes arrive meanwhile, so the work is bounded. A table that is not proven equal, for whatever reason, gets a warning.

import (
	"cmp"
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

const (
	verifyTime      = 20 * time.Second // for opening the view; reading all tables and topics gets twice that
	maxVerifiedRows = 1_000_000
)

// unproven is a syncState.Omitted.
const unproven = "an earlier release captured it, which missed some changes of keys, columns and settings, and a comparison at the " +
	"upgrade could not prove them equal"

var (
	errTooManyRows = errors.New("it has too many rows")
	errOtherRows   = errors.New("the topic has other rows")
)

// LooseViewer is a Database whose View may block writers, which nobody expects of an upgrade.
type LooseViewer interface {
	// LooseView blocks none. It may have any of the transactions from since up to its Point, so their rows are not compared.
	LooseView(ctx context.Context) (_ View, since uint64, _ error)
}

func (s *source) viewToCompare(ctx context.Context, names []Name) (_ View, since uint64, _ error) {
	if db, ok := s.db.(LooseViewer); ok {
		return db.LooseView(ctx)
	}
	view, err := s.db.View(ctx, names)
	return view, math.MaxUint64, err
}

// AttachReader implements capturestate.Verifier.
func (s *source) AttachReader(r capturestate.TopicReader) { s.reader = r }

// verify must follow snapshot, since it cannot follow the log for a table that is partly read.
func (s *source) verify(ctx context.Context) (err error) {
	names := slices.DeleteFunc(Sorted(s.ids), func(n Name) bool { return s.tables[n] == nil || !s.tables[n].Unverified })
	if len(names) == 0 {
		return nil
	}
	var proven []Name
	s.catalog = nil // the log may pass it unnoticed
	if s.publish(); s.settings.Snapshots() {
		if proven, err = s.compareTopics(ctx, names); err != nil {
			return err
		}
	}
	for _, n := range names {
		p := s.tables[n]
		if p.Unverified = false; !slices.Contains(proven, n) {
			p.Omitted = cmp.Or(p.Omitted, unproven)
		}
		if err := cmp.Or(s.noteView(ctx, n, unknownView), s.save(ctx, n)); err != nil {
			return err
		}
	}
	return nil
}

func (s *source) compareTopics(ctx context.Context, names []Name) (proven []Name, _ error) {
	bounded, cancel := context.WithCancel(ctx)
	defer cancel()
	limit := time.AfterFunc(verifyTime, cancel)
	defer limit.Stop()
	view, since, err := s.viewToCompare(bounded, names)
	if limit.Stop(); err != nil {
		s.task.Logger.Warn("tables cannot be compared with their topics", "err", err)
		return nil, ctx.Err()
	}
	defer view.Close()
	if point := view.Point(); point.At > s.at.At[0] {
		if err := s.follow(ctx, view); err != nil {
			return nil, err
		}
		s.at.At, s.at.Note = connect.Mark{point.At}, point.Note
	}
	s.verifying.Store(true)
	defer s.verifying.Store(false)
	if err := s.settle(ctx); err != nil {
		return nil, err
	}
	limit.Reset(2 * verifyTime)
	c := comparison{source: s, since: since, rests: map[string]*remainder{}, topics: map[Name][]string{}, failed: map[Name]error{}}
	c.readTables(bounded, view, names)
	for _, n := range names {
		if err := c.result(n); err != nil {
			s.task.Logger.Warn("table is not proven equal to its topic", "topic", s.settings.Topic(n), "err", err)
		} else {
			proven = append(proven, n)
		}
	}
	return proven, ctx.Err()
}

// comparison is the state of compareTopics.
type comparison struct {
	*source
	since  uint64
	rests  map[string]*remainder // by topic
	topics map[Name][]string
	failed map[Name]error
}

// readTables begins with the smallest, so that a large table does not use up their time.
func (c *comparison) readTables(ctx context.Context, view View, names []Name) {
	var tables []*Table
	for _, n := range names {
		if t, err := view.Table(ctx, n); err != nil || t.EstimatedRows > maxVerifiedRows {
			c.failed[n] = cmp.Or(err, errTooManyRows)
		} else {
			tables = append(tables, t)
		}
	}
	slices.SortStableFunc(tables, func(a, b *Table) int { return cmp.Compare(a.EstimatedRows, b.EstimatedRows) })
	for _, t := range tables {
		n, e := t.Name, Event{Op: change.OpRead, Time: c.task.Now(), Origin: view.Origin(t)}
		if c.failed[n] = ctx.Err(); c.failed[n] != nil { // the view is unusable
			continue
		}
		if c.rest(ctx, n, c.observer.predict(n, c.settings.Topic(n))).err != nil {
			continue
		}
		err := view.Scan(ctx, t, nil, func(row Row) error {
			e.After = row
			r, err := c.reader.RoundTrip(t.appendRecords(nil, c.settings, e, e.Time)[0])
			if err != nil || r == nil {
				c.failed[n] = cmp.Or(err, errOtherRows)
				return ctx.Err()
			}
			key, hash := valueHash(r.Key), hashRow(r, nil).hash
			if rest := c.rest(ctx, n, r.Topic); !rest.recent[key] {
				rest.sum -= hash
			}
			return ctx.Err()
		})
		c.failed[n] = cmp.Or(err, c.failed[n])
	}
}

// rest replays a topic when the first table leads to it.
func (c *comparison) rest(ctx context.Context, n Name, topic string) *remainder {
	if !slices.Contains(c.topics[n], topic) {
		c.topics[n] = append(c.topics[n], topic)
	}
	if c.rests[topic] == nil {
		rows := replayed{byKey: map[uint64]replayedRow{}}
		err := c.reader.Replay(ctx, topic, rows.apply)
		c.rests[topic] = rows.before(c.since)
		c.rests[topic].err = err
	}
	return c.rests[topic]
}

func (c *comparison) result(n Name) error {
	err := c.failed[n]
	for _, topic := range c.topics[n] {
		if err = cmp.Or(err, c.rests[topic].err); c.rests[topic].sum != 0 {
			err = cmp.Or(err, errOtherRows)
		}
	}
	return err
}
