package runner

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"runtime/debug"
	"time"

	"github.com/millstream-io/millstream/cluster/app"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/topology/connect"
)

// tickInterval is how often a source's offset rows are written, a connect.Holder is polled, and a plugin's metrics are read.
const tickInterval = 200 * time.Millisecond

// Run blocks for one attempt. It returns nil after ctx has ended, within StopTime, and when a source has finished
// (Status.Finished). After an error with connect.ErrFatal in its chain a retry cannot help; after any other error it may.
func Run(ctx context.Context, l Attempt) error {
	s := newTaskEnv(l)
	s.Task.Cluster = &cluster{taskEnv: s}
	ofPlugin := l.Memory.Account(s.name)
	defer ofPlugin.Release()
	s.Task.Hold = ofPlugin.Hold
	s.Progress.change(func(st *Status) {
		st.Opened, st.Finished, st.LagRecords, st.LagBytes, st.Figures, st.Snapshot = false, false, -1, -1, nil, nil
		st.Checkpoint = nil
	})
	defer s.Progress.change(func(st *Status) { st.Opened = false })

	// Calls in flight at a stop get time to finish, or their work would be repeated. The last offset row or commit gets as much
	// time again.
	calls, endCalls := outlast(ctx, StopTime/2)
	defer endCalls()
	last, endLast := outlast(ctx, StopTime-tickInterval)
	defer endLast()
	t := times{attemptCtx: ctx, calls: calls, last: last}

	err := s.guarded(func() error {
		switch {
		case l.Plugin.Sink != nil:
			return runSink(s, t)
		case l.Plugin.Source != nil:
			return runSource(s, t)
		}
		return connect.Fatal(fmt.Errorf("plugin %s has no task to run", l.Plugin.Name))
	})
	if err != nil && ctx.Err() != nil {
		if !errors.Is(err, context.Canceled) {
			s.log.Info("task stopped before all was settled", "err", err)
		}
		return nil
	}
	return err
}

// times are three contexts that end one after the other.
type times struct {
	attemptCtx context.Context // no new work starts
	calls      context.Context // calls of the plugin are cancelled
	last       context.Context // everything is given up
}

// outlast makes a context that ends some time after ctx.
func outlast(ctx context.Context, by time.Duration) (context.Context, func()) {
	later, cancel := context.WithCancel(context.WithoutCancel(ctx))
	unhook := context.AfterFunc(ctx, func() {
		if backoff.Sleep(later, by) == nil {
			cancel()
		}
	})
	return later, func() {
		unhook()
		cancel()
	}
}

// open calls a plugin's Open. During the call, a stop cancels its context at once; afterwards the context ends with last.
func (t times) open(s *taskEnv, call func(context.Context) error) (end func(), err error) {
	ctx, cancel := context.WithCancel(t.last)
	defer context.AfterFunc(t.attemptCtx, cancel)()
	return cancel, s.guarded(func() error { return call(ctx) })
}

// taskEnv is an Attempt with its defaults filled in. It is immutable, and has the calls to the cluster.
type taskEnv struct {
	Attempt
	name string
	who  caller.Who
	log  *slog.Logger
}

func newTaskEnv(l Attempt) *taskEnv {
	if l.Progress == nil {
		l.Progress = &Progress{}
	}
	if l.Task.Now == nil {
		l.Task.Now = time.Now
	}
	if l.Task.Logger == nil {
		l.Task.Logger = slog.New(slog.DiscardHandler)
	}
	if l.Allow == nil {
		l.Allow = func(Use, string) error { return nil }
	}
	name := l.Task.Connector
	l.Task.Count = max(1, l.Task.Count)
	l.Errors.Topic = cmp.Or(l.Errors.Topic, DeadLetterTopic(name))
	return &taskEnv{Attempt: l, name: name, who: caller.Local(Group(name)), log: l.Task.Logger}
}

// guarded converts a panic to an error.
func (s *taskEnv) guarded(f func() error) (err error) {
	defer func() {
		if reason := recover(); reason != nil {
			s.log.Error("connector panicked", "err", fmt.Sprint(reason), "stack", string(debug.Stack()))
			err = fmt.Errorf("panic in the plugin, a transform or a converter (the node's log has the stack): %v", reason)
		}
	}()
	return f()
}

// closePlugin only logs an error, because all offsets are committed by then.
func (s *taskEnv) closePlugin(closer func() error) {
	if err := s.guarded(closer); err != nil {
		s.log.Info("connector did not close cleanly", "err", err)
	}
}

// measure reads a plugin's metrics and warnings. lag applies if the plugin reports none.
func (s *taskEnv) measure(plugin any, lag int64, warnings ...string) {
	var figures map[string]int64
	if m, ok := plugin.(connect.Measurer); ok {
		figures = maps.Clone(m.Figures())
	}
	if w, ok := plugin.(connect.Warner); ok {
		warnings = append(warnings, w.Warnings()...)
	}
	warnings = s.shown(warnings)
	var snapshot []connect.TableProgress
	if r, ok := plugin.(connect.SnapshotReporter); ok {
		snapshot = r.SnapshotProgress()
	}
	s.Progress.change(func(st *Status) {
		st.Opened, st.Figures, st.LagRecords, st.LagBytes, st.Warnings, st.Snapshot = true, figures, lag, -1, warnings, snapshot
		if n, ok := figures["lag_records"]; ok {
			st.LagRecords = n
		}
		if n, ok := figures["lag_bytes"]; ok {
			st.LagBytes = n
		}
	})
}

// maxWarnings limits the warnings of one task.
const maxWarnings = 1000

// shown bounds warnings, and takes secrets out of them.
func (s *taskEnv) shown(warnings []string) []string {
	if more := len(warnings) - maxWarnings; more > 0 {
		warnings = append(warnings[:maxWarnings], fmt.Sprintf("%d more warnings are not shown", more))
	}
	for i, w := range warnings {
		if s.Scrub != nil {
			w = s.Scrub(w)
		}
		warnings[i] = clip(w, maxReasonBytes)
	}
	return warnings
}

// counts holds what some records add to a Status.
type counts struct {
	in, out, dead, filtered, leftOut, settled int64
	lastDead                                  string
}

// publish adds t to the progress, and empties it.
func (s *taskEnv) publish(t *counts) {
	if *t == (counts{}) {
		return
	}
	now := s.Task.Now()
	s.Progress.change(func(st *Status) {
		st.In, st.Out, st.Dead = st.In+t.in, st.Out+t.out, st.Dead+t.dead
		st.Filtered, st.LeftOut, st.LastDead = st.Filtered+t.filtered, st.LeftOut+t.leftOut, cmp.Or(t.lastDead, st.LastDead)
		st.Settled += t.settled
		if t.in > 0 {
			st.LastRecord = now
		}
		if t.dead > 0 {
			st.Degraded = st.Degraded.AsOf(now).Plus(app.NewDegraded(now, t.dead, whyDeadLetter, t.lastDead))
		}
	})
	if t.settled > 0 && s.Committed != nil {
		s.Committed()
	}
	*t = counts{}
}
