package sql

// A pass reads a feed up to its last row. A flush is fulfilled when every feed has finished a pass that began after the request, and after
// the delay for which new timestamps are held back. It starts such passes early, except in bulk mode, where that would repeat all rows.

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
)

// timestampRounding is how far a column of whole seconds may round a row's time up.
const timestampRounding = 500 * time.Millisecond

// minFlushPause is between a pass and one that a flush starts early, so that readers cannot keep the database busy.
const minFlushPause = time.Second

// flushState serves one request at a time, so that later ones cannot prolong the wait.
type flushState struct {
	request, flushed uint64
	from             time.Time // when the passes for request may begin
}

var _ capturestate.Mirror = (*source)(nil)

// Mirrored implements capturestate.Mirror.
func (s *source) Mirrored(requested uint64) *capturestate.Checkpoint {
	now := s.task.Now()
	s.advanceFlush(now, requested)
	c := &capturestate.Checkpoint{CompleteAt: now, Flushed: s.flush.flushed}
	for _, f := range s.feeds {
		if f.due.Before(c.CompleteAt) { // waiting for the next poll is no backlog
			c.CompleteAt = f.due
		}
		c.Tables = append(c.Tables, capturestate.SourceTable{
			Topics: []string{f.topic}, Snapshot: f.loading(), Warnings: s.warningsOf(f), Caveat: s.caveatOf(f),
		})
	}
	// Until an attempt has read all feeds, it has not overcome the errors of earlier ones.
	if s.loaded = s.loaded || c.CompleteAt.Equal(now) || !slices.ContainsFunc(s.feeds, (*feed).loading); !s.loaded {
		c.CompleteAt = time.Time{}
	}
	return c
}

func (f *feed) loading() bool { return f.covered.IsZero() }

func (s *source) advanceFlush(now time.Time, requested uint64) {
	at := &s.flush
	if at.flushed == requested {
		return
	}
	if at.flushed == at.request {
		at.request, at.from, s.listed = requested, now.Add(time.Millisecond), time.Time{}
		if s.timestamp {
			at.from = now.Add(s.task.Config.Duration("timestamp.delay.interval.ms") + timestampRounding)
		}
	}
	done := s.include == nil || !s.listed.IsZero()
	for _, f := range s.feeds {
		idle := f.began.IsZero()
		if !f.covered.Before(at.from) || f.order == nil && idle && !f.loading() {
			continue
		}
		early := f.ended.Add(minFlushPause)
		if early.Before(at.from) {
			early = at.from
		}
		if done = false; idle && f.due.After(early) {
			f.due = early
		}
	}
	if done {
		at.flushed = at.request
	}
}

func (f *feed) endPass(now time.Time) { f.covered, f.began, f.ended = f.began, time.Time{}, now }

func (s *source) caveatOf(f *feed) string {
	switch {
	case f.order == nil:
		return "reads the table only every " + s.pause.String()
	case f.order[0].kind == Date:
		return "reads the rows of a day when that is over"
	case s.timestamp:
		return "polls, and so finds no deletes or late commits"
	}
	return "polls, and so finds no updates, deletes or late commits"
}
