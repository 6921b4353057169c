package sampler

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/observe/live"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Measuring a log reads the keys of its unsealed entries. So a size is the last measurement plus the bytes committed since, and
// measurements are repeated in short rounds with long pauses.
const (
	sizingRound    = 20 * time.Millisecond
	sizingPause    = 500 // times the length of the round: 0.2 % of a core
	minSizingPause = 3 * time.Second
	// sizeLifetime is when an unchanged log is measured again: compaction moves neither of its ends.
	sizeLifetime = 5 * time.Minute
)

// sizes has the sizes of the logs that this node leads.
type sizes struct {
	last   atomic.Pointer[measuredSizes]
	wanted chan struct{} // holds a token while a round is requested
}

// measuredSizes is the immutable result of a round.
type measuredSizes struct {
	logs map[record.ReplicaID]*measuredLog
	next time.Time // before it, only new logs are measured
	paid time.Time // when the pauses for all rounds so far end; in the past while rounds are cheap
}

type measuredLog struct {
	at               time.Time
	incarnation      state.Incarnation
	start            record.Offset
	bytes, committed int64 // bytes is -1 if the log could not be read
	spans            []state.Span
}

// addTo adds the size of a partition to that of its topic, and reports whether it awaits its first measurement.
func (s *measuredSizes) addTo(log *live.Log, v *segment.View) (isNew bool) {
	if !v.Remote.Empty() {
		remote, _ := v.Remote.Size()
		log.RemoteBytes += remote
	}
	if v.LogEnd == v.LogStart {
		return false
	}
	m := s.logs[v.Replica]
	isNew = m == nil || m.incarnation != v.Incarnation
	if isNew || m.bytes < 0 {
		log.Bytes = nil
	} else if log.Bytes != nil {
		*log.Bytes += m.bytes + max(v.Committed-m.committed, 0)
	}
	return isNew
}

// request asks for a round. It does not block.
func (s *sizes) request() {
	select {
	case s.wanted <- struct{}{}:
	default:
	}
}

// measureSizes runs the rounds that samples request. It has no timer.
func (l *Sampler) measureSizes(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-l.sizes.wanted:
			l.sizes.last.Store(l.measureRound(ctx, l.sizes.last.Load()))
		}
	}
}

// measureRound measures all new logs, and after the pause some of those that have changed, the least recently measured first.
func (l *Sampler) measureRound(ctx context.Context, was *measuredSizes) *measuredSizes {
	is, now := &measuredSizes{logs: make(map[record.ReplicaID]*measuredLog, len(was.logs)), next: was.next, paid: was.paid}, time.Now()
	var stale []*segment.View
	for _, r := range l.layouts.ofReplicas(l.c.Table(), l.c.Replicas()).replicas {
		v := r.replica.View()
		if v == nil || !v.Leader || !v.Ready || v.LogEnd == v.LogStart || ctx.Err() != nil {
			continue
		}
		m := was.logs[v.Replica]
		if m == nil || m.incarnation != v.Incarnation {
			m = l.measure(v, nil)
		} else if m.start != v.LogStart || m.committed != v.Committed || m.bytes < 0 || now.Sub(m.at) > sizeLifetime {
			stale = append(stale, v)
		}
		is.logs[v.Replica] = m
	}
	if now.Before(was.next) {
		return is
	}
	began := time.Now()
	slices.SortFunc(stale, func(a, b *segment.View) int { return is.logs[a.Replica].at.Compare(is.logs[b.Replica].at) })
	for _, v := range stale {
		if is.logs[v.Replica] = l.measure(v, is.logs[v.Replica].spans); time.Since(began) > sizingRound {
			break
		}
	}
	// The node saves up unused time, so that one round that a busy machine has delayed does not leave the sizes stale.
	owed := min(max(was.paid.Sub(now), -sizeLifetime)+sizingPause*time.Since(began), sizeLifetime)
	is.paid, is.next = now.Add(owed), now.Add(max(owed, minSizingPause))
	return is
}

// measure blocks on the disk.
func (l *Sampler) measure(v *segment.View, known []state.Span) *measuredLog {
	m := &measuredLog{at: time.Now(), incarnation: v.Incarnation, start: v.LogStart, committed: v.Committed}
	spans, err := l.c.Spans(v.Replica, known)
	if err != nil { // the partition reports damage to its readers
		m.bytes = -1
		return m
	}
	m.spans = spans
	for _, span := range spans {
		m.bytes += span.Bytes
	}
	return m
}
