package stream

import (
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
	"github.com/millstream-io/millstream/state"
)

// IdleFor is how long a stream with nothing to watch stays active after its last request. It is long because the next incarnation
// may have to read the whole log.
const IdleFor = 5 * time.Minute

const (
	effectTime = 10 * time.Second // the timeout of one effect; the core retries by itself
	fetchTime  = time.Hour        // long, because an empty fetch costs a Step for nothing
)

// shell is one incarnation of a stream.
type shell struct {
	p        Ports
	stepper  *actors.Stepper[stream.Input, stream.Effects]
	core     *stream.Core
	settings stream.Settings // that the core has, or gets with the queued inputs
	post     func(any)

	lastReq stream.ReqID
	stepped stream.ReqID // the last request that was passed to the core
	over    bool         // the term has ended
	askers  map[stream.ReqID]asker
	tickets map[uint64]stream.ReqID

	cancelFetch func() // cancels the newest fetch
	cancelWatch func()

	alarm        actors.Alarm
	idle         bool      // as last reported by the core
	asked        time.Time // the time of the newest request, or of the start
	idleTimerSet bool      // the passivation timer is running
	queues       int       // the sum of the deltas passed to Count
}

type asker struct {
	actors.Asker
	ticket  uint64
	publish bool
}

// idleTimeout signals that the stream may have been idle long enough to passivate.
type idleTimeout struct{}

func newShell(p Ports, submit func(job func()) error) *shell {
	s := &shell{p: p}
	s.stepper = actors.NewStepper(actors.Steps[stream.Input, stream.Effects]{
		Receive: s.receive, Apply: s.apply, OnEnd: s.end, Step: s.step, Close: s.closeCore,
		BeforeJob: func(actors.Context) { s.stepped = s.lastReq },
		OnPanic:   func(reason any, stack []byte) error { return fmt.Errorf("panic in a step: %v\n%s", reason, stack) },
		Submit: func(job func()) error {
			if err := submit(job); err != nil { // the node is closing: the pool cannot be full, with one job per stream
				return fault.New(fault.Closing, "no worker for stream %s: %w", p.Name, err)
			}
			return nil
		},
	})
	return s
}

func (s *shell) receive(c actors.Context, m any) {
	switch m := m.(type) {
	case actors.Started:
		s.start(c)
	case Request:
		s.request(c, m)
	case GiveUp:
		s.giveUp(m.Ticket)
	case Reconfigured:
		s.configure()
	case stream.Tick:
		s.alarm.Rang()
		s.stepper.Push(m)
	case stream.Fetched:
		s.configure() // the records may have been written under a limit that was just raised
		s.stepper.Push(m)
	case stream.Input:
		s.stepper.Push(m)
	case idleTimeout:
		s.idleTimerSet = false
		s.passivateIfIdle(c)
	case Over:
		s.endTerm(c)
	default:
		c.Unknown(m)
	}
}

func (s *shell) start(c actors.Context) {
	if s.p.Load == nil {
		c.Stop(nil)
		return
	}
	s.post, s.asked, s.settings, s.cancelFetch = c.Post(), c.Now(), s.p.Settings(), func() {}
	s.cancelWatch = func() {}
	s.askers, s.tickets = map[stream.ReqID]asker{}, map[uint64]stream.ReqID{}
	s.core = stream.New(stream.Config{
		Name: s.p.Name, Topic: s.p.Topic, Settings: s.settings, Secret: rand.Text(), Cache: s.p.Cache, Zone: time.LoadLocation,
	})
	s.stepper.Push(stream.Tick{})
}

func (s *shell) request(c actors.Context, r Request) {
	s.configure() // a client must see its own topic change, even if Reconfigured has not arrived
	s.lastReq++
	s.asked = c.Now()
	_, publish := r.Body.(stream.Publish)
	s.askers[s.lastReq] = asker{c.Asker(), r.Ticket, publish}
	if r.Ticket != 0 {
		s.tickets[r.Ticket] = s.lastReq
	}
	s.stepper.Push(stream.Request{Req: s.lastReq, Body: r.Body, Deadline: r.Deadline, View: s.p.View()})
}

func (s *shell) giveUp(ticket uint64) {
	if req, ok := s.tickets[ticket]; ok {
		s.stepper.Push(stream.Cancel{Req: req})
	}
}

func (s *shell) configure() {
	if now := s.p.Settings(); now != s.settings {
		s.settings = now
		s.stepper.Push(stream.Configure{Settings: now})
	}
}

func (s *shell) step(now time.Time, inputs []stream.Input, e *stream.Effects) error {
	if s.p.Ahead != nil {
		s.core.SetClock(s.p.Ahead(now))
	}
	*e = s.core.Step(now, inputs...)
	return nil
}

// apply carries out the effects of a job.
func (s *shell) apply(c actors.Context, e stream.Effects, err error) {
	if errors.Is(err, fault.Closing) {
		c.Stop(err)
		return
	}
	if err != nil {
		c.Fail(err)
		return
	}
	s.count(e.Counts) // before the replies, so that a client sees its request in the metrics
	for i := 0; s.p.Dropped != nil && i < len(e.Drops); i++ {
		s.p.Dropped(e.Drops[i])
	}
	for i := 0; s.p.Missed != nil && i < len(e.Missed); i++ {
		s.p.Missed(e.Missed[i])
	}
	if s.p.Events != nil && len(e.Events) > 0 {
		s.p.Events(e.Events)
	}
	for i := 0; s.p.BadSchedule != nil && i < len(e.BadSchedules); i++ {
		s.p.BadSchedule(e.BadSchedules[i])
	}
	if s.p.Republish != nil && len(e.Republished) > 0 {
		s.p.Republish(e.Republished)
	}
	if e.Stop == nil {
		s.act(e, c.Now())
		s.copyOrigins(e, c.Now())
	}
	for _, r := range e.Replies {
		a := s.askers[r.Req]
		delete(s.askers, r.Req)
		delete(s.tickets, a.ticket)
		c.ReplyTo(a.Asker, r.Answer)
	}
	if e.Stop != nil {
		s.stop(c, e.Stop)
		return
	}
	s.alarm.Set(c, e.Wake, stream.Tick{})
	s.idle = e.Idle
	s.passivateIfIdle(c)
}

// endTerm stops the stream. If publishes are pending, the core first finds out which of their records are stored.
func (s *shell) endTerm(c actors.Context) {
	for _, a := range s.askers {
		if a.publish {
			s.over = true
			s.stepper.Push(stream.Deposed{})
			return
		}
	}
	c.Stop(nil)
}

// stop ends the incarnation after the core has stopped, and rejects the publishes that arrived during its last job.
func (s *shell) stop(c actors.Context, why error) {
	for req := s.stepped + 1; req <= s.lastReq; req++ {
		if a := s.askers[req]; a.publish {
			c.ReplyTo(a.Asker, unapplied.Mark(why))
		}
	}
	if s.over {
		why = nil // the end of a term is no failure
	}
	c.Stop(why)
}

// act starts the effects whose results come back as inputs.
func (s *shell) act(e stream.Effects, now time.Time) {
	post, view, deadline := s.post, s.p.View, now.Add(effectTime)
	for _, a := range e.Appends {
		token := a.Token
		s.p.Append(a.Frame, a.ExpectEnd, deadline, func(base record.Offset, err error) {
			post(stream.Appended{Token: token, Base: base, Err: err})
		})
	}
	if e.Load {
		s.p.Load(deadline, func(rows []state.StateRow, err error) { post(stream.Loaded{Rows: rows, View: view(), Err: err}) })
	}
	if e.Save != nil {
		s.p.Save(*e.Save, deadline, func(err error) { post(stream.Saved{Err: err}) })
	}
	if e.Recall {
		s.cancelFetch()
	}
	if e.Fetch != nil {
		s.cancelFetch = s.p.Fetch(*e.Fetch, now.Add(fetchTime), func(batches [][]byte, err error) {
			post(stream.Fetched{Batches: batches, View: view(), Err: err})
		})
	}
	if e.Watch != nil {
		s.cancelWatch = s.p.Fetch(*e.Watch, now.Add(fetchTime), func([][]byte, error) { post(stream.Watched{View: view()}) })
	}
	if e.Read != nil {
		s.p.Fetch(*e.Read, deadline, func(batches [][]byte, err error) { post(stream.Read{Batches: batches, View: view(), Err: err}) })
	}
	if e.Skip > 0 {
		s.p.Skip(e.Skip, deadline, func(err error) { post(stream.Skipped{Err: err}) })
	}
	if e.Trim > 0 {
		s.p.Trim(e.Trim, deadline, func(err error) { post(stream.Trimmed{Err: err}) })
	}
	for _, b := range e.Buries {
		token := b.Token
		s.p.Bury(b, deadline, func(err error) { post(stream.Buried{Token: token, Err: err}) })
	}
}

// copyOrigins is act for a mirror and for sources.
func (s *shell) copyOrigins(e stream.Effects, now time.Time) {
	post, deadline := s.post, now.Add(effectTime)
	for i := 0; s.p.CopyWarning != nil && i < len(e.CopyWarnings); i++ {
		s.p.CopyWarning(e.CopyWarnings[i])
	}
	if view := s.p.View; e.Search != nil {
		s.p.Fetch(*e.Search, deadline, func(batches [][]byte, err error) { post(stream.Searched{Batches: batches, View: view(), Err: err}) })
	}
	if e.Keep != nil {
		s.p.Keep(e.Keep.Frame, e.Keep.ExpectEnd, deadline, func(err error) { post(stream.Kept{Err: err}) })
	}
	for _, charge := range e.Charges {
		s.p.Charge(charge)
	}
	for _, r := range e.ReadOrigins {
		token := r.Token
		s.p.ReadOrigin(r, deadline, func(a stream.OriginRead) {
			a.Token = token
			post(a)
		})
	}
}

func (s *shell) count(n stream.Counts) {
	s.queues += n.Queues
	if s.p.Count != nil && n != (stream.Counts{}) {
		s.p.Count(n)
	}
}

// passivateIfIdle passivates the stream if it has been idle long enough. A concurrent request fails, and its retry activates the stream
// again.
func (s *shell) passivateIfIdle(c actors.Context) {
	if !s.idle || !s.stepper.Idle() || s.idleTimerSet {
		return
	}
	if left := s.asked.Add(IdleFor).Sub(c.Now()); left > 0 {
		s.idleTimerSet = true
		c.After(left, idleTimeout{})
		return
	}
	c.Stop(nil)
}

// end cancels the fetch and removes the stream's queues from the metrics.
func (s *shell) end() {
	if s.core != nil {
		s.count(stream.Counts{Queues: -s.queues})
		s.cancelFetch()
		s.cancelWatch()
	}
}

func (s *shell) closeCore() error {
	if s.core != nil {
		s.core.Close()
	}
	return nil
}
