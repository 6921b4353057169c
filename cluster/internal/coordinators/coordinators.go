package coordinators

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/wake"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/clocks"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/observe"
	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Config is what the hosts of both kinds work with. All fields but the limits are required.
type Config struct {
	System    *actors.System
	Directory *directory.Directory
	Table     func() *placement.Table
	CatchUp   func(deadline time.Time, done func(caughtUp bool)) // see metadata.Service.CatchUp
	Clocks    *clocks.Tracker
	Memory    *memory.Budget
	Metrics   *observe.Metrics
	Match     func(job func()) error // the pool that matches regex subscriptions
	Closing   func() bool
	InCluster bool // other nodes may create topics

	// Broker and Cluster are the local broker, and the port that reaches all nodes. They are created after the hosts.
	Broker  func() *broker.Broker
	Cluster func() broker.Inner

	Groups                    group.Settings
	MaxTransactionTimeout     time.Duration
	TransactionalIDExpiration time.Duration
	MaxGroups, MaxStoredIDs   int // 0: the defaults

	Logger *slog.Logger
	Now    func() time.Time
}

// coordinators is what group and transaction coordinators have in common: each name has its rows in one partition of an internal
// topic, and an actor next to that partition's leader, with the leader's term as its epoch.
type coordinators struct {
	node        Config
	topic       string
	partitionOf func(name string, n int32) record.Partition
	noun        string // what a name stands for, in messages
	kind, waker string
	over        any // the message that ends an actor's term
}

// Partition finds the replica that stores the rows of a name, and the term in which this node leads it.
func (c *coordinators) Partition(name string) (*directory.Replica, uint64, error) {
	t := c.node.Table().Topics[c.topic]
	if t == nil {
		return nil, 0, fault.New(fault.CoordinatorNotAvailable, "topic %s is not there yet", c.topic).
			WithHint("find the coordinator first")
	}
	n := c.partitionOf(name, int32(len(t.Partitions)))
	p := c.node.Directory.Residents().At(record.TopicPartition{Topic: t.ID, Partition: n})
	if p == nil || p.Ref() == nil {
		return nil, 0, fault.New(fault.NotCoordinator, "%s %q: its partition %s/%d is not on this node", c.noun, name, t.Name, n).
			WithHint("find the coordinator again")
	}
	if cause := p.Failure(); cause != nil { // also if the rest of its log is served read-only
		return nil, 0, fault.New(fault.CoordinatorNotAvailable, "%s %q: %s/%d has stopped: %w", c.noun, name, t.Name, n, cause).
			WithHint("restart the node; millstream doctor says what is damaged")
	}
	v := p.View()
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
	_, epoch, err := c.Partition(name)
	if err != nil {
		return actors.Ref{}, err
	}
	if ref, ok := c.node.System.Lookup(c.kind, name); ok && ref.Identity().Epoch == epoch {
		return ref, nil
	}
	ref, err := c.node.System.Activate(c.kind, name, epoch)
	if fault.CodeOf(err) == fault.ThrottlingQuotaExceeded {
		err = fault.New(fault.CoordinatorNotAvailable, "%s %q: too many %[1]ss are in use on this node: %[3]w", c.noun, name, err).
			WithHint("try again when some of them have ended")
	}
	return ref, err
}

// TermOver is called when a waker has stopped, which means that its partition's term has ended. It notifies the coordinators of
// ended terms: a request that waits for something other than the log would not notice otherwise. A coordinator that starts
// concurrently notices it in its ports.
func (c *coordinators) TermOver() {
	if c.node.Closing() {
		return // all of them stop anyway
	}
	for _, ref := range c.node.System.Living(c.kind) {
		id := ref.Identity()
		if _, epoch, err := c.Partition(id.Name); err != nil || epoch != id.Epoch {
			ref.Tell(c.over)
		}
	}
}

// AwaitAwake waits until the wakers of all partitions led here have started their coordinators. If a term ends meanwhile, the
// next term's waker does that.
func (c *coordinators) AwaitAwake(ctx context.Context) error {
	var faults []error
	for _, waker := range c.node.System.Living(c.waker) {
		type answer struct{ err error }
		a, err := broker.Await(ctx, func(done func(answer)) {
			waker.Ask(own.Deadline(ctx, c.node.Now), wake.AwaitAwake{}, func(_ any, err error) { done(answer{err}) })
		})
		switch err := cmp.Or(err, a.err); fault.CodeOf(err) {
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
		_, err := c.node.System.Activate(c.kind, name, term)
		return err
	}
}

// names sends a query that returns names to all partitions led here.
func (c *coordinators) names(question any, deadline time.Time, done func([]string)) {
	var refs []actors.Ref
	for p := range c.node.Directory.Residents().Replicas() {
		if v, ref := p.View(), p.Ref(); p.Topic() != nil && p.Topic().Name == c.topic && v != nil && v.Ready && ref != nil {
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
		broker.Ask(replica, deadline, m, func(a partition.Reply, err error) { done(cmp.Or(err, a.Err)) })
	}
}
