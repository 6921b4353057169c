package worker

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/internal/mirrorstatus"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
)

const (
	// sampleTime is how often counters are sampled. A rate covers one to two such intervals.
	sampleTime = 5 * time.Second
	// stableTime is how long an idle attempt must last before the errors of earlier attempts count as resolved.
	stableTime = 2 * time.Second
)

// statusBoard holds the counters and statuses of the tasks on this node. The zero value is ready. It is safe for concurrent use,
// and no lock is held for long.
type statusBoard struct {
	mu           sync.Mutex
	slots        map[string]map[int]*slot // by connector and task; kept during pauses
	taskStatuses map[string]taskStatuses
}

type taskStatuses struct {
	generation uint64
	tasks      map[int]connector.TaskStatus
}

// slot holds the counters of one task on this node, across all its attempts.
type slot struct {
	id         uint64 // of its connector
	progress   runner.Progress
	receivers  sync.Pool // of a webhook
	transforms runner.WebhookWarnings

	routeRetryMs atomic.Int64 // see routeBackoff

	mu      sync.Mutex
	began   time.Time     // when the running attempt began; zero: none runs
	before  runner.Status // the counters at that time
	held    string        // why it is paused although no user has requested that
	samples [2]sample     // the older first

	// The last error that kept a webhook from accepting records.
	webhookErr                    string
	webhookErrAt, webhookErrSince time.Time
}

type sample struct {
	at      time.Time
	records int64
}

func (b *statusBoard) slot(d *defined, task int) *slot {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.slots == nil {
		b.slots = map[string]map[int]*slot{}
	}
	if b.slots[d.name] == nil {
		b.slots[d.name] = map[int]*slot{}
	}
	s := b.slots[d.name][task]
	if s == nil || s.id != d.ID {
		s = &slot{id: d.ID}
		b.slots[d.name][task] = s
	}
	return s
}

func (b *statusBoard) publish(name string, generation uint64, tasks map[int]connector.TaskStatus) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.taskStatuses == nil {
		b.taskStatuses = map[string]taskStatuses{}
	}
	b.taskStatuses[name] = (taskStatuses{generation, tasks})
	if len(tasks) == 0 {
		delete(b.taskStatuses, name)
	}
}

func (b *statusBoard) forgetTopics(name string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, s := range b.slots[name] {
		s.progress.ForgetTopics()
	}
}

// sample records the counters, and drops the tasks of deleted connectors.
func (b *statusBoard) sample(now time.Time, current func() *catalog) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := current() // under the lock, it is at least as new as any that a slot was made from
	for name, slots := range b.slots {
		for n, s := range slots {
			if d := c.byName[name]; d == nil || d.ID != s.id {
				delete(slots, n)
				continue
			}
			s.mu.Lock()
			s.samples = [2]sample{s.samples[1], {now, s.progress.Status().Out}}
			s.mu.Unlock()
		}
		if len(slots) == 0 {
			delete(b.slots, name)
		}
	}
}

// nodeTaskState is a task's status as one node knows it.
type nodeTaskState struct {
	report.TaskState
	Placed bool     `json:"placed,omitempty"` // it is placed on that node, with the current settings
	Topics []string `json:"topics,omitempty"`

	Capture *captureReport `json:"capture,omitempty"`

	// Only the status of mirrors requests these.
	Mirror       *mirrorstatus.Report `json:"mirror,omitempty"`
	Disconnected bool                 `json:"disconnected,omitempty"`
}

// tasks returns the status of a connector's tasks that run or have run on this node.
func (b *statusBoard) tasks(now time.Time, d *defined, withTopics bool) map[int]nodeTaskState {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[int]nodeTaskState{}
	stable := map[int]bool{}
	for n, s := range b.slots[d.name] {
		if s.id == d.ID {
			all[n], stable[n] = s.tell(now, d.Generation, withTopics)
		}
	}
	if here := b.taskStatuses[d.name]; here.generation == d.Generation {
		for n, status := range here.tasks {
			all[n] = all[n].with(status, stable[n])
		}
	}
	return all
}

func (t nodeTaskState) with(s connector.TaskStatus, stable bool) nodeTaskState {
	t.Placed, t.Finished, t.Retries, t.LastErrorAt = true, s.Finished, s.Retries, s.LastErrorAt
	if s.LastError != "" {
		t.LastError = s.LastError
	}
	switch {
	case s.Restarting:
		t.State = report.Restarting
	case s.Failed:
		t.State, t.Trace = report.Failed, s.LastError
	case t.Reason != "":
		t.State = report.Paused
	case !s.Begun:
		t.State, t.Reason = report.Unassigned, "it is about to begin"
	default:
		t.State = report.Running
		if !stable {
			t.FailingSince = s.FailingSince
		}
	}
	return t
}

func done(s runner.Status) int64 { return s.Out + s.Dead + s.Filtered }

// tell returns the task's status, and whether the running attempt has overcome the errors of earlier attempts.
func (s *slot) tell(now time.Time, generation uint64, withTopics bool) (t nodeTaskState, stable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.progress.Status()
	t.TaskState = report.TaskState{Reason: s.held, Records: p.Out, DeadLetters: p.Dead, LastRecord: p.LastRecord, Figures: p.Figures}
	t.Degraded, t.Warnings, t.Snapshot = p.Degraded.AsOf(now), slices.Concat(p.Warnings, s.transforms.Shown(generation)), p.Snapshot
	t.Degraded.Warnings = int64(len(t.Warnings))
	t.Opening = !s.began.IsZero() && !p.Opened
	if p.LastDead != "" {
		t.LastError = "dead letter: " + p.LastDead
	}
	if s.webhookErr != "" {
		t.LastError, t.LastErrorAt, t.FailingSince = s.webhookErr, s.webhookErrAt, s.webhookErrSince
	}
	if p.LagRecords >= 0 {
		t.LagRecords = &p.LagRecords
	}
	if p.LagBytes >= 0 {
		t.LagBytes = &p.LagBytes
	}
	if from := s.samples[0]; !from.at.IsZero() {
		t.Rate = float64(p.Out-from.records) / max(time.Second, now.Sub(from.at)).Seconds()
	}
	if withTopics {
		t.Topics = p.Topics
	}
	idle := p.Opened && p.In-p.LeftOut == s.before.In-s.before.LeftOut && now.Sub(s.began) >= stableTime
	return t, !s.began.IsZero() && (done(p) > done(s.before) || idle)
}

func (s *slot) begin(now time.Time) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.began, s.before = now, s.progress.Status()
	if s.samples[0].at.IsZero() {
		s.samples = [2]sample{{now, s.before.Out}, {now, s.before.Out}}
	}
}

// end reports whether the attempt has made progress.
func (s *slot) end() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.began = time.Time{}
	return s.progress.Status().Settled > s.before.Settled
}

func (s *slot) hold(why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.held = why
}

// fail records why a webhook has rejected a request; "" means that it has accepted one.
func (s *slot) fail(now time.Time, why string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if why == "" || s.webhookErrSince.IsZero() {
		s.webhookErrSince = now
	}
	if why != "" {
		s.webhookErr, s.webhookErrAt = why, now
	}
}
