package directory

import (
	"sync/atomic"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// How the balancer learns the sizes of logs.
const (
	measureEvery     = 10      // heartbeats
	remeasureAll     = 30      // measurements: compaction makes a log smaller without a change of its ends
	minReportedBytes = 1 << 20 // bytes: a smaller log counts as empty, which keeps the heartbeat short
)

// LogSizes measures the node's logs in the background.
type LogSizes struct {
	d       *Directory
	submit  func(job func()) error
	closing func() bool

	busy   atomic.Bool // a running job owns the other fields
	fresh  atomic.Pointer[map[record.ReplicaID]int64]
	known  map[record.ReplicaID]measuredLog
	rounds int
}

// NewLogSizes returns a meter whose measurements run on a pool, and are cut short while the node closes.
func (d *Directory) NewLogSizes(submit func(job func()) error, closing func() bool) *LogSizes {
	return &LogSizes{d: d, submit: submit, closing: closing}
}

type measuredLog struct {
	start, end record.Offset
	spans      []state.Span
}

// Due returns the sizes that were measured since the last heartbeat, if any, and starts the next measurement when it is time.
func (s *LogSizes) Due(beat int) map[record.ReplicaID]int64 {
	if beat%measureEvery == 0 && s.busy.CompareAndSwap(false, true) {
		if s.submit(func() { s.measure() }) != nil {
			s.busy.Store(false)
		}
	}
	if sizes := s.fresh.Swap(nil); sizes != nil {
		return *sizes
	}
	return nil
}

// measure blocks on the disk, for the logs that have changed.
func (s *LogSizes) measure() {
	defer s.busy.Store(false)
	s.d.c.Storage.MeasureVolume()
	s.rounds++
	// The metadata log is always reported: an empty map would not arrive, and leave the last sizes in place.
	known, sizes := map[record.ReplicaID]measuredLog{}, map[record.ReplicaID]int64{s.d.c.Metadata: 0}
	for id, p := range s.d.here.Load().byID {
		v, log := p.view.Load(), s.known[id]
		if v == nil || v.LogEnd == v.LogStart || s.closing() {
			continue
		}
		if log.start != v.LogStart || log.end != v.LogEnd || s.rounds%remeasureAll == 0 {
			if spans, err := s.d.c.Storage.Log.Spans(id, log.spans); err == nil { // else the last size stands
				log = measuredLog{v.LogStart, v.LogEnd, spans}
			}
		}
		var bytes int64
		for _, span := range log.spans {
			bytes += span.Bytes
		}
		if known[id] = log; bytes >= minReportedBytes {
			sizes[id] = bytes
		}
	}
	s.known = known
	s.fresh.Store(&sizes)
}
