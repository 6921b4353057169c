package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/wake"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// coordinators is what group and transaction coordinators have in common: each name has its rows in one partition of an internal
// topic, and an actor next to that partition's leader, with the leader's term as its epoch.
type coordinators struct {
	m           *Member
	topic       string
	partitionOf func(name string, n int32) record.Partition
	noun        string // what a name stands for, in messages
	kind, waker string
	over        any // the message that ends an actor's term
}

// partition finds the replica that stores the rows of a name, and the term in which this node leads it.
func (c *coordinators) partition(name string) (*placed, uint64, error) {
	t := c.m.table.Load().Topics[c.topic]
	if t == nil {
		return nil, 0, fault.New(fault.CoordinatorNotAvailable, "topic %s is not there yet", c.topic).
			WithHint("find the coordinator first")
	}
	n := c.partitionOf(name, int32(len(t.Partitions)))
	p := c.m.directory.here.Load().at[record.TopicPartition{Topic: t.ID, Partition: n}]
	if p == nil || p.ref.Load() == nil {
		return nil, 0, fault.New(fault.NotCoordinator, "%s %q: its partition %s/%d is not on this node", c.noun, name, t.Name, n).
			WithHint("find the coordinator again")
	}
	if cause := p.failed.Load(); cause != nil { // also if the rest of its log is served read-only
		return nil, 0, fault.New(fault.CoordinatorNotAvailable, "%s %q: %s/%d has stopped: %w", c.noun, name, t.Name, n, *cause).
			WithHint("restart the node; millstream doctor says what is damaged")
	}
	v := p.view.Load()
	switch {
	case v == nil || v.Leader && !v.Ready:
		return nil, 0, fault.New(fault.CoordinatorLoadInProgress, "%s %q: %s/%d is loading its log", c.noun, name, t.Name, n).
			WithHint("try again in a moment")
	case !v.Leader:
		return nil, 0, fault.New(fault.NotCoordinator, "%s %q: this node does not lead %s/%d", c.noun, name, t.Name, n).
			WithHint("find the coordinator again")
	}
	return p, uint64(v.Epoch), nil
}

// find returns the actor of a name, and starts one if there is none. An actor of an older term is replaced.
func (c *coordinators) find(name string) (actors.Ref, error) {
	_, epoch, err := c.partition(name)
	if err != nil {
		return actors.Ref{}, err
	}
	if ref, ok := c.m.system.Lookup(c.kind, name); ok && ref.Identity().Epoch == epoch {
		return ref, nil
	}
	ref, err := c.m.system.Activate(c.kind, name, epoch)
	if fault.CodeOf(err) == fault.ThrottlingQuotaExceeded {
		err = fault.New(fault.CoordinatorNotAvailable, "%s %q: too many %[1]ss are in use on this node: %[3]w", c.noun, name, err).
			WithHint("try again when some of them have ended")
	}
	return ref, err
}

// termOver is called when a waker has stopped, which means that its partition's term has ended. It notifies the coordinators of
// ended terms: a request that waits for something other than the log would not notice otherwise. A coordinator that starts
// concurrently notices it in its ports.
func (c *coordinators) termOver() {
	if c.m.closing() {
		return // all of them stop anyway
	}
	for _, ref := range c.m.system.Living(c.kind) {
		id := ref.Identity()
		if _, epoch, err := c.partition(id.Name); err != nil || epoch != id.Epoch {
			ref.Tell(c.over)
		}
	}
}

// awaitAwake waits until the wakers of all partitions led here have started their coordinators. If a term ends meanwhile, the
// next term's waker does that.
func (c *coordinators) awaitAwake(ctx context.Context) error {
	var faults []error
	for _, waker := range c.m.system.Living(c.waker) {
		type answer struct{ err error }
		a, err := broker.Await(ctx, func(done func(answer)) {
			waker.Ask(c.m.by(ctx), wake.AwaitAwake{}, func(_ any, err error) { done(answer{err}) })
		})
		switch err := firstError(err, a.err); fault.CodeOf(err) {
		case fault.None, fault.NotLeader, fault.LeaderNotAvailable:
		default:
			faults = append(faults, fmt.Errorf("start the %ss of replica %s: %w", c.noun, waker.Identity().Name, err))
		}
	}
	return errors.Join(faults...)
}

// waking returns the function with which a waker starts coordinators in its term.
func (c *coordinators) waking(term uint64) func(name string) error {
	return func(name string) error {
		_, err := c.m.system.Activate(c.kind, name, term)
		return err
	}
}

// names sends a query that returns names to all partitions led here.
func (c *coordinators) names(question any, deadline time.Time, done func([]string)) {
	var refs []actors.Ref
	for _, p := range c.m.directory.here.Load().byID {
		if v, ref := p.view.Load(), p.ref.Load(); p.topic != nil && p.topic.Name == c.topic && v != nil && v.Ready && ref != nil {
			refs = append(refs, *ref)
		}
	}
	if len(refs) == 0 {
		done(nil)
		return
	}
	found := make([][]string, len(refs))
	var left atomic.Int64
	left.Store(int64(len(refs)))
	for i, ref := range refs {
		broker.QueryMachine(ref, question, deadline, func(names []string, _ error) {
			found[i] = names // a partition that fails is queried again at the next sweep
			if left.Add(-1) == 0 {
				done(slices.Concat(found...))
			}
		})
	}
}

// appending returns the function with which a coordinator appends rows. The log accepts them in that term only.
func appending(replica actors.Ref, term uint64) func(frame []byte, deadline time.Time, done func(error)) {
	return func(frame []byte, deadline time.Time, done func(error)) {
		m := partition.Append{Acks: -1, Epoch: record.Epoch(term), Frame: frame, Deadline: deadline}
		broker.Ask(replica, deadline, m, func(a partition.Reply, err error) { done(firstError(err, a.Err)) })
	}
}
