package host

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

// internalSuffixes end the names of the topics that an application owns: "<app>-<name><suffix>".
var internalSuffixes = []string{"-changelog", "-repartition"}

// ResetApp deletes all state of an application: its repartition topics and changelogs, the local state of its tasks on this node,
// and its committed offsets. The next Run starts like the first one. Output topics are not changed. The application must not be
// running, and cannot start until ResetApp returns. Without execute, ResetApp only reports what it would delete. It finds topics
// by their names, "<app>-…-changelog" and "<app>-…-repartition", except those of other known applications whose names begin with
// this one's. An error may leave a part undone; another call does the rest. Errors: fault.NonEmptyGroup if the application runs,
// fault.UnknownApp if nothing of it is left, and the error of any step.
func (h *Host) ResetApp(ctx context.Context, who caller.Who, name string, execute bool) (app.Reset, error) {
	if err := h.ask(beginReset{name}); err != nil {
		return app.Reset{}, err
	}
	defer h.ref.Tell(endReset{name})
	if err := h.checkNoGroupMembers(ctx, who, name); err != nil {
		return app.Reset{}, err
	}
	if err := h.hold(ctx, who, name, h.by(ctx)); err != nil {
		return app.Reset{}, err
	}
	defer func() { _ = h.hold(ctx, who, name, time.Time{}) }() // if this fails, the hold expires by itself
	r, positions, err := h.resetPlan(ctx, who, name)
	if err != nil {
		return app.Reset{}, fmt.Errorf("reset application %s: %w", name, err)
	}
	if len(r.Topics)+len(r.States)+len(r.Offsets) == 0 {
		return app.Reset{}, fault.New(fault.UnknownApp, "application %q has left nothing on this node", name).
			WithHint("check the name")
	}
	if !execute {
		return r, nil
	}
	if err := h.reset(ctx, who, r, positions); err != nil {
		return app.Reset{}, fmt.Errorf("reset application %s: %w", name, err)
	}
	r.Done = true
	h.c.Logger.Info("application reset", "app", name, "topics", len(r.Topics), "states", len(r.States))
	return r, nil
}

// hold keeps other hosts from running an application until a time.
func (h *Host) hold(ctx context.Context, who caller.Who, name string, until time.Time) error {
	if !h.c.Shared {
		return nil
	}
	return wait(ctx, func(done func(error)) { h.c.Port.Hold(who, name, until, h.by(ctx), done) })
}

// resetPlan finds the state that an application has left.
func (h *Host) resetPlan(ctx context.Context, who caller.Who, name string) (app.Reset, []Position, error) {
	r := app.Reset{App: name, Topics: []string{}, States: []string{}, Offsets: []app.Offset{}}
	if name == "" {
		return r, nil, fault.New(fault.InvalidRequest, "no application is named")
	}
	var err error
	if r.States, err = h.WipeRows(who, name, false); err != nil {
		return r, nil, err
	}
	others, err := h.otherApps(ctx, who, name)
	if err != nil {
		return r, nil, err
	}
	for _, t := range h.c.Port.TopicNames(who) {
		if ownsTopic(name, others, t) {
			r.Topics = append(r.Topics, t)
		}
	}
	positions, err := h.committed(ctx, who, name, nil)
	if err != nil {
		return r, nil, err
	}
	positions = slices.DeleteFunc(positions, func(p Position) bool {
		return p.Offset < 0 && p.Note == "" // a skip may be recorded without an offset
	})
	slices.SortFunc(positions, func(a, b Position) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Number, b.Number))
	})
	for _, o := range positions {
		r.Offsets = append(r.Offsets, app.Offset{Topic: o.Topic, Partition: o.Number, Offset: o.Offset})
	}
	return r, positions, nil
}

func ownsTopic(name string, others []string, topic string) bool {
	return internalTopicOf(topic, name) && !slices.ContainsFunc(others, func(o string) bool { return internalTopicOf(topic, o) })
}

// internalTopicOf reports whether a topic is named like an internal topic of an application.
func internalTopicOf(topic, name string) bool {
	rest, ok := strings.CutPrefix(topic, name+"-")
	return ok && slices.ContainsFunc(internalSuffixes, func(s string) bool {
		return len(rest) > len(s) && strings.HasSuffix(rest, s)
	})
}

// otherApps lists the known applications whose names begin with name: those that run here, and those that have left state or
// offsets.
func (h *Host) otherApps(ctx context.Context, who caller.Who, name string) ([]string, error) {
	known := slices.Sorted(maps.Keys(h.appSet.Load().running))
	states, err := h.c.States.List()
	if err != nil {
		return nil, err
	}
	for _, s := range states {
		if id, err := task.ParseID(s.Task); err == nil {
			known = append(known, id.App)
		}
	}
	groups, err := caller.Await(ctx, func(done func(Groups)) { h.c.Port.Groups(who, h.by(ctx), done) })
	if err = first(err, groups.Err); err != nil {
		return nil, err
	}
	known = append(known, groups.Names...)
	return slices.DeleteFunc(known, func(k string) bool { return !strings.HasPrefix(k, name+"-") }), nil
}

// reset carries out a plan. It resets the offsets last, so that the next call finds what a failed call has left.
func (h *Host) reset(ctx context.Context, who caller.Who, r app.Reset, positions []Position) error {
	if err := wait(ctx, func(done func(error)) { h.c.Port.Clear(who, r.App, h.by(ctx), done) }); err != nil {
		return fmt.Errorf("take its tasks off the table: %w", err)
	}
	if _, err := h.WipeRows(who, r.App, true); err != nil {
		return err
	}
	if len(r.Topics) > 0 {
		errs, err := caller.Await(ctx, func(done func([]error)) { h.c.Port.DeleteTopics(who, r.Topics, h.by(ctx), done) })
		for i := range errs {
			if errors.Is(errs[i], fault.UnknownTopicOrPartition) {
				errs[i] = nil
			}
		}
		if err := first(err, each(r.Topics, errs, "delete topic")); err != nil {
			return err
		}
	}
	if err := h.takeBack(ctx, who, r.App, positions); err != nil {
		return err
	}
	return h.acknowledgeWithheld(ctx, who, r.App)
}

// lossPort is a Port whose cluster warns of topics that were deleted while a restore withheld them.
type lossPort interface {
	AcknowledgeWithheld(owns func(topic string) bool, deadline time.Time, done func(error))
}

// acknowledgeWithheld ends those warnings for an application that was reset, since its empty state now fits its offsets.
func (h *Host) acknowledgeWithheld(ctx context.Context, who caller.Who, name string) error {
	port, ok := h.c.Port.(lossPort)
	if !ok {
		return nil
	}
	others, err := h.otherApps(ctx, who, name)
	if err != nil {
		return err
	}
	owns := func(topic string) bool { return ownsTopic(name, others, topic) }
	return wait(ctx, func(done func(error)) { port.AcknowledgeWithheld(owns, h.by(ctx), done) })
}

// takeBack resets an application's committed offsets. They are not deleted, but set to "none" under their current generation, so
// that late commits of former owners are still rejected.
func (h *Host) takeBack(ctx context.Context, who caller.Who, name string, positions []Position) error {
	by := map[int32][]Position{}
	for _, p := range positions {
		by[p.Generation] = append(by[p.Generation], Position{Partition: p.Partition, Offset: -1, LeaderEpoch: record.NoEpoch})
	}
	for _, generation := range slices.Sorted(maps.Keys(by)) {
		c := Commit{Group: name, Generation: generation, Positions: by[generation]}
		if err := wait(ctx, func(done func(error)) { h.c.Port.Commit(who, c, h.by(ctx), done) }); err != nil {
			return fmt.Errorf("reset its offsets: %w", err)
		}
	}
	return nil
}
