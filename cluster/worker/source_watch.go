package worker

// Each source connector's state is cached by itself, and renewed on a goroutine of its own when somebody asks. A reader waits for the
// connectors that write its topics. Any other may have begun to write them, and is given unrelatedPatience. So a frozen node holds up only
// the readers of its own connectors, until they have the warning that it does not respond.

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/partition/machine/meta"
)

const (
	// A sourceState is used for captureAge and four times as long as it took to get, up to maxCaptureAge.
	captureAge    = 100 * time.Millisecond
	maxCaptureAge = time.Second
	// unrelatedPatience counts from the start of a renewal.
	unrelatedPatience = 100 * time.Millisecond
	// unansweredAge is how long readers do not wait again for a node that has not responded.
	unansweredAge = 5 * time.Second
)

// captureCache holds what this node knows of the cluster's source connectors.
type captureCache struct {
	watches   atomic.Pointer[sourceWatches]
	renewals  chan func() // Worker.follow starts them
	listing   atomic.Pointer[captureListing]
	version   atomic.Uint64 // rises when the states must no longer be used
	states    atomic.Uint64 // numbers them
	described atomic.Pointer[map[string]description]
}

// sourceWatches lists the source connectors of one catalog. It is immutable.
type sourceWatches struct {
	of  *catalog
	all []sourceWatch
}

type sourceWatch struct {
	*defined
	state   *atomic.Pointer[sourceState]
	renewal *atomic.Pointer[renewal] // that is running
}

type renewal struct {
	began time.Time
	done  chan struct{}
}

// sourceState is the state of one connector at one time. It is immutable.
type sourceState struct {
	number            uint64 // it was begun after those with lower ones
	version, metadata uint64
	at, expires       time.Time
	unanswered        bool // a node with one of its tasks has not responded

	capture captureConnector
	written writtenTopics
	tables  []capturestate.Table
	topics  map[string]bool // of tables
}

// captureListing joins the states of all connectors. It is immutable.
type captureListing struct {
	states []*sourceState
	tables []capturestate.Table
	others map[string][]capturestate.Table
}

// CaptureState implements capturestate.Port with the node's worker, which is nil until the node has started.
type CaptureState func() *Worker

// Tables implements capturestate.Port.
func (worker CaptureState) Tables(ctx context.Context, topics ...string) []capturestate.Table {
	if w := worker(); w != nil {
		return w.captureListing(ctx, topics, w.capturesChanges).tables
	}
	return nil
}

// Others implements capturestate.Port.
func (worker CaptureState) Others(ctx context.Context, topics ...string) map[string][]capturestate.Table {
	if w := worker(); w != nil {
		return w.captureListing(ctx, topics, func(*defined) bool { return true }).others
	}
	return nil
}

// Renew implements capturestate.Port.
func (worker CaptureState) Renew(ctx context.Context, topics []string) {
	w := worker()
	if w == nil || len(topics) == 0 {
		return
	}
	for begun := w.captures.states.Load(); ; {
		var running *renewal
		for _, s := range w.sourceWatches() {
			state := s.state.Load()
			warned := state.unanswered && time.Since(state.at) < unansweredAge
			if state.number <= begun && !warned && s.concerns(topics) {
				running = w.renew(s)
			}
		}
		if running == nil {
			return
		}
		select {
		case <-running.done:
		case <-ctx.Done():
			return
		case <-w.ctx.Done():
			return
		}
	}
}

func (w *Worker) sourceWatches() []sourceWatch {
	for {
		last := w.captures.watches.Load()
		c := w.catalog()
		if last.of == c {
			return last.all
		}
		next, known := &sourceWatches{of: c}, map[uint64]sourceWatch{}
		for _, s := range last.all {
			known[s.ID] = s
		}
		for _, d := range c.sorted() {
			if s, ok := known[d.ID]; ok {
				next.all = append(next.all, sourceWatch{d, s.state, s.renewal})
			} else if d.kind() == report.Source {
				s = sourceWatch{d, &atomic.Pointer[sourceState]{}, &atomic.Pointer[renewal]{}}
				s.state.Store(&sourceState{})
				next.all = append(next.all, s)
			}
		}
		w.captures.watches.CompareAndSwap(last, next)
	}
}

// concerns reports whether the connector writes one of some topics, or is likely to. No topic stands for all.
func (s sourceWatch) concerns(topics []string) bool {
	state := s.state.Load()
	likely := state.at.IsZero() || s.Config["topic.prefix"] != "" && s.Config["transforms"] == ""
	return len(topics) == 0 || slices.ContainsFunc(topics, func(topic string) bool {
		return state.topics[topic] || likely && capturestate.MayWrite(s.Plugin, s.Config, topic)
	})
}

// captureListing renews the states of the wanted connectors. It has older ones if ctx ends.
func (w *Worker) captureListing(ctx context.Context, topics []string, wanted func(*defined) bool) *captureListing {
	began, version, metadata := time.Now(), w.captures.version.Load(), w.ports.Port.Table().Version
	watches := w.sourceWatches()
	for ctx.Err() == nil && w.ctx.Err() == nil {
		var (
			done    <-chan struct{}
			timeout <-chan time.Time
		)
		for _, s := range watches {
			state := s.state.Load()
			valid, age := state.version >= version && state.metadata >= metadata, began.Sub(state.at)
			if valid && began.Before(state.expires) || !wanted(s.defined) {
				continue
			}
			concerns := s.concerns(topics)
			if valid && !concerns && age < maxCaptureAge {
				continue
			}
			r := w.renew(s)
			switch left := unrelatedPatience - time.Since(r.began); {
			case state.unanswered && age < unansweredAge && (valid || !concerns):
			case concerns:
				done, timeout = r.done, nil
			case done == nil && left > 0:
				done, timeout = r.done, time.After(left)
			}
		}
		if done == nil {
			break
		}
		select {
		case <-done:
		case <-timeout:
		case <-ctx.Done():
		case <-w.ctx.Done():
		}
	}
	return w.captures.join(watches)
}

// renew returns the running renewal, or starts one.
func (w *Worker) renew(s sourceWatch) *renewal {
	r, run := w.claimRenewal(s)
	if run != nil {
		select {
		case w.captures.renewals <- run:
		case <-w.ctx.Done():
		}
	}
	return r
}

// claimRenewal returns the function to run, unless a renewal is running.
func (w *Worker) claimRenewal(s sourceWatch) (r *renewal, run func()) {
	for r = (&renewal{time.Now(), make(chan struct{})}); !s.renewal.CompareAndSwap(nil, r); {
		if running := s.renewal.Load(); running != nil {
			return running, nil
		}
	}
	return r, func() {
		s.state.Store(w.nextState(s.defined, *s.state.Load()))
		s.renewal.Store(nil)
		close(r.done)
	}
}

func (w *Worker) nextState(of *defined, s sourceState) *sourceState {
	began := time.Now()
	s.number, s.version, s.metadata = w.captures.states.Add(1), w.captures.version.Load(), w.ports.Port.Table().Version
	if d := w.catalog().byName[of.name]; d != nil && d.ID == of.ID && !d.Deleting {
		if s.capture.silent = !w.capturesChanges(d) || s.capture.silent && s.capture.generation == d.Generation; !s.capture.silent {
			w.listCaptured(d, &s)
		}
		if s.capture.silent {
			w.listWritten(d, &s)
		}
	} else { // the offsets may be gone
		s.tables = slices.Clone(s.tables)
		for i := range s.tables {
			s.tables[i].State, s.tables[i].Reason = capturestate.Stopped, "it is being deleted"
		}
	}
	s.topics, s.at = map[string]bool{}, time.Now()
	for _, t := range s.tables {
		s.topics[t.Topic] = true
	}
	s.expires = s.at.Add(min(captureAge+4*s.at.Sub(began), maxCaptureAge))
	return &s
}

func (c *captureCache) join(watches []sourceWatch) *captureListing {
	l := c.listing.Load()
	if l != nil && slices.EqualFunc(l.states, watches, func(had *sourceState, s sourceWatch) bool { return had == s.state.Load() }) {
		return l
	}
	l = &captureListing{others: map[string][]capturestate.Table{}}
	for _, s := range watches {
		state := s.state.Load()
		if l.states = append(l.states, state); !state.capture.silent {
			l.tables = append(l.tables, state.tables...)
			continue
		}
		for _, t := range state.tables {
			l.others[t.Topic] = append(l.others[t.Topic], t)
		}
	}
	l.tables = withoutRecaptured(l.tables)
	capturestate.WarnOfSharedTopics(l.tables)
	c.listing.Store(l)
	return l
}

// upgrading reports whether the cluster may have nodes of release 0.3.0.
func (w *Worker) upgrading() bool { return meta.KnowDatabaseTypes(w.ports.Port.Table()) != nil }

// learnTopics runs in Worker.follow. It finds the topics of new connectors before a reader has to wait for that, and keeps them current
// for noticeDeletions.
func (w *Worker) learnTopics() {
	for _, s := range w.sourceWatches() {
		if s.state.Load().at.IsZero() || w.upgrading() {
			if _, run := w.claimRenewal(s); run != nil {
				w.follower.Go(run)
			}
		}
	}
}

// noticeDeletions runs in Worker.follow, with its last result. It records the deletions that a node of release 0.3.0 may have made.
func (w *Worker) noticeDeletions(before []sourceWatch) []sourceWatch {
	now := w.sourceWatches()
	for _, s := range before {
		if w.catalog().byName[s.name] == nil && w.upgrading() {
			w.follower.Go(func() { w.recordTables(w.ctx, s) })
		}
	}
	return now
}
