package service

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/observe/fanout"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	activityName = "backup-activity"
	keptFailures = 10
)

// Activity is the backups that nodes are coordinating, and their latest failures since they started. Its keys are wire format.
type Activity struct {
	Running  []Running `json:"running"`
	Failures []Failure `json:"failures"`
}

// Running is a backup in progress.
type Running struct {
	Node      record.MemberID `json:"node"`
	StartedMs int64           `json:"started_ms"`
	Progress  backup.Progress `json:"progress"`
}

// Failure is a failed backup or prune.
type Failure struct {
	Node  record.MemberID `json:"node"`
	AtMs  int64           `json:"at_ms"`
	Error string          `json:"error"`
}

// localActivity is this node's part of an Activity.
type localActivity struct {
	mu       sync.Mutex
	running  []*Running
	failures []Failure
}

// track lists a backup as running until end is called, and returns its options with a callback that records the progress.
func (s *Service) track(o backup.Options) (_ backup.Options, end func()) {
	a, run, report := &s.activity, &Running{Node: s.Self, StartedMs: s.Now().UnixMilli()}, orDiscard(o.Progress)
	o.Progress = func(p backup.Progress) {
		a.update(func() { run.Progress = p })
		report(p)
	}
	a.update(func() { a.running = append(a.running, run) })
	return o, func() {
		a.update(func() { a.running = slices.DeleteFunc(a.running, func(r *Running) bool { return r == run }) })
	}
}

func (s *Service) recordFailure(err error) {
	a, f := &s.activity, Failure{s.Self, s.Now().UnixMilli(), fmt.Sprintf("%.2000s", err)}
	a.update(func() { a.failures = append(a.failures[max(0, len(a.failures)-keptFailures+1):], f) })
}

func (a *localActivity) update(change func()) {
	a.mu.Lock()
	defer a.mu.Unlock()
	change()
}

func (a *localActivity) snapshot() Activity {
	a.mu.Lock()
	defer a.mu.Unlock()
	copied := Activity{Failures: slices.Clone(a.failures)}
	for _, r := range a.running {
		copied.Running = append(copied.Running, *r)
	}
	return copied
}

// Activity collects the activity of all nodes, with the newest failure first, and names the nodes that have not reported. It blocks.
func (s *Service) Activity(ctx context.Context) (all Activity, missing []record.MemberID) {
	ctx, cancel := context.WithTimeout(ctx, fanout.DefaultTimeout)
	defer cancel()
	all, missing = Activity{Running: []Running{}, Failures: []Failure{}}, []record.MemberID{}
	for _, r := range s.Nodes.AskAll(ctx, activityName, nil) {
		var one Activity
		if r.Err != nil || json.Unmarshal(r.Report, &one) != nil {
			missing = append(missing, r.Member)
		}
		all.Running, all.Failures = append(all.Running, one.Running...), append(all.Failures, one.Failures...)
	}
	slices.SortStableFunc(all.Failures, func(a, b Failure) int { return cmp.Compare(b.AtMs, a.AtMs) })
	return all, missing
}

// CreateInBackground starts a backup that only Close cancels, and calls done with its result. Errors: those of the options, and
// fault.ConditionFailed while another backup runs.
func (s *Service) CreateInBackground(o backup.Options, done func(backup.Summary, error)) error {
	if _, err := s.withSettings(o); err != nil {
		return err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.ctx.Err() != nil:
		return errClosing
	case s.sessions[kindBackup] != nil || len(s.activity.snapshot().Running) > 0:
		return fault.New(fault.ConditionFailed, "a backup is already running").WithHint("wait until it has ended")
	}
	o, end := s.track(o)
	s.running.Go(func() {
		defer end()
		done(s.create(s.ctx, o))
	})
	return nil
}

// List describes the backups at the node's own location, oldest first. It blocks.
func (s *Service) List(ctx context.Context) (all []backup.Summary, err error) {
	err = s.withLocation(ctx, s.Config.URL, 0, func(ctx context.Context, store objectstore.Store) error {
		all, err = archive.List(ctx, store)
		return err
	})
	return all, err
}

// NextDue returns when the next scheduled backup is due, or the zero time without a schedule.
func (s *Service) NextDue() time.Time {
	switch h, _ := s.history(); {
	case s.Config.Interval == 0:
		return time.Time{}
	case h.Configured.IsZero():
		return s.Now()
	default:
		return h.Configured.Add(s.Config.Interval)
	}
}
