package capture

// Release 0.3.0 did not notice a new key, a replaced column, changed settings, a start-over, or a truncation in a shared topic. So the
// topics that it wrote are compared with their tables, once:
//
//	open a view → follow the log up to it → sum the hashes of its rows, by topic → replay each topic → compare the sums
//
// No changes arrive meanwhile, so the work is bounded. A table that is not proven equal, for whatever reason, gets a warning.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

const (
	verifyTime      = 20 * time.Second // for each of: opening the view, reading all tables, and reading all topics
	maxVerifiedRows = 1_000_000
)

// unproven is a syncState.Omitted.
const unproven = "an earlier release captured it, which missed some changes of keys, columns and settings, and a comparison at the " +
	"upgrade could not prove them equal"

var (
	errTooManyRows = errors.New("it has too many rows")
	errOtherRows   = errors.New("the topic has other rows")
)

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
		if err := s.save(ctx, n); err != nil {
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
	view, err := s.db.View(bounded, names)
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
	limit.Reset(verifyTime)
	c := comparison{source: s, sums: map[string]uint64{}, topics: map[Name][]string{}, failed: map[Name]error{}}
	c.readTopics(ctx, c.readTables(bounded, view, names))
	for _, n := range names {
		if err := c.failed[n]; err != nil {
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
	sums   map[string]uint64 // of the tables' rows, by topic
	topics map[Name][]string
	failed map[Name]error
}

// readTables begins with the smallest, so that a large table does not use up their time.
func (c *comparison) readTables(ctx context.Context, view View, names []Name) (tables []*Table) {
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
		c.topics[n] = []string{c.observer.predict(n, c.settings.Topic(n))}
		err := view.Scan(ctx, t, nil, func(row Row) error {
			e.After = row
			r, err := c.reader.RoundTrip(t.appendRecords(nil, c.settings, e, e.Time)[0])
			if err != nil || r == nil {
				c.failed[n] = cmp.Or(err, errOtherRows)
			} else if c.sums[r.Topic] += rowHash(r); !slices.Contains(c.topics[n], r.Topic) {
				c.topics[n] = append(c.topics[n], r.Topic)
			}
			return ctx.Err()
		})
		c.failed[n] = cmp.Or(err, c.failed[n])
	}
	return tables
}

func (c *comparison) readTopics(ctx context.Context, tables []*Table) {
	ctx, cancel := context.WithTimeout(ctx, verifyTime)
	defer cancel()
	results := map[string]error{}
	for _, t := range tables {
		for _, topic := range c.topics[t.Name] {
			if _, known := results[topic]; !known && c.failed[t.Name] == nil {
				rows := replayed{byKey: map[uint64]replayedRow{}}
				if results[topic] = c.reader.Replay(ctx, topic, rows.apply); rows.sum() != c.sums[topic] {
					results[topic] = cmp.Or(results[topic], errOtherRows)
				}
			}
			c.failed[t.Name] = cmp.Or(c.failed[t.Name], results[topic])
		}
	}
}
