package metadata

import (
	"cmp"
	"context"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
)

// DefineAttempt is the timeout for one controller. One that is cut off never responds, and its successor recognizes a repeated
// request.
const DefineAttempt = 5 * time.Second

// Definitions lists the definitions of a kind by name; their bodies must not be changed. The channel closes at the next table,
// whatever has changed in it, including users and ACLs. It does not close when the node does.
func (s *Service) Definitions(kind string) ([]definition.Definition, <-chan struct{}) {
	next := s.news.next()
	if t := s.c.Table.Load(); t != nil {
		return slices.Clone(t.Definitions[kind]), next
	}
	return nil, next
}

// Define applies all changes or none, and returns when this node's table has them. It follows the controller from node to node
// until ctx ends, or for own.Timeout if ctx has no deadline. The bodies must not be changed afterwards. Errors:
//   - fault.ConditionFailed: an Expect is wrong. This node's table has the conflicting change by then.
//   - fault.PolicyViolation for a limit, fault.InvalidRequest, fault.UnsupportedVersion while a node runs an earlier build.
//   - After any other error the changes may or may not have been applied.
func (s *Service) Define(ctx context.Context, changes []definition.Change) error {
	// The controller checks again, but invalid UTF-8 would not reach it unchanged.
	if err := meta.CheckDefinitions(changes); err != nil || len(changes) == 0 {
		return err
	}
	if _, bounded := ctx.Deadline(); !bounded {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, own.Timeout)
		defer cancel()
	}
	request := controller.ChangeDefinitions{Request: rand.Uint64() | 1, Changes: slices.Clone(changes)}
	for {
		a, err := s.askToDefine(ctx, request)
		if err == nil {
			return cmp.Or(s.awaitVersion(ctx, a.Version), a.Err)
		}
		code := fault.CodeOf(err)
		if ctx.Err() != nil || !code.Retryable() || code == fault.DiskFull || s.closing() || s.c.Directory.MetadataFailed() {
			return err
		}
		select {
		case <-time.After(retryBackoff):
		case <-ctx.Done():
			return undecided(err)
		}
	}
}

func (s *Service) askToDefine(ctx context.Context, r controller.ChangeDefinitions) (controller.DefinitionsChanged, error) {
	type answer struct {
		changed controller.DefinitionsChanged
		err     error
	}
	// A controller of an earlier build could not even read the request.
	if err := meta.KnowDefinitions(s.c.Table.Load()); err != nil {
		return controller.DefinitionsChanged{}, err
	}
	r.Deadline = s.c.Now().Add(DefineAttempt)
	a, err := broker.Await(ctx, func(done func(answer)) {
		broker.AskController(s.c.Directory, r.Deadline, r, func(c controller.DefinitionsChanged, err error) { done(answer{c, err}) })
	})
	if err != nil {
		return a.changed, undecided(err)
	}
	return a.changed, a.err
}

// awaitVersion waits until this node's table has at least a version.
func (s *Service) awaitVersion(ctx context.Context, version uint64) error {
	for next := s.news.next(); s.c.Table.Load().Version < version; next = s.news.next() {
		select {
		case <-next:
		case <-s.c.Closed:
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
