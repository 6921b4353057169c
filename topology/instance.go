package topology

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// instance is a sub-topology as one task runs it.
type instance struct {
	app     string
	rt      plan.Runtime
	ctx     context.Context
	made    map[int]any // what each node is, so that a node that several feed exists once
	chains  []plan.Chain
	openErr error // of the first store that could not be opened

	inits  []func() error
	closes []func() error
	closed bool
	calls  *callSet // nil without an Async

	commitHooks []commitHook
	buffers     []processorBuffer

	versioned map[*plan.Store]*versions // see versionsOf
	gates     []gate                    // joins of which both sides can change at once

	schedules []*schedule
	timers    []func(streamTime int64) error // called when stream time, in ms, has moved on
	releases  []lastTimer                    // of Suppress and of joins behind final results: they come last, in the order of the flow
	resets    []func() error                 // called before a record is tried again
	waits     []wait                         // what waits for stream time
	within    bool                           // a record has begun and not come to its end
	finishing bool                           // its input is over
	timersAt  int64                          // stream time of their last call
	failed    error                          // of a Forward, whose caller cannot return it
	joins     plan.JoinRuntime               // nil: nobody counts

	clock
	watermarks
	counts
}

// flow takes records of one stream. The record belongs to the caller, is read-only, and is valid until flow
// returns.
type flow[K, V any] func(r *Record[K, V]) error

func open(b *Builder, rt plan.Runtime, sources []*node) (*instance, error) {
	in := &instance{app: b.app, rt: rt, ctx: rt.Context(), made: map[int]any{}, clock: clock{maxAhead: b.maxAhead}}
	in.watermarks = newWatermarks(b)
	in.joins, _ = rt.(plan.JoinRuntime)
	in.own, in.given = map[int]*int64{}, make([]int64, len(b.nodes))
	for _, s := range sources {
		in.chains = append(in.chains, s.chain(in))
	}
	slices.SortStableFunc(in.gauges, func(a, b gauge) int { return a.from.ID - b.from.ID })
	slices.SortFunc(in.releases, func(a, b lastTimer) int { return a.node - b.node })
	for _, t := range in.releases {
		in.timers = append(in.timers, t.run)
	}
	return in, in.openErr
}

// Chains implements plan.Instance.
func (in *instance) Chains() []plan.Chain { return in.chains }

// Init implements plan.Instance.
func (in *instance) Init() error {
	for _, f := range in.inits {
		if err := f(); err != nil {
			return err
		}
	}
	return nil
}

// Close implements plan.Instance.
func (in *instance) Close() error {
	if in.closed {
		return nil
	}
	in.closed = true
	var errs []error
	for _, f := range in.closes {
		errs = append(errs, f())
	}
	return errors.Join(errs...)
}

// once makes what a node is at the first call and returns the same afterwards.
func once[F any](in *instance, n *node, compile func() F) F {
	if f, ok := in.made[n.ID]; ok {
		made, ok := f.(F)
		must(ok, "node %s has two types", n.Name)
		return made
	}
	f := compile()
	in.made[n.ID] = f
	return f
}

// begin is called in front of every record, with its event time, its source and its offset.
func (in *instance) begin(t time.Time, source *plan.Node, offset record.Offset) error {
	if err := in.followRollback(); err != nil {
		return err
	}
	in.within = true
	if t.IsZero() { // it has nothing to do with stream time
		in.recordMs = watermark.None
	} else if in.recordMs = t.UnixMilli(); in.recordMs > in.newest[source.ID] || t.After(in.streamTime) {
		if err := in.move(t, source, offset); err != nil {
			return err
		}
	}
	in.holdForTimers()
	return nil
}

// followRollback precedes every use of the operators between two records, since the last one may have been rolled back.
func (in *instance) followRollback() error {
	if !in.within {
		return nil
	}
	return in.undo()
}

// undo is for a record before this one that came to no end, which means that it is tried again on rows as they were:
// operators forget what they had noted about rows.
func (in *instance) undo() error {
	in.failed, in.timersAt = nil, 0
	in.resetGates()
	for _, f := range in.resets {
		if err := f(); err != nil {
			return err
		}
	}
	return nil
}

// RolledBack is called for a record that has ended well for the operators, but has exceeded MaxRecordBytes, and for a
// punctuation that has failed.
func (in *instance) RolledBack() { in.within = true }

// end is called behind every record: it does what stream time makes due.
func (in *instance) end() error {
	if len(in.timers) > 0 {
		if now := in.streamTime.UnixMilli(); now > in.timersAt {
			in.timersBegin()
			if err := in.runTimers(now); err != nil {
				return err
			}
		}
	}
	if len(in.schedules) > 0 && !in.streamTime.IsZero() {
		in.timersBegin()
		if err := in.punctuateStreamTime(); err != nil {
			return err
		}
	}
	in.within = false
	return nil
}

// runTimers has the operators do what is due at a stream time.
func (in *instance) runTimers(now int64) error {
	in.inTimers = true
	defer func() { in.inTimers = false }()
	in.holdForTimers()
	for _, f := range in.timers {
		if err := f(now); err != nil {
			return err
		}
	}
	in.timersAt = now
	return nil
}

// streamMs is stream time in milliseconds since 1970.
func (in *instance) streamMs() int64 { return in.streamTime.UnixMilli() }

// skip counts a record that n has no use for.
func (in *instance) skip(n *plan.Node, why string) error {
	in.rt.CountSkipped(n, why)
	return nil
}

// Why records are skipped.
const (
	whyNullKey   = "null key"
	whyNullValue = "null value"
	whyOldTime   = "time before 1970"
)
