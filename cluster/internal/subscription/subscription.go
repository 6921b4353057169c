package subscription

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/internal/subscription/member"
	"github.com/millstream-io/millstream/proto/fault"
)

// Subscription is the client's end of a membership: what its methods are told goes to the actor, what the actor tells
// waits in the outbox. It implements client.Subscription; here any number of goroutines may call Receive.
type Subscription struct {
	group  string
	ref    actors.Ref
	never  time.Time // a deadline for questions that the actor answers whatever happens
	out    *outbox
	sought atomic.Uint64 // seeks that were asked for
	end    error         // set before over is closed
	over   chan struct{} // closed when the membership is over
}

var _ client.Subscription = (*Subscription)(nil)

func errOver(group string) error {
	return fault.New(fault.Closing, "group %q: the subscription is closed", group)
}

// finish lets everybody know that the membership is over. It runs once: where the actor says so, or where its life has
// ended. Events that were told stay to be received; records go.
func (s *Subscription) finish(why error) {
	s.out.drop(func(client.TopicPartition) bool { return true })
	s.end = why
	close(s.over)
	s.out.ring()
}

// Receive implements client.Subscription.
func (s *Subscription) Receive(ctx context.Context) (client.GroupEvent, error) {
	sought := s.sought.Load()
	for {
		if e, err := s.take(sought); e != nil || err != nil {
			return e, err
		}
		select {
		case <-s.out.bell:
		case <-s.over:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
}

// Ready holds a value when Take may have something new.
func (s *Subscription) Ready() <-chan struct{} { return s.out.bell }

// Take is Receive without waiting: no event and no error where there is nothing.
func (s *Subscription) Take() (client.GroupEvent, error) { return s.take(s.sought.Load()) }

// take gives nothing out until the actor has carried out so many seeks: it drops what was read before them.
func (s *Subscription) take(sought uint64) (client.GroupEvent, error) {
	over := s.isOver() // first: what was told before the end is found then
	if !over && s.out.seeks.Load() < sought {
		return nil, nil
	}
	if e := s.out.take(); e != nil {
		return e, nil
	}
	if over {
		return nil, s.end
	}
	return nil, nil
}

func (s *Subscription) isOver() bool {
	select {
	case <-s.over:
		return true
	default:
		return false
	}
}

// Commit implements client.Subscription.
func (s *Subscription) Commit(o []client.GroupOffset, done func([]error)) {
	s.ref.Ask(s.never, commit{o}, func(answer any, _ error) {
		errs, ok := answer.([]error)
		if !ok { // the membership ended before it was read
			why := errOver(s.group)
			if s.isOver() {
				why = s.end
			}
			errs = slices.Repeat([]error{why}, len(o))
		}
		done(errs)
	})
}

// Release implements client.Subscription.
func (s *Subscription) Release(p ...client.TopicPartition) { s.ref.Tell(member.Release{Partitions: p}) }

// Pause implements client.Subscription.
func (s *Subscription) Pause(p ...client.TopicPartition) { s.ref.Tell(member.Pause{Partitions: p}) }

// Resume implements client.Subscription.
func (s *Subscription) Resume(p ...client.TopicPartition) { s.ref.Tell(member.Resume{Partitions: p}) }

// Seek implements client.Subscription.
func (s *Subscription) Seek(p ...client.Position) { s.SeekAs(0, p...) }

// SeekAs is Seek that names the position: GroupRecords from it carry the id.
func (s *Subscription) SeekAs(id uint32, p ...client.Position) {
	s.sought.Add(1) // before it is told: who receives after this has returned waits for it
	s.ref.Tell(member.Seek{Positions: p, ID: id})
}

// Credit implements client.Subscription.
func (s *Subscription) Credit(bytes int) {
	if bytes > 0 {
		s.ref.Tell(member.Credit{Bytes: bytes})
	}
}

// Close implements client.Subscription.
func (s *Subscription) Close(ctx context.Context) error { return s.close(ctx, false) }

// Leave implements client.Subscription.
func (s *Subscription) Leave(ctx context.Context) error { return s.close(ctx, true) }

func (s *Subscription) close(ctx context.Context, static bool) error {
	s.ref.Tell(member.Close{Static: static, Err: errOver(s.group)})
	select {
	case <-s.over:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}
