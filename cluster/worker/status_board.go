package worker

import (
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors/connector"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/cluster/worker/runner"
)

const (
	// sampleTime is how often counts are noted. A rate is over one to two of these.
	sampleTime = 5 * time.Second
	// stableTime is how long a life with nothing to do has to last until the errors before it count as over.
	stableTime = 2 * time.Second
)

// statusBoard is what the tasks on this member have done. The zero value is ready; it is safe for concurrent use, and no lock is held for long.
type statusBoard struct {
	mu           sync.Mutex
	slots        map[string]map[int]*slot // by connector and task; kept over pauses
	taskStatuses map[string]taskStatuses
}

type taskStatuses struct {
	generation uint64
	tasks      map[int]connector.TaskStatus
}

// slot is one task on this member, over all its lives.
type slot struct {
	id        uint64 // of its connector
	progress  runner.Progress
	receivers sync.Pool // of a webhook

	mu      sync.Mutex
	began   time.Time     // of the life that runs; zero: none does
	before  runner.Status // when that began
	held    string        // why it is paused although nobody has asked for that
	samples [2]sample     // the older first

	// What has kept a webhook from taking records.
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

// sample notes the counts, and forgets the tasks of connectors that are gone.
func (b *statusBoard) sample(now time.Time, current func() *catalog) {
	b.mu.Lock()
	defer b.mu.Unlock()
	c := current() // under the lock it is as new as any that a slot was made of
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

// nodeTaskState is a task as one member knows it.
type nodeTaskState struct {
	report.TaskState
	Placed bool     `json:"placed,omitempty"` // it lives there, with the settings of now
	Topics []string `json:"topics,omitempty"`
}

// tasks tells of those of a connector that have been here.
func (b *statusBoard) tasks(now time.Time, d *defined, withTopics bool) map[int]nodeTaskState {
	b.mu.Lock()
	defer b.mu.Unlock()
	all := map[int]nodeTaskState{}
	stable := map[int]bool{}
	for n, s := range b.slots[d.name] {
		if s.id == d.ID {
			all[n], stable[n] = s.tell(now, withTopics)
		}
	}
	if here := b.taskStatuses[d.name]; here.generation == d.Generation {
		for n, standing := range here.tasks {
			all[n] = all[n].with(standing, stable[n])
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

// tell also says whether the life that runs is over the errors of those before it.
func (s *slot) tell(now time.Time, withTopics bool) (t nodeTaskState, stable bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	p := s.progress.Status()
	t.TaskState = report.TaskState{Reason: s.held, Records: p.Out, DeadLetters: p.Dead, LastRecord: p.LastRecord, Figures: p.Figures}
	t.Degraded, t.Warnings = p.Degraded.AsOf(now), p.Warnings
	t.Degraded.Warnings = int64(len(p.Warnings))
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

// end reports whether the life has got anywhere.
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

// fail notes why a webhook has refused a request; "": it has taken one.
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
