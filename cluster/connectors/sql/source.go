package sql

import (
	"context"
	"fmt"
	"hash/crc32"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	batchBytes = 1 << 20
	idleWait   = 200 * time.Millisecond
)

// source reads its feeds in turn, a page at a time.
type source struct {
	sourceSettings

	dialects []Dialect
	task     connect.Task
	db       session
	from     map[string]connect.Position

	feeds  []*feed // the one whose turn it is comes first
	listed time.Time
	page   *page // that is being read
	flush  flushState
	loaded bool // see Mirrored
}

func (s *source) Open(ctx context.Context, from connect.Resume) error {
	var problems []connect.Problem
	if s.sourceSettings, problems = readSourceSettings(s.task.Config); problems != nil {
		return connect.Fatal(problems[0])
	}
	s.from = map[string]connect.Position{}
	maps.Copy(s.from, from.Positions)
	if err := s.db.open(ctx, s.dialects, s.task, false); err != nil {
		return err
	}
	return s.db.bounded(ctx, s.list)
}

// list updates the feeds to the tables that belong to this task.
func (s *source) list() error {
	names, err := s.names()
	if err != nil {
		return err
	}
	s.listed = s.task.Now()
	known := map[tableName]*feed{}
	for _, f := range s.feeds {
		known[f.name] = f
	}
	s.feeds = slices.DeleteFunc(s.feeds, func(f *feed) bool {
		gone := !slices.Contains(names, f.name)
		if gone { // it may come back
			s.from[f.where] = connect.Position{At: connect.Mark{f.count}, Note: f.note}
		}
		return gone
	})
	for _, name := range names {
		if known[name] == nil {
			if known[name], err = s.newFeed(name); err != nil {
				return err
			}
			s.feeds = append(s.feeds, known[name])
		}
	}
	return nil
}

// names returns the table names, or one empty name for a query.
func (s *source) names() (names []tableName, err error) {
	if s.query != "" {
		return []tableName{{}}, nil
	}
	if s.include == nil {
		for i, name := range slices.Compact(slices.Sorted(slices.Values(s.task.Config.List(keyNames)))) {
			if i%s.task.Count == s.task.Number {
				names = append(names, parseTableName(name))
			}
		}
		return names, nil
	}
	_, rows, err := s.db.all(s.db.Tables)
	if err != nil {
		return nil, fmt.Errorf("list the tables: %w", err)
	}
	for _, row := range rows {
		n := tableName{cellText(row[0]), cellText(row[1])}
		matches := func(p *regexp.Regexp) bool { return p.MatchString(n.name) || p.MatchString(n.String()) }
		mine := crc32.ChecksumIEEE([]byte(n.String()))%uint32(s.task.Count) == uint32(s.task.Number)
		if mine && n.name != offsetsTable && slices.ContainsFunc(s.include, matches) && !slices.ContainsFunc(s.exclude, matches) {
			names = append(names, n)
		}
	}
	return names, nil
}

func (s *source) Read(ctx context.Context) (records []connect.Record, err error) {
	if records, err = s.probeSkipped(ctx); err != nil || len(records) > 0 {
		return records, err
	}
	if err := s.db.bounded(ctx, func() error { records, err = s.read(); return err }); err != nil || len(records) > 0 {
		return records, err
	}
	wait := idleWait
	for _, f := range s.feeds {
		wait = min(wait, f.due.Sub(s.task.Now()))
	}
	return nil, backoff.Sleep(ctx, wait)
}

// nextFeed returns the index of the first feed that is due, or -1.
func (s *source) nextFeed(now time.Time) int {
	return slices.IndexFunc(s.feeds, func(f *feed) bool { return !f.due.After(now) })
}

func (s *source) read() (records []connect.Record, err error) {
	now := s.task.Now()
	if s.page == nil {
		if s.include != nil && now.Sub(s.listed) >= s.task.Config.Duration("table.poll.interval.ms") {
			if err := s.list(); err != nil {
				return nil, err
			}
		}
		i := s.nextFeed(now)
		if i < 0 {
			return nil, nil
		}
		f := s.feeds[i]
		s.feeds = append(slices.Delete(s.feeds, i, i+1), f)
		if f.began.IsZero() {
			f.began = now
		}
		if s.page, err = s.ask(f); err != nil {
			return nil, fmt.Errorf("ask %s for rows: %w", f.where, err)
		} else if s.page == nil {
			if f.ceiling == nil { // the table is empty
				f.endPass(s.task.Now())
			}
			return nil, nil
		}
	}
	p := s.page
	records, done, err := p.read()
	if err != nil {
		return nil, fmt.Errorf("read %s: %w", p.where, err)
	}
	if done {
		p.rows.Close()
		s.page = nil
		if p.last {
			p.endPass(s.task.Now())
			p.due, p.ceiling = s.task.Now().Add(s.pause), nil
		}
	}
	return records, nil
}

// Warnings implements connect.Warner.
func (s *source) Warnings() (all []string) {
	for _, f := range s.feeds {
		all = append(all, s.warningsOf(f)...)
	}
	slices.Sort(all)
	return all
}

func (s *source) warningsOf(f *feed) (all []string) {
	if f.skipped != "" {
		all = append(all, f.skippedWarning())
	}
	if !f.future {
		return all
	}
	return append(all, fmt.Sprintf("%s has rows whose %s lies in the future by db.timezone=%s, and is not read until then: set "+
		"db.timezone to the zone that the column is written in", f.where, f.order[0].name, s.zone))
}

func (s *source) Acked(context.Context, []connect.Position) error { return nil }

func (s *source) Close() error {
	if s.page != nil {
		s.db.end(nil) // otherwise the rest of the result set would be read
		s.page.rows.Close()
		s.page = nil
	}
	return s.db.close()
}
