package host

import (
	"context"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app"
	apphost "github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/host/assignor"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// Reset deletes all state of an application: its changelogs and repartition topics, its committed offsets, and its state stores
// in this host's directory. Other copies wipe theirs when they see the new changelogs. The next Run starts from scratch; output
// topics are not changed. If execute is false, Reset is a dry run that only reports what it would delete. After an error, call it
// again to finish. Errors: fault.NonEmptyGroup while the application runs anywhere, fault.UnknownApp if nothing is left to
// delete.
func (h *Host) Reset(ctx context.Context, name string, execute bool) (app.Reset, error) {
	if name == "" {
		return app.Reset{}, fault.New(fault.InvalidRequest, "no application is named")
	}
	ctx, cancel := context.WithTimeout(ctx, holdTime)
	defer cancel()
	defer context.AfterFunc(h.closing, cancel)()
	held, err := h.groups.take(ctx, name)
	if err != nil {
		return app.Reset{}, err
	}
	defer h.groups.giveBack(held)
	if err := h.kafka.Survey(ctx); err != nil {
		return app.Reset{}, fmt.Errorf("list topics: %w", err)
	}
	return h.apps.ResetApp(ctx, local, name, execute)
}

// Commit implements apphost.Positions. A reset need not clear offsets in topics that it has deleted: they are deleted with the
// topics.
func (p *port) Commit(who caller.Who, c apphost.Commit, deadline time.Time, done func(error)) {
	if _, reset := p.holder(c.Group); reset {
		c.Positions = slices.DeleteFunc(slices.Clone(c.Positions), func(at apphost.Position) bool {
			_, there := p.Topic(who, at.Topic)
			return !there
		})
	}
	p.Port.Commit(who, c, deadline, done)
}

// holdTime is the session timeout of the member that resets an application. It sends no heartbeats, so the reset must finish by
// then.
const holdTime = time.Minute

// hold locks a group by joining it with a protocol that no other client supports. No host can join during the hold, and the hold
// fails while a host is a member.
type hold struct {
	to  *coordinator
	who assignor.Who
}

// Hold implements apphost.Placement. Reset has already locked the group.
func (g *groups) Hold(_ caller.Who, app string, _, _ time.Time, done func(error)) {
	if _, ok := g.holder(app); !ok {
		done(fault.New(fault.NonEmptyGroup, "the group of application %q is not held", app))
		return
	}
	done(nil)
}

func (g *groups) holder(app string) (assignor.Who, bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if h := g.held[app]; h != nil {
		return h.who, true
	}
	return assignor.Who{}, false
}

// take locks the group of an application.
func (g *groups) take(ctx context.Context, app string) (*hold, error) {
	g.mu.Lock()
	if g.closed {
		g.mu.Unlock()
		return nil, ErrClosed
	}
	g.all.Add(1)
	g.mu.Unlock()
	to, err := g.coordinatorOf(app)
	if err != nil {
		g.all.Done()
		return nil, err
	}
	to.protocol, to.session = fmt.Sprintf("millstream-reset-%x", rand.Uint64()), holdTime
	to.instance = to.protocol
	h := &hold{to: to}
	if err := h.join(ctx); err != nil {
		g.giveBack(h)
		return nil, err
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	g.held[app] = h
	return h, nil
}

func (h *hold) join(ctx context.Context) error {
	nothing := kmsg.NewConsumerMemberMetadata()
	for {
		j := h.to.join(ctx, h.who.ID, nothing.AppendTo(nil))
		err := j.Err
		if err == nil {
			h.who = j.Who
			err = h.to.sync(ctx, assignor.Sync{Who: j.Who}).Err
		}
		switch code := fault.CodeOf(err); {
		case code == fault.InconsistentGroupProtocol, err == nil && len(j.Entries) != 1:
			return fault.New(fault.NonEmptyGroup, "application %q runs, or its group has other members", h.to.group).
				WithHint("stop it everywhere first; a copy that was killed counts until its session is over")
		case !code.Retryable() || backoff.Sleep(ctx, assignor.Beat) != nil:
			return err
		}
	}
}

func (g *groups) giveBack(h *hold) {
	defer g.all.Done()
	g.mu.Lock()
	if g.held[h.to.group] == h {
		delete(g.held, h.to.group)
	}
	g.mu.Unlock()
	_ = h.to.leave(context.Background(), h.who) // on failure, the session times out
	h.to.client.Close()
}
