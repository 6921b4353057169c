package host

import (
	"context"
	"log/slog"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/host/assignor"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

// membership carries out the effects of an assignor.Member. One goroutine steps the core, and each request runs on another.
type membership struct {
	core     *assignor.Member
	to       *coordinator
	log      *slog.Logger
	changed  func()
	standing atomic.Pointer[assignor.Standing]

	admitted   atomic.Bool   // it has had a table
	reassigned chan struct{} // signals a new table to the control connection

	offers  chan offer // an application has one offer in flight at a time
	answers chan any
	end     context.CancelFunc
	work    sync.WaitGroup
}

type offer struct {
	placement.Offer
	done func(revision uint64, err error)
}

func startMembership(core *assignor.Member, to *coordinator, log *slog.Logger, changed func()) *membership {
	m := &membership{core: core, to: to, log: log, changed: changed, offers: make(chan offer, 1), answers: make(chan any)}
	m.reassigned = make(chan struct{}, 1)
	m.standing.Store(core.Standing())
	ctx, end := context.WithCancel(context.Background())
	m.end = end
	m.work.Go(func() { m.run(ctx) })
	if to.reporter != nil {
		m.work.Go(func() { to.reporter.run(ctx) })
	}
	return m
}

// offer submits an offer without blocking, and reports whether it was accepted.
func (m *membership) offer(o placement.Offer, done func(uint64, error)) bool {
	select {
	case m.offers <- offer{o, done}:
		return true
	default:
		return false
	}
}

// maxPauseRounds is how many tables may ignore a request to pause. A leader of an earlier build ignores all.
const maxPauseRounds = 5

// setPaused returns when the group's table has the given pause. That takes a rebalance.
func (m *membership) setPaused(ctx context.Context, paused bool) error {
	var asked *placement.App
	for rounds := 0; ; {
		switch t := m.standing.Load().Table; {
		case len(t.Hosts) == 0:
			return fault.New(fault.TaskNotRunning, "an instance of %q is not in its group now", m.to.group)
		case t.Paused == paused:
			return nil
		case t == asked:
		case rounds == maxPauseRounds:
			return fault.New(fault.UnsupportedVersion, "the leader of group %q ignores the request", m.to.group).
				WithHint("build all instances of the job with this release")
		default:
			asked, rounds = t, rounds+1
			select {
			case m.answers <- assignor.Pause{Paused: paused}:
			case <-ctx.Done():
			}
		}
		if backoff.Sleep(ctx, waitPause) != nil {
			return fault.New(fault.RequestTimedOut, "group %q is still rebalancing; the request may take effect afterwards", m.to.group)
		}
	}
}

// stop cancels the requests in flight, and waits for them.
func (m *membership) stop() {
	m.end()
	m.work.Wait()
	m.to.sendFinalReports()
	m.to.client.Close()
}

func (m *membership) run(ctx context.Context) {
	alarm := time.NewTimer(time.Hour)
	defer alarm.Stop()
	member, leave := context.WithCancel(ctx)
	defer leave()
	var waits func(uint64, error)
	for {
		var in any
		select {
		case o := <-m.offers:
			in, waits = o.Offer, o.done
		case in = <-m.answers:
		case <-alarm.C:
			in = assignor.Timeout{}
		case <-ctx.Done():
			if waits != nil {
				waits(0, fault.New(fault.Closing, "application %q has ended", m.to.group))
			}
			return
		}
		e := m.core.Step(time.Now(), in)
		if e.Standing != nil {
			m.publish(e.Standing)
		}
		if e.Answer != nil {
			waits(e.Answer.Revision, e.Answer.Err)
			waits = nil
		}
		if e.Leave != nil {
			leave()
			m.ask(ctx, func() any { return m.leave(ctx, *e.Leave) })
		}
		if m.carry(member, e); !e.Wake.IsZero() {
			alarm.Reset(time.Until(e.Wake))
		}
	}
}

func (m *membership) carry(ctx context.Context, e assignor.Effects) {
	if e.Join != nil {
		m.ask(ctx, func() any { return m.to.join(ctx, e.Join.ID, subscription(e.Join.Bid)) })
	}
	if e.Sync != nil {
		m.ask(ctx, func() any { return m.to.sync(ctx, *e.Sync) })
	}
	if e.Beat != nil {
		m.ask(ctx, func() any { return assignor.HeartbeatResponse{Err: m.to.beat(ctx, *e.Beat)} })
	}
	if e.Trouble != nil {
		m.log.Warn("not heard by the group", "app", m.to.group, "err", e.Trouble)
	}
}

// ask runs a request, and passes its result to the core.
func (m *membership) ask(ctx context.Context, request func() any) {
	m.work.Go(func() {
		select {
		case m.answers <- request():
		case <-ctx.Done():
		}
	})
}

func (m *membership) leave(ctx context.Context, who assignor.Who) assignor.Left {
	if err := m.to.leave(ctx, who); err != nil && fault.CodeOf(err).Retryable() {
		m.log.Warn("group not left: other copies go on when the session is over", "app", m.to.group, "err", err)
	}
	return assignor.Left{}
}

// publish exposes the membership state to the application, and logs which tasks were assigned and revoked.
func (m *membership) publish(s *assignor.Standing) {
	was := m.standing.Swap(s)
	if s.Table == was.Table {
		return
	}
	before, now := tasksHere(was), tasksHere(s)
	if !slices.Equal(before, now) {
		m.log.Info("tasks of this copy", "app", m.to.group, "tasks", now, "came", without(now, before), "went", without(before, now),
			"of", len(s.Table.Tasks), "copies", len(s.Table.Hosts), "generation", s.Generation)
	}
	if s.Table.Hosts != nil {
		m.admitted.Store(true)
	}
	m.changed()
	signal(m.reassigned)
}

func tasksHere(s *assignor.Standing) (names []string) {
	for name, t := range s.Table.Tasks {
		if t.Member == s.Self {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func without(all, sorted []string) []string {
	return slices.DeleteFunc(slices.Clone(all), func(name string) bool {
		_, found := slices.BinarySearch(sorted, name)
		return found
	})
}
