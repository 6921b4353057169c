package capture

// A source learns how complete its topics are by asking the database for the end of its log, and reading up to there. For a flush
// request it reads the catalog first:
//
//	list the tables → read their facts → ask for the end → follow the log → compare the facts → snapshot → checkpoint
//
// Requests that arrive meanwhile share the next round.

import (
	"context"
	"time"
)

// probeInterval is the least time between two questions for the end of the log without a flush request. It is just below the second
// at which an idle log calls Log.Passed.
const probeInterval = 900 * time.Millisecond

// probe is the end of the log at one time.
type probe struct {
	at      time.Time
	end     uint64
	request uint64 // the flush request that is fulfilled at end
}

// Woken has a value when Follow should call Passed soon, although the log is idle.
func (l *Log) Woken() <-chan struct{} { return l.s.barrier.Woken() }

// poll runs between transactions. It returns errEnough if a table needs a snapshot.
func (l *Log) poll(ctx context.Context, at uint64) (err error) {
	s := l.s
	next := probe{at: s.task.Now(), request: s.barrier.Requested()}
	flush := next.request > s.probed.request && s.probed.request == s.reached.request
	if flush {
		s.catalog = nil // it may be older than the request
	}
	age := next.at.Sub(l.looked)
	if flush || l.hasNewTable || l.hinted && age >= probeInterval || age >= s.settings.Duration("table.poll.interval.ms") {
		if err := s.listTables(ctx); err != nil {
			return err
		}
		if err := s.inspect(ctx); err != nil {
			return err
		}
		l.looked, l.hasNewTable, l.hinted = s.task.Now(), false, false
	}
	if flush || s.probed == s.reached && next.at.Sub(s.probed.at) >= probeInterval {
		if next.end, err = s.db.End(ctx, flush); err != nil {
			return err
		}
		s.probed = next
		if err := s.checkTopics(ctx, flush); err != nil {
			return err
		}
	}
	if s.catalog != nil && at >= s.catalog.At {
		if err := s.compareCatalog(ctx); err != nil {
			return err
		}
	}
	if err := s.saveOutcomes(ctx); err != nil {
		return err
	}
	if err := s.serveCalls(ctx); err != nil {
		return err
	}
	if s.changed && len(s.pending()) > 0 {
		if s.probed.request > s.reached.request {
			s.probed = s.reached // a snapshot discards the facts, so the round begins again after it
		}
		return errEnough
	}
	if s.probed != s.reached && at >= s.probed.end {
		s.reached = s.probed
		if s.publish(); s.barrier.Requested() > s.reached.request {
			s.barrier.Wake()
		}
	} else if s.changed {
		s.publish()
	}
	return nil
}

func (s *source) listTables(ctx context.Context) (err error) {
	s.listedAt, s.changed = s.task.Now(), true
	s.ids, err = s.db.Tables(ctx)
	return err
}

// LookSoon schedules a read of the catalog, for a hint that comes too often for Look.
func (l *Log) LookSoon() { l.hinted = true }
