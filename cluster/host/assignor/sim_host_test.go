package assignor

import (
	"maps"
	"reflect"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// process is a Member, and around it as much of an application as it takes to tell which host runs which task.
type process struct {
	w        *world
	id       record.MemberID
	core     *Member
	standing *Standing
	wake     time.Time
	inbox    []any

	frozen, cut time.Time // until then
	over        bool

	host      placement.Host
	offer     placement.Offer
	sent      time.Time
	open      bool
	lease     time.Time
	lives     map[string]*life
	epochs    map[string]uint64    // the last one of each task that has begun here
	following map[string]time.Time // when each standby has caught up
	rows      map[string]bool      // outlives the process
}

type life struct {
	epoch uint64
	ends  time.Time // zero: it was not told to
	over  bool
}

func (p *process) works(task string) bool {
	l := p.lives[task]
	return !p.over && l != nil && !l.over && p.w.now.Before(p.lease)
}

func (p *process) tick() {
	if p.over || p.w.now.Before(p.frozen) {
		return
	}
	for len(p.inbox) > 0 {
		in := p.inbox[0]
		p.inbox = p.inbox[1:]
		p.step(in)
	}
	if !p.wake.IsZero() && !p.w.now.Before(p.wake) {
		p.step(Timeout{})
	}
	p.follow()
	if is := p.say(); !p.open && !p.over && (p.w.now.Sub(p.sent) >= placement.HostBeat || !reflect.DeepEqual(is, p.offer)) {
		p.offer, p.sent, p.open = is, p.w.now, true
		p.step(is)
	}
}

func (p *process) step(in any) {
	e, c, instance := p.core.Step(p.w.now, in), p.w.coordinator, Instance(p.id)
	if p.wake = e.Wake; e.Standing != nil {
		p.standing = e.Standing
		p.follow()
	}
	if a := e.Answer; a != nil {
		switch p.open = false; {
		case a.Err == nil:
			p.lease, p.over = p.sent.Add(placement.HostTrust), p.offer.Gone
		case !fault.CodeOf(a.Err).Retryable():
			p.w.failf("host %d is refused: %v", p.id, a.Err)
		}
	}
	lost := fault.New(fault.Unreachable, "no answer")
	if j := e.Join; j != nil {
		request(p, 2*session, Joined{Err: lost}, func(answer func(Joined)) { c.join(j.ID, instance, j.Bid.Encode(), answer) })
	}
	if s := e.Sync; s != nil {
		request(p, 2*session, Synced{Err: lost}, func(answer func(Synced)) { c.sync(*s, instance, answer) })
	}
	if who := e.Beat; who != nil {
		request(p, time.Second, HeartbeatResponse{lost}, func(answer func(HeartbeatResponse)) {
			answer(HeartbeatResponse{c.beat(*who, instance)})
		})
	}
	if who := e.Leave; who != nil {
		request(p, time.Second, Left{}, func(answer func(Left)) {
			gone, _ := c.find(who.ID, instance)
			c.remove(func(s *seat) bool { return s == gone })
			answer(Left{})
		})
	}
}

// request has a delay each way, and may be lost on either.
func request[A any](p *process, within time.Duration, timeout A, do func(answer func(A))) {
	answered := false
	answer := func(a A) {
		if !answered {
			answered, p.inbox = true, append(p.inbox, a)
		}
	}
	travel := func(arrive func()) {
		if !p.w.now.Before(p.cut) && (p.w.calm || p.w.rng.IntN(300) > 0) {
			p.w.after(time.Duration(p.w.rng.IntN(3))*tick, arrive)
		}
	}
	p.w.after(within, func() { answer(timeout) })
	travel(func() { do(func(a A) { travel(func() { answer(a) }) }) })
}

func (p *process) follow() {
	a, now := p.standing.Table, p.w.now
	registered := a.Hosts[p.id].Run == p.host.Run
	for _, name := range p.w.tasks {
		t, l := a.Tasks[name], p.lives[name]
		here := registered && t.Member == p.id
		if l != nil && (!here || t.Epoch != l.epoch) {
			if !l.over && registered {
				p.w.failf("host %d has lost task %s while it was in the group", p.id, name)
			}
			delete(p.lives, name)
			l = nil
		}
		switch ends := t.Release || p.host.Leaving; {
		case l == nil && here && !ends:
			if t.Epoch <= p.epochs[name] || t.Producer.ID == 0 {
				p.w.failf("host %d begins task %s as %+v after epoch %d", p.id, name, t, p.epochs[name])
			}
			p.lives[name], p.epochs[name], p.rows[name] = &life{epoch: t.Epoch}, t.Epoch, true
			p.w.begun++
		case l != nil && ends && l.ends.IsZero():
			l.ends = now.Add(time.Duration(p.w.rng.IntN(10)) * tick)
		case l != nil && !l.ends.IsZero():
			l.over = !now.Before(l.ends)
		}
		if _, does := p.following[name]; !registered || !a.Follows(p.id, name) || name[0] == '0' {
			delete(p.following, name)
		} else if !does {
			p.following[name], p.rows[name] = now.Add(time.Duration(p.w.rng.IntN(30))*tick), true
		}
	}
}

func (p *process) say() placement.Offer {
	o := placement.Offer{
		App: "shop", Member: p.id, Host: p.host, Subs: shop, Preparing: p.lease.IsZero(),
		Lives: map[string]placement.Life{}, Rows: map[string]placement.Rows{},
		Gone: p.host.Leaving && !slices.ContainsFunc(slices.Collect(maps.Values(p.lives)), func(l *life) bool { return !l.over }),
	}
	for _, name := range p.w.tasks {
		t, l := p.standing.Table.Tasks[name], p.lives[name]
		switch ends := t.Release || p.host.Leaving; {
		case t.Member == p.id && (l == nil && ends || l != nil && l.over):
			o.Lives[name] = placement.Life{Epoch: t.Epoch, Released: true, Again: !ends}
		case !p.following[name].IsZero() && !p.w.now.Before(p.following[name]):
			o.Rows[name] = placement.CurrentRows
		case l == nil && p.rows[name]:
			o.Rows[name] = placement.OldRows
		}
	}
	return o
}
