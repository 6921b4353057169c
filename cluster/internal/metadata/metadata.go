package metadata

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/controller"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/membership"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// retryBackoff is the time between two attempts to reach the controller.
const retryBackoff = 100 * time.Millisecond

// Config is what a Service works with. All fields but Peers are required.
type Config struct {
	Self      record.MemberID
	Table     *atomic.Pointer[placement.Table] // only Publish stores to it
	System    *actors.System
	Directory *directory.Directory
	Peers     *peers.Peers // nil on a node that no other can join
	File      *membership.Directory
	DataDir   string

	// CatchUpWith calls done once the local table is as new as another node's; see relay.Relay.CatchUp.
	CatchUpWith func(node record.MemberID, deadline time.Time, done func(caughtUp bool))
	// Changed makes the node follow a new table, before waiters hear of it. It must not block.
	Changed func(old, now *placement.Table)

	Closed <-chan struct{} // closed when the node begins to close
	Logger *slog.Logger
	Now    func() time.Time
}

// Service is a node's access to the metadata. It is safe for concurrent use.
type Service struct {
	c    Config
	news tableNews
}

// New returns a service with an empty table. The metadata replica publishes the real one once it has read its log.
func New(c Config) *Service {
	c.Table.Store(meta.New().Table())
	return &Service{c: c}
}

// Publish makes a new table the one that everybody sees. It runs on the metadata replica's goroutine.
func (s *Service) Publish(now *placement.Table) {
	old := s.c.Table.Load()
	if old == now || now.Version < old.Version { // a restarted replica reads its log again
		return
	}
	now = s.c.File.WithRequestedHold(now)
	s.c.Table.Store(now)
	s.c.Changed(old, now)
	s.news.tell()
}

// NextTable is closed at the next table. A caller that takes it before reading the table misses no change.
func (s *Service) NextTable() <-chan struct{} { return s.news.next() }

// CatchUp calls done once the local table has every change that was committed before the call, or with false.
func (s *Service) CatchUp(deadline time.Time, done func(caughtUp bool)) {
	if _, isController := s.c.System.Lookup(controller.KindName, directory.ControllerName); isController || s.c.Peers == nil {
		done(true)
		return
	}
	if v := s.c.Directory.MetadataReplica().View(); v != nil {
		if leader, ok := s.c.Peers.NodeOf(record.TopicPartition{}, v.LeaderReplica); ok {
			s.c.CatchUpWith(leader, deadline, done)
			return
		}
	}
	done(false)
}

// AwaitCurrent waits until the local table has every change that was committed before the call. While the metadata has no leader, it
// retries until ctx ends.
func (s *Service) AwaitCurrent(ctx context.Context) error {
	return s.Retry(ctx, func() error { return s.awaitTable(ctx) })
}

// awaitTable is one attempt of AwaitCurrent.
func (s *Service) awaitTable(ctx context.Context) error {
	caughtUp, err := broker.Await(ctx, func(done func(bool)) { s.CatchUp(own.Deadline(ctx, s.c.Now), done) })
	if err == nil && !caughtUp {
		err = fault.New(fault.LeaderNotAvailable, "the metadata has no leader").WithHint("retry in a moment")
	}
	return err
}

// Retry tries something until it is done, or ctx ends, where that may need other members: they may all have been off.
func (s *Service) Retry(ctx context.Context, try func() error) error {
	for {
		err := try()
		if err == nil || s.c.Peers == nil || !fault.CodeOf(err).Retryable() || s.c.Directory.MetadataFailed() {
			return err
		}
		select {
		case <-ctx.Done():
			return errors.Join(ctx.Err(), err)
		case <-time.After(retryBackoff):
		}
	}
}

// AskController asks for a change and waits until it is in the controller's table.
func (s *Service) AskController(ctx context.Context, request func(deadline time.Time) any) error {
	deadline := own.Deadline(ctx, s.c.Now)
	_, err := broker.AwaitResult(ctx, func(done func(controller.Done, error)) {
		broker.AskController(s.c.Directory, deadline, request(deadline), done)
	})
	return err
}

func (s *Service) closing() bool {
	select {
	case <-s.c.Closed:
		return true
	default:
		return false
	}
}
