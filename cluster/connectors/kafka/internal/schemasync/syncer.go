package schemasync

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// Syncer is the part of a mirror's task that copies schemas, if the task leads, and holds records back until that is done. It is
// safe for concurrent use.
type Syncer struct {
	env     *site.Env
	enabled bool
	checks  func(topic string) bool
	// gate has one element while no caller of Await uses it.
	gate chan *gate
	// passed is when the last successful check of the gate began.
	passed atomic.Pointer[time.Time]
	// wake tells the copy that records wait for it.
	wake   chan struct{}
	status atomic.Pointer[status]
}

// status is what the copy has last found. It is immutable.
type status struct {
	versions int64 // -1 if the other cluster has no registry
	warnings []string
	doubts   map[string]string
	err      error                   // why records wait
	reviewed map[record.TopicID]bool // the topics that have had their first review, or a warning instead
}

// New does no I/O.
func New(env *site.Env) *Syncer {
	s := &Syncer{env: env, enabled: env.Task.Config.Bool(keyEnabled), gate: make(chan *gate, 1), wake: make(chan struct{}, 1)}
	s.checks = checkedTopics(env)
	s.gate <- &gate{Syncer: s}
	s.status.Store(&status{versions: -1})
	return s
}

// Run implements site.Part.
func (s *Syncer) Run(ctx context.Context) error {
	defer s.closeGate()
	if s.enabled && s.env.Leads() {
		from, err := newSource(s.env)
		if err != nil {
			return err
		}
		defer from.close()
		(&follower{Syncer: s, from: from}).run(ctx)
	}
	<-ctx.Done()
	return nil
}

// Warnings implements site.Part.
func (s *Syncer) Warnings() []string { return slices.Clone(s.status.Load().warnings) }

// Report implements site.Part.
func (s *Syncer) Report(p *mirror.Progress) {
	last := s.status.Load()
	if last.versions >= 0 {
		p.Copied[countKey] += last.versions
	}
	p.AddDoubts(last.doubts)
	p.FirstRefresh = p.FirstRefresh || s.enabled && s.env.Leads() && len(s.without(last.reviewed)) > 0
}
