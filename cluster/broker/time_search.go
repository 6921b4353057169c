package broker

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/proto/record"
)

// timeSearch finds the first record that is not older than a time, or the one with the largest timestamp. It searches the local log
// first, and then the remote segments for a better match.
type timeSearch struct {
	b        *Broker
	query    OffsetQuery
	deadline time.Time
	log      remotelog.Log
	remote   *remotelog.Search
	match    remotelog.Match
}

// step implements logJob.step.
func (s *timeSearch) step() remotelog.Status {
	if s.remote != nil && s.remote.Outdated() {
		if s.remote, s.log.View = nil, s.log.Latest.Load(); s.log.View == nil {
			return remotelog.Status{Err: replicaStopped()}
		}
	}
	if s.remote == nil {
		switch err := s.searchLocal(); {
		case err != nil || s.log.View.Earliest() == s.log.View.LogStart:
			return remotelog.Status{Err: err}
		case s.query.TimestampMs != TimestampMax:
			s.remote = s.b.c.Remote.SeekTime(s.log, s.query.TimestampMs, s.match)
		case s.query.TimeOnly:
			if ms := s.log.LargestTimestampMs(); ms > s.match.TimestampMs {
				s.match = remotelog.Match{Offset: s.log.View.Earliest(), TimestampMs: ms}
			}
			return remotelog.Status{}
		default:
			s.remote = s.b.c.Remote.MaxTime(s.log, s.match)
		}
	}
	status := s.remote.Step()
	s.match = s.remote.Match
	return status
}

// searchLocal blocks on the disk. It searches again if records have left the disk for the object store meanwhile.
func (s *timeSearch) searchLocal() (err error) {
	over := func() bool { return !s.deadline.IsZero() && !s.b.c.Now().Before(s.deadline) }
	for {
		v, m := s.log.View, &s.match
		if s.query.TimestampMs == TimestampMax {
			m.Offset, m.TimestampMs, err = v.MaxTime(s.b.c.Store, over)
		} else {
			m.Offset, m.TimestampMs, err = v.SeekTime(s.b.c.Store, s.query.TimestampMs, over)
		}
		newer, stopped := offloaded(v, s.log.Latest, v.LogStart)
		if newer == nil {
			return cmp.Or(stopped, err)
		}
		s.log.View = newer
	}
}

// response tells a read_committed consumer of no record from the last stable offset on.
func (s *timeSearch) response(err error) OffsetAnswer {
	m := s.match
	if err != nil || m.Offset < 0 || s.query.ReadCommitted && m.Offset >= s.log.View.LastStable {
		return OffsetAnswer{Offset: -1, TimestampMs: -1, Epoch: record.NoEpoch, Err: err}
	}
	return OffsetAnswer{Offset: m.Offset, TimestampMs: m.TimestampMs, Epoch: epochAt(s.log.View, m.Offset)}
}
