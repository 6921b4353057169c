package cluster

import (
	"context"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// defineAttempt is the timeout for one controller. One that is cut off never responds, and its successor recognizes a repeated
// request.
const defineAttempt = 5 * time.Second

// tableNews signals new metadata tables. The zero value is ready, and it is safe for concurrent use.
type tableNews struct {
	mu      sync.Mutex
	awaited chan struct{} // nil without waiters
}

// next is closed at the next table. A caller that takes it before reading the table misses no change.
func (n *tableNews) next() <-chan struct{} {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.awaited == nil {
		n.awaited = make(chan struct{})
	}
	return n.awaited
}

// tell is called when a table has been published.
func (n *tableNews) tell() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.awaited != nil {
		close(n.awaited)
		n.awaited = nil
	}
}

// definitions lists the definitions of a kind by name; their bodies must not be changed. The channel closes at the next table,
// whatever has changed in it, including users and ACLs. It does not close when the node does.
func (m *Member) definitions(kind string) ([]definition.Definition, <-chan struct{}) {
	next := m.news.next()
	if t := m.table.Load(); t != nil {
		return slices.Clone(t.Definitions[kind]), next
	}
	return nil, next
}

// define applies all changes or none, and returns when this node's table has them. It follows the controller from node to node
// until ctx ends, or for localTimeout if ctx has no deadline. The bodies must not be changed afterwards. Errors:
//   - fault.ConditionFailed: an Expect is wrong. This node's table has the conflicting change by then.
//   - fault.PolicyViolation for a limit, fault.InvalidRequest, fault.UnsupportedVersion while a node runs an earlier build.
//   - After any other error the changes may or may not have been applied.
func (m *Member) define(ctx context.Context, changes []definition.Change) error {
	// The controller checks again, but invalid UTF-8 would not reach it unchanged.
	if err := meta.CheckDefinitions(changes); err != nil || len(changes) == 0 {
		return err
	}
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, localTimeout)
		defer cancel()
	}
	request := controller.ChangeDefinitions{Request: rand.Uint64() | 1, Changes: slices.Clone(changes)}
	for {
		a, err := m.askToDefine(ctx, request)
		if err == nil {
			return firstError(m.awaitVersion(ctx, a.Version), a.Err)
		}
		code := fault.CodeOf(err)
		if ctx.Err() != nil || !code.Retryable() || code == fault.DiskFull || m.closing() || m.metadataFailed() {
			return err
		}
		select {
		case <-time.After(lifePause):
		case <-ctx.Done():
			return undecided(err)
		}
	}
}

func (m *Member) askToDefine(ctx context.Context, r controller.ChangeDefinitions) (controller.DefinitionsChanged, error) {
	type answer struct {
		changed controller.DefinitionsChanged
		err     error
	}
	// A controller of an earlier build could not even read the request.
	if err := meta.KnowDefinitions(m.table.Load()); err != nil {
		return controller.DefinitionsChanged{}, err
	}
	r.Deadline = m.config.Now().Add(defineAttempt)
	a, err := broker.Await(ctx, func(done func(answer)) {
		broker.AskController(m.directory, r.Deadline, r, func(c controller.DefinitionsChanged, err error) { done(answer{c, err}) })
	})
	if err != nil {
		return a.changed, undecided(err)
	}
	return a.changed, a.err
}

// awaitVersion waits until this node's table has at least a version.
func (m *Member) awaitVersion(ctx context.Context, version uint64) error {
	for next := m.news.next(); m.table.Load().Version < version; next = m.news.next() {
		select {
		case <-next:
		case <-m.closed:
			return undecided(fault.Closing)
		case <-ctx.Done():
			return undecided(ctx.Err())
		}
	}
	return nil
}

func undecided(why error) error {
	return fault.New(fault.RequestTimedOut, "this node has not received the controller's decision: %w", why).
		WithHint("the change may have been made: check, or retry")
}
