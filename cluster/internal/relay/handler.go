package relay

import (
	"context"
	"errors"
	"slices"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// KindName is the actor kind of the handlers of forwarded requests.
const KindName = "relay"

// handlers is the number of handlers on each node, in all builds. There are several because the broker validates records on the
// handler's goroutine. Requests for one partition go to the same handler, so that they keep their order.
const handlers = 4

// handler passes the requests that other nodes forward to the local broker. It never blocks: the broker responds on any
// goroutine, and the response comes back as the message answered. A job runs on the pool, and ends in the same way.
//
// A request that may wait has a call, and the handler keeps its cancel function until the response. For fetch 7 of node 1:
//
//	fetch → open[{1 7}]    cancelRequest{1 7} → cancel() → answered, without records → the response; open[{1 7}] is deleted
//
// A cancelRequest that finds no such call is confirmed all the same: the response is then on its way.
type handler struct {
	port   broker.Inner
	system *actors.System
	open   map[call]func()                   // cancel functions of the cancelable requests
	takers map[record.MemberID]map[call]bool // the takes among them, by calling node; those nodes are watched

	ctx      context.Context // of its jobs: a node that closes waits for them
	stopJobs context.CancelFunc
}

// answered carries the broker's response back to the handler, which sends it to the caller.
type answered struct {
	to         actors.Asker
	call       call
	m          any
	inProtobuf bool // the request was Protobuf, so its sender decodes a response in that form
}

// departed reports that a node is down or closing.
type departed struct{ member record.MemberID }

// cancelRequest makes a waiting request respond at once, because its caller no longer waits.
type cancelRequest struct{ Call call }

// Receive implements actors.Actor.
func (d *handler) Receive(c actors.Context, m any) {
	m, inProtobuf := unwrapProtobuf(m)
	switch m := m.(type) {
	case brokerRequest:
		d.ask(c, m, inProtobuf)
	case job:
		d.work(c, m, inProtobuf)
	case answered:
		d.respond(c, m)
	case departed:
		d.departed(m.member)
	case cancelRequest:
		if cancel := d.open[m.Call]; cancel != nil {
			cancel()
		}
		c.Reply(nil)
	case actors.Started:
		d.ctx, d.stopJobs = context.WithCancel(d.ctx)
	case actors.Stopping:
		d.stopJobs()
	default:
		c.Unknown(m)
	}
}

func (d *handler) ask(c actors.Context, q brokerRequest, inProtobuf bool) {
	to, post, name := c.Asker(), c.Post(), call{}
	if named, ok := q.(interface{ name() call }); ok {
		name = named.name()
	}
	// The response is handled after this method returns, even if the broker responds at once.
	cancel := q.serve(d.port, func(m any) { post(answered{to, name, m, inProtobuf}) })
	if cancel != nil && name != (call{}) {
		d.open[name] = cancel
	}
	if _, ok := q.(take); ok {
		d.watch(c, name)
	}
}

func (d *handler) respond(c actors.Context, m answered) {
	delete(d.open, m.call)
	if t, ok := m.m.(taken); ok && !d.takerWaits(m) {
		t.giveBack(d.port)
		m.m = fault.New(fault.Unreachable, "node %d did not wait for the records that it had requested", m.call.From)
	}
	delete(d.takers[m.call.From], m.call)
	if m.inProtobuf {
		m.m = wrapProtobuf(m.m)
	}
	c.ReplyTo(m.to, m.m)
}

// takerWaits reports whether the response to a take can still arrive: its node has not departed, and its request is open.
func (d *handler) takerWaits(m answered) bool { return d.takers[m.call.From][m.call] && m.to.Open() }

// watch cancels a take when the calling node goes down. Otherwise the take could wait for an hour, and get records that no client
// receives.
func (d *handler) watch(c actors.Context, name call) {
	if d.takers[name.From] == nil {
		d.takers[name.From] = map[call]bool{}
		post := c.Post()
		d.system.On(name.From, KindName, "0", actors.AnyEpoch).Watch(func(error) { post(departed{name.From}) })
	}
	d.takers[name.From][name] = true
}

func (d *handler) departed(member record.MemberID) {
	for name := range d.takers[member] {
		if cancel := d.open[name]; cancel != nil {
			cancel()
		}
	}
	delete(d.takers, member)
}

func (d *handler) work(c actors.Context, j job, inProtobuf bool) {
	to, port, parent := c.Asker(), d.port, d.ctx
	c.Go(func() any {
		ctx, cancel := context.WithDeadline(parent, j.until())
		defer cancel()
		m := j.run(ctx, port)
		if parent.Err() != nil && wasCanceled(m) {
			m = fault.New(fault.Closing, "the node is shutting down") // the caller then looks for another host
		}
		return answered{to: to, m: m, inProtobuf: inProtobuf}
	})
}

// wasCanceled reports whether the result of a job, or a part of it, is the end of its context.
func wasCanceled(result any) bool {
	switch result := result.(type) {
	case error:
		return errors.Is(result, context.Canceled)
	case rowAnswers:
		return slices.ContainsFunc(result.All, func(a query.Answer) bool { return errors.Is(a.Err, context.Canceled) })
	}
	return false
}
