package host

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	taskactor "github.com/millstream-io/millstream/actors/task"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// Times is a Port that finds records by their timestamps. Runs with topology.AtTime need one.
type Times interface {
	// OffsetsAt returns, for each partition in order, the first offset whose record has timestamp t or later.
	OffsetsAt(who caller.Who, p []Partition, t time.Time, deadline time.Time, done func([]OffsetAt))
}

// OffsetAt is a result of Times.OffsetsAt. Offset is -1 if there is no such record.
type OffsetAt struct {
	Offset record.Offset
	Err    error
}

// The interval between two progress checks of a bounded run is a fraction of the run's duration so far, within limits.
const (
	surveyShare       = 100
	minSurveyInterval = 20 * time.Millisecond
	maxSurveyInterval = time.Second
)

// beginRun finds the bounds of a bounded run before any of its tasks starts. It retries, because new topics may have no leaders
// yet.
func (h *Host) beginRun(ctx context.Context, v *view) error {
	for by := h.c.Now().Add(h.c.RequestTime); v.graph.Bounded && v.run.Load() == nil; {
		run, err := h.findBounds(ctx, v)
		retry := fault.CodeOf(err).Retryable() && !h.closing() && h.c.Now().Before(by)
		if err != nil && (!retry || backoff.Sleep(ctx, coordinatorBackoff) != nil) {
			return fmt.Errorf("find the bounds of the run: %w", err)
		}
		v.run.Store(run)
	}
	return nil
}

// timedPlace is a time in a partition.
type timedPlace struct {
	Partition
	ms int64
}

func (h *Host) findBounds(ctx context.Context, v *view) (*task.Run, error) {
	all, err := h.inputProgress(ctx, v, func(*plan.Node) bool { return true })
	if err != nil {
		return nil, err
	}
	offsets := map[timedPlace]record.Offset{}
	for _, n := range v.graph.Nodes {
		if n.Bounds == nil {
			continue
		}
		for _, b := range []plan.Bound{n.Bounds.From, n.Bounds.To} {
			if b.Kind == plan.BoundTime && err == nil {
				err = h.offsetsAt(ctx, v, n, b.Time, offsets)
			}
		}
	}
	if err != nil {
		return nil, err
	}
	return task.BeginRun(v.graph, all, func(topic string, p record.Partition, t time.Time) record.Offset {
		return offsets[timedPlace{Partition{topic, p}, t.UnixMilli()}]
	}), nil
}

// offsetsAt looks up a timestamp in all partitions of a source.
func (h *Host) offsetsAt(ctx context.Context, v *view, n *plan.Node, t time.Time, into map[timedPlace]record.Offset) error {
	port, ok := h.c.Port.(Times)
	if !ok {
		return fault.New(fault.InvalidRequest, "this host cannot find a time in topic %q of %s", n.Topic, n).WithHint("name offsets")
	}
	parts := h.partitionsOf(n.Topic)
	found, err := caller.Await(ctx, func(done func([]OffsetAt)) { port.OffsetsAt(v.who, parts, t, h.by(ctx), done) })
	for i, at := range found {
		into[timedPlace{parts[i], t.UnixMilli()}], err = at.Offset, first(err, at.Err)
	}
	return err
}

func (h *Host) partitionsOf(topic string) (all []Partition) {
	for p := range record.Partition(h.partitions(topic)) {
		all = append(all, Partition{topic, p})
	}
	return all
}

// inputProgress reads the committed offsets of all inputs of an application, and then the end offsets of the chosen sources.
func (h *Host) inputProgress(ctx context.Context, v *view, withEnds func(*plan.Node) bool) ([]task.Standing, error) {
	var parts, others []Partition
	for _, sub := range v.graph.Subs {
		for _, n := range sub.Sources {
			switch of := h.partitionsOf(n.Topic); {
			case len(of) == 0:
				return nil, fault.New(fault.UnknownTopicOrPartition, "topic %q of %s does not exist", n.Topic, n)
			case withEnds(n):
				parts = append(parts, of...)
			default:
				others = append(others, of...)
			}
		}
	}
	positions, err := h.committed(ctx, v.who, v.graph.App, slices.Concat(parts, others))
	var ends []Bounds
	if err == nil && len(parts) > 0 {
		ends, err = caller.Await(ctx, func(done func([]Bounds)) { h.c.Port.Bounds(v.who, parts, h.by(ctx), done) })
	}
	if err != nil {
		return nil, err
	}
	a := located(positions, append(ends, make([]Bounds, len(others))...))
	all := make([]task.Standing, len(a.Positions))
	for i, p := range a.Positions {
		all[i] = task.Standing{Position: p, Partition: positions[i].Number}
	}
	return all, a.Err
}

// surveyor watches the progress of a bounded run, on Run's goroutine. It must poll, because nothing reports the offsets that
// other hosts commit.
type surveyor struct {
	due    <-chan time.Time // nil: there is nothing to watch
	began  time.Time
	warned bool
}

func (h *Host) newSurveyor(v *view) *surveyor {
	if !v.graph.Bounded {
		return &surveyor{}
	}
	return &surveyor{due: time.After(minSurveyInterval), began: h.c.Now()}
}

// survey notifies the tasks of a bounded run when their input is exhausted, and ends the application on this host when the run is
// complete.
func (h *Host) survey(ctx context.Context, v *view, s *surveyor) {
	s.due = time.After(min(max(h.c.Now().Sub(s.began)/surveyShare, minSurveyInterval), maxSurveyInterval))
	run := v.run.Load()
	if run == nil {
		return
	}
	asking, cancel := context.WithCancel(v.ctx) // ends with ctx, but without its deadline, which may be hours away
	defer cancel()
	defer context.AfterFunc(ctx, cancel)()
	all, err := h.inputProgress(asking, v, func(n *plan.Node) bool { return n.Bounds == nil })
	if err != nil && !s.warned && asking.Err() == nil {
		h.c.Logger.Warn("progress of a bounded run not known", "app", v.graph.App, "err", err)
	}
	s.warned = err != nil
	if s.warned { // a permanent error ends the tasks too
		return
	}
	p, err := run.Survey(all)
	if err == nil && p.Done {
		h.c.Logger.Info("bounded run has come to its end", "app", v.graph.App)
		v.complete = true
	}
	if err != nil || p.Done {
		s.due = nil
		h.tell(v, leave{err})
		return
	}
	for name := range v.each {
		id := v.id(name)
		if ref, ok := h.c.System.Lookup(taskactor.KindName, id.String()); ok && slices.Contains(p.Finish, id.Sub) {
			ref.Tell(task.Finish{})
		}
	}
}

// unfinished returns the error of a bounded run that was stopped before its end, and otherwise nil.
func (v *view) unfinished(ctx context.Context) error {
	if !v.graph.Bounded || v.complete {
		return nil
	}
	return fmt.Errorf("bounded run of %s was stopped before its end, the next one goes on with it: %w",
		v.graph.App, cmp.Or(ctx.Err(), context.DeadlineExceeded))
}
