package runner

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
)

// maxReportedTopics bounds Status.Topics: a router may make names without end.
const maxReportedTopics = 10_000

// Progress is what a life tells of itself. The zero value is ready, and it is safe for concurrent use.
type Progress struct {
	mu     sync.Mutex
	status Status
	topics map[string]moved
}

// moved is how many records were written to a topic, and read of it.
type moved struct{ written, read int64 }

// Status is a Progress at one moment. Counts go on from life to life.
type Status struct {
	Opened   bool // the plugin is open, or a sink waits for partitions
	Finished bool // the source has no more, and all of it is durable

	In       int64 // records that were read
	Out      int64 // that are durable in topics, or that a sink has taken
	Dead     int64
	Filtered int64 // by transforms
	LeftOut  int64 // since a former life has written them
	Settled  int64 // that are durable, dead or filtered for good: a life that adds none has worked in vain

	LastRecord time.Time // when one was last read; zero: never
	LastDead   string    // why the last dead letter is one
	Degraded   app.Degraded
	// LagRecords and LagBytes are -1 where nobody knows. The plugin's own figures count first.
	LagRecords, LagBytes int64
	Figures              map[string]int64 // the plugin's; read-only
	Warnings             []string         // of a connect.Warner; read-only. They stay between lives
	Topics               []string         // that were read or written, ascending
}

// Status does not wait for the life.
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

// AddRecords adds to sum how many records were read of each topic, or else how many were written to it.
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
