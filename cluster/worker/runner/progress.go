package runner

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxReportedTopics limits Status.Topics, because a routing transform can produce any number of topic names.
const maxReportedTopics = 10_000

// Progress holds the counters that an attempt reports. The zero value is ready, and it is safe for concurrent use.
type Progress struct {
	mu      sync.Mutex
	status  Status
	topics  map[string]moved
	letters map[letterID]bool

	barrier  *capturestate.Barrier
	suspects atomic.Pointer[suspects]
}

// moved counts the records that were written to a topic, and read from it.
type moved struct{ written, read int64 }

// Status is a snapshot of a Progress. Its counters continue across attempts.
type Status struct {
	Opened   bool // the plugin is open, or a sink waits for partitions
	Finished bool // the source is exhausted, and all its records are durable

	In       int64 // records that were read
	Out      int64 // that are durable in topics, or that a sink has taken
	Dead     int64
	Filtered int64 // by transforms
	LeftOut  int64 // skipped, because an earlier attempt has written them
	Settled  int64 // durably written, dead or filtered; an attempt that adds none has made no progress

	LastRecord time.Time // when one was last read; zero: never
	LastDead   string    // the error of the last dead letter
	Degraded   app.Degraded
	// LagRecords and LagBytes are -1 if unknown. The plugin's own metrics take precedence.
	LagRecords, LagBytes int64
	Figures              map[string]int64        // the plugin's metrics; read-only
	Warnings             []string                // of a connect.Warner; read-only. They stay between attempts
	Snapshot             []connect.TableProgress // of a connect.SnapshotReporter; read-only
	Topics               []string                // that were read or written, ascending

	Checkpoint *capturestate.Checkpoint // the attempt's latest, whose records are durable

	OpenFailed   bool                 // the last Open of a source has failed
	Mirror       *mirrorstatus.Report // the latest; it is of an earlier attempt unless Opened is set
	MirrorCopied mirrorstatus.Copied  // in either direction
}

// Status does not wait for the attempt.
func (p *Progress) Status() Status {
	p.mu.Lock()
	defer p.mu.Unlock()
	s := p.status
	s.Topics = slices.Sorted(maps.Keys(p.topics))
	if !s.Opened {
		s.LagRecords, s.LagBytes = -1, -1
	}
	return s
}

// ForgetTopics empties Status.Topics. Those in use come back with their next record.
func (p *Progress) ForgetTopics() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.topics = nil
}

// AddRecords adds each topic's count of read records to sum, or its count of written records if read is false.
func (p *Progress) AddRecords(sum map[string]int64, read bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for topic, m := range p.topics {
		n := m.written
		if read {
			n = m.read
		}
		if n > 0 {
			sum[topic] += n
		}
	}
}

func (p *Progress) change(f func(*Status)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f(&p.status)
}

func (p *Progress) used(topic string, more moved) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.topics == nil {
		p.topics = map[string]moved{}
	}
	if was, known := p.topics[topic]; known || len(p.topics) < maxReportedTopics {
		p.topics[topic] = moved{was.written + more.written, was.read + more.read}
	}
}
