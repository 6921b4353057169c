package relay

import (
	"context"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// KindName is the kind of desks.
const KindName = "relay"

// desks is how many each member has. A broker checks records where it is asked, so there are some; and questions about one
// partition go to the same, so that they keep their order. Members of all builds have this many.
const desks = 4

// desk asks this member's broker what other members want to know. It never blocks.
type desk struct {
	port   broker.Inner
	system *actors.System
	open   map[call]func()                   // ends the questions that may be given up
	takers map[record.MemberID]map[call]bool // the takes among them, of the members that are watched for that
}

// answered is the broker's answer, on its way to who asked.
type answered struct {
	to   actors.Asker
	call call
	m    any
}

// departed says that a member has gone, or closes.
type departed struct{ member record.MemberID }

// giveUp asks for a question to be answered at once, because nobody wants more.
type giveUp struct{ Call call }

// Receive implements actors.Actor.
func (d *desk) Receive(c actors.Context, m any) {
	switch m := m.(type) {
	case question:
		d.ask(c, m)
	case job:
		d.work(c, m)
	case answered:
		d.answer(c, m)
	case departed:
		d.departed(m.member)
	case giveUp:
		if cancel := d.open[m.Call]; cancel != nil {
			cancel()
		}
		c.Reply(nil)
	case actors.Started, actors.Stopping:
	default:
		c.Unknown(m)
	}
}

func (d *desk) ask(c actors.Context, q question) {
	to, post, name := c.Asker(), c.Post(), call{}
	if named, ok := q.(interface{ name() call }); ok {
		name = named.name()
	}
	// The answer is read after this, even where the broker gives it at once.
	cancel := q.put(d.port, func(m any) { post(answered{to, name, m}) })
	if cancel != nil && name != (call{}) {
		d.open[name] = cancel
	}
	if _, ok := q.(take); ok {
		d.watch(c, name)
	}
}

func (d *desk) answer(c actors.Context, m answered) {
	delete(d.open, m.call)
	if t, ok := m.m.(taken); ok && (!d.takers[m.call.From][m.call] || !m.to.Open()) {
		t.giveBack(d.port)
		m.m = fault.New(fault.Unreachable, "member %d did not wait for the records that it had asked for", m.call.From)
	}
	delete(d.takers[m.call.From], m.call)
	c.ReplyTo(m.to, m.m)
}

// watch sees to it that a take ends with the member that waits for it: it could stay for an hour, and get records for nobody.
func (d *desk) watch(c actors.Context, name call) {
	if d.takers[name.From] == nil {
		d.takers[name.From] = map[call]bool{}
		post := c.Post()
		d.system.On(name.From, KindName, "0", actors.AnyEpoch).Watch(func(error) { post(departed{name.From}) })
	}
	d.takers[name.From][name] = true
}

func (d *desk) departed(member record.MemberID) {
	for name := range d.takers[member] {
		if cancel := d.open[name]; cancel != nil {
			cancel()
		}
	}
	delete(d.takers, member)
}

func (d *desk) work(c actors.Context, j job) {
	to, port := c.Asker(), d.port
	c.Go(func() any {
		ctx, cancel := context.WithDeadline(context.Background(), j.until())
		defer cancel()
		return answered{to: to, m: j.run(ctx, port)}
	})
}
