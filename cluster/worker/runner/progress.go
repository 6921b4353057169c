package runner

import (
	"maps"
	"slices"
	"sync"
	"time"
)

// maxTopicsTold bounds Status.Topics: a router may make names without end.
const maxTopicsTold = 10_000

// Progress is what a life tells of itself. The zero value is ready, and it is safe for concurrent use.
type Progress struct {
	mu     sync.Mutex
	status Status
	topics map[string]bool
}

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
	// LagRecords and LagBytes are -1 where nobody knows. The plugin's own figures count first.
	LagRecords, LagBytes int64
	Figures              map[string]int64 // the plugin's; read-only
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

func (p *Progress) change(f func(*Status)) {
	p.mu.Lock()
	defer p.mu.Unlock()
	f(&p.status)
}

func (p *Progress) used(topic string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.topics == nil {
		p.topics = map[string]bool{}
	}
	if len(p.topics) < maxTopicsTold {
		p.topics[topic] = true
	}
}
