package calls

// Requests are counted by actor type. Clients choose the names in a request, so only a type that exists gets counters of its own. All
// other requests share one set with the types beyond the limit.

import (
	"context"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/series"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	maxMeteredTypes = 512
	// idleMeterTime is how long the counters of a type outlast its last request, unless its application runs on the nodes.
	idleMeterTime = time.Hour
)

type outcome int

const (
	outcomeOK outcome = iota
	outcomeRefused
	outcomeFailed
	outcomeBlocked
	outcomeTimedOut
	outcomeRejected
)

var outcomeNames = [...]string{"ok", "refused", "failed", "blocked", "timed_out", "rejected"}

// latencyBounds are the upper bounds of the histogram's buckets, in seconds.
var latencyBounds = [...]float64{0.001, 0.002_5, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1, 2.5, 5, 10, 30}

type typeName struct{ app, name string }

var otherTypes = typeName{series.Other, series.Other}

// meter counts the requests for one actor type.
type meter struct {
	typeName
	calls, sends [len(outcomeNames)]atomic.Uint64
	latencies    [len(latencyBounds) + 1]atomic.Uint64 // the last bucket has no bound
	latencySum   atomic.Int64                          // in microseconds
	waiting      atomic.Int64
	lastMs       atomic.Int64
	ranOnNodes   atomic.Bool // at an earlier call of Stats
}

type meters struct {
	byType *series.Bounded[typeName, meter]
	other  *meter
}

func newMeters() meters {
	other := &meter{typeName: otherTypes}
	return meters{other: other, byType: series.NewBounded(maxMeteredTypes, func(t typeName, isOther bool) *meter {
		if isOther {
			return other
		}
		return &meter{typeName: t}
	})}
}

// beginMetered is begin, and counts the request.
func (c Session) beginMetered(ctx context.Context, kind mailbox.Kind, r call.Request) (*Pending, error) {
	began := time.Now()
	p, err := c.begin(ctx, kind, r)
	m := c.s.meters.other
	if err == nil || c.s.hasType(typeName{r.To.App, r.To.Type}) {
		m = c.s.meters.byType.Of(typeName{r.To.App, r.To.Type})
	}
	m.lastMs.Store(c.s.c.Now().UnixMilli())
	counts := &m.sends
	if kind == mailbox.Call {
		counts = &m.calls
	}
	if err != nil {
		counts[outcomeRejected].Add(1)
		return nil, err
	}
	m.waiting.Add(1)
	release := p.release
	p.release = func() {
		release()
		if kind == mailbox.Call {
			m.observe(time.Since(began))
		}
		counts[p.outcome()].Add(1)
		m.waiting.Add(-1)
	}
	return p, nil
}

func (s *Service) hasType(t typeName) bool {
	if len(t.app) > maxAppNameBytes || mailbox.CheckType(t.name) != nil {
		return false
	}
	_, exists := s.lookUp(t.app, t.name)
	return exists
}

func (m *meter) observe(took time.Duration) {
	bucket, _ := slices.BinarySearch(latencyBounds[:], took.Seconds())
	m.latencies[bucket].Add(1)
	m.latencySum.Add(took.Microseconds())
}

// outcome classifies a request that has ended, as Wait does.
func (p *Pending) outcome() outcome {
	if _, isUnknown := errors.AsType[*call.UnknownOutcomeError](p.err); isUnknown {
		return outcomeTimedOut
	} else if p.err != nil || p.wasTakenForRead() {
		return outcomeRejected
	}
	switch p.reply.Status {
	case mailbox.OK, mailbox.NoState:
		return outcomeOK
	case mailbox.Refused:
		return outcomeRefused
	case mailbox.Retrying:
		return outcomeBlocked
	case mailbox.BadMessage, mailbox.Conflict:
		return outcomeRejected
	}
	return outcomeFailed
}

// Stats is what a service has counted for one actor type.
type Stats struct {
	App, Type    string
	Calls, Sends map[string]uint64 // by outcome
	Waiting      int64

	// The latency of the calls that were admitted. Buckets are cumulative, by their upper bounds in seconds.
	Buckets    map[float64]uint64
	Count      uint64
	SumSeconds float64
}

// Stats returns the counters of each type, and forgets those of removed applications. It does not block.
func (s *Service) Stats() []Stats {
	all, removed := []Stats{}, map[typeName]bool{}
	for _, m := range s.meters.byType.All() {
		switch {
		case m == s.meters.other:
		case m.waiting.Load() == 0 && s.isRemoved(m):
			removed[m.typeName] = true
		default:
			all = append(all, m.stats())
		}
	}
	s.meters.byType.Drop(func(t typeName) bool { return removed[t] })
	if s.meters.other.lastMs.Load() != 0 {
		all = append(all, s.meters.other.stats())
	}
	return all
}

// isRemoved reports whether a type has lost its topics or has left the nodes. The end of a job is not known without a request to its
// coordinator, so the type of a job counts as removed when it is idle.
func (s *Service) isRemoved(m *meter) bool {
	if !s.hasType(m.typeName) {
		return true
	}
	if s.c.NodeStatus != nil && s.c.NodeStatus(m.app) != call.Stopped {
		m.ranOnNodes.Store(true)
		return false
	}
	return m.ranOnNodes.Load() || s.c.Now().Sub(time.UnixMilli(m.lastMs.Load())) > idleMeterTime
}

func (m *meter) stats() Stats {
	s := Stats{
		App: m.app, Type: m.name, Calls: map[string]uint64{}, Sends: map[string]uint64{}, Waiting: m.waiting.Load(),
		Buckets: map[float64]uint64{}, SumSeconds: float64(m.latencySum.Load()) / 1e6,
	}
	for o, name := range outcomeNames {
		s.Calls[name] = m.calls[o].Load()
	}
	for _, o := range []outcome{outcomeOK, outcomeTimedOut, outcomeRejected} { // a send does not wait for the handler
		s.Sends[outcomeNames[o]] = m.sends[o].Load()
	}
	for i := range m.latencies {
		if s.Count += m.latencies[i].Load(); i < len(latencyBounds) {
			s.Buckets[latencyBounds[i]] = s.Count
		}
	}
	return s
}
