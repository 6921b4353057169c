package stream

import (
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// Limits of publishes.
const (
	maxLineBytes = 256 << 20 // of publishes without a response
	maxFlights   = 64        // appends in flight
	batchBytes   = 256 << 10 // a read of one record reads its whole batch
	maxUnreadIDs = 1 << 20   // message ids that are appended and not in the index, which an open transaction holds up

	// maxHold is how long a proposal that waits for other writers may hold up the publishes after it.
	maxHold = time.Second
)

// publisher is the queue of publishes, and the appends that carry them.
type publisher struct {
	line    []*publishing // with proposals to decide, in the order of their arrival
	bytes   int
	flights []*flight // in flight, oldest first
	token   uint64

	end record.Offset // the log reaches at least so far, or will

	// An append without a response, of this incarnation or an earlier one, may have stored message ids or fired schedules. The
	// response to any later append bounds their offsets.
	bounded   bool
	boundedAt record.Offset
	doubt     uint64 // responses up to this token give no such bound

	ids       map[string]idPlace // of flights, until the index has them
	unread    []*flight          // committed ones that have ids
	lostSince time.Time          // since when other gateways have always written first
}

// publishing is one Publish, or one round of markers or of schedules.
type publishing struct {
	req       ReqID
	coupling  Coupling
	markers   bool
	firings   []firing   // of a round of schedules, one for each proposal
	copies    *copyRound // whose records the proposals are
	view      View
	proposals []Proposal
	receipts  []Receipt
	bytes     int
	next      int // the first proposal that is not decided
	open      int // receipts that are not final
	abandoned bool
	timer     timer

	lastFlight *flight // for UntilRejected: the draft in which a proposal was last decided
}

// flight is one append in flight, and the receipts that are valid if it commits.
type flight struct {
	token      uint64
	guarded    bool // it was decided on a log that ends at base, and fails at any other log end
	fires      bool // its records are those of schedules
	copies     bool // it has records of a source
	records    int
	base       record.Offset
	landed     bool
	dependents []dependent
	ids        []string
}

// dependent is a proposal that waits for a flight. place is the index of its record, or of its first copy, in the flight; else
// -1.
type dependent struct {
	of    *publishing
	i     int
	place int
}

// idPlace is where a record with a message id is.
type idPlace struct {
	flight *flight
	place  int
	timeMs int64
}

func (c *Core) onPublish(r Request, body Publish) {
	switch {
	case len(body.Records) == 0:
		c.reply(r.Req, Published{})
	case c.pub.bytes > maxLineBytes:
		c.reply(r.Req, fault.New(fault.ThrottlingQuotaExceeded, "%d bytes wait to be published to %s already", c.pub.bytes, c.name).
			WithHint("slow down and try again"))
	default:
		c.enqueue(&publishing{req: r.Req, coupling: body.Coupling, view: r.View, proposals: body.Records}, c.lastMoment(r.Deadline))
	}
}

// enqueue queues proposals. Those that are not decided by until fail.
func (c *Core) enqueue(p *publishing, until time.Time) {
	p.receipts, p.open = make([]Receipt, len(p.proposals)), len(p.proposals)
	for i := range p.proposals {
		p.bytes += record.RecordSize(&p.proposals[i].Record)
	}
	c.pub.bytes += p.bytes
	c.pub.line = append(c.pub.line, p)
	p.timer.fire = func() { c.abandon(p, c.whyHeld()) }
	c.timers.set(&p.timer, until)
}

// publish decides what can be decided, and appends it.
//
// Invariant: a guarded flight is the only one in flight. After a rejected one, another guarded flight could find its expected log
// end by chance, from another gateway's records; and an unguarded flight would overtake it.
func (c *Core) publish() {
	for len(c.pub.line) > 0 && len(c.pub.flights) < maxFlights && (len(c.pub.flights) == 0 || !c.pub.flights[0].guarded) {
		d := draft{flight: &flight{}}
		c.fill(&d)
		if d.records > 0 {
			c.send(&d)
		} else if !c.makeWay() {
			return
		}
	}
}

// fill decides proposals in their order, until one has to wait for the next draft.
func (c *Core) fill(d *draft) {
	for len(c.pub.line) > 0 {
		p := c.pub.line[0]
		for p.next < len(p.proposals) {
			if !c.decide(d, p) {
				return
			}
		}
		c.pub.line[0] = nil
		c.pub.line = c.pub.line[1:]
	}
	if d.records == 0 { // the publishes that lost a race have their responses
		c.pub.lostSince = time.Time{}
	}
}

func (c *Core) send(d *draft) {
	c.pub.token++
	d.token = c.pub.token
	c.pub.flights = append(c.pub.flights, d.flight)
	a := Append{Token: d.token, Frame: d.frame()}
	if d.guarded && (!d.fires || !c.pub.bounded) { // see firing.go
		end := d.base
		a.ExpectEnd = &end
	}
	c.out.Appends = append(c.out.Appends, a)
}

// makeWay fails the first publish if an open transaction has blocked it for long and others wait after it. Markers yield at once.
func (c *Core) makeWay() bool {
	if len(c.pub.line) < 2 || len(c.pub.flights) > 0 || !c.blockedByTransaction() {
		return false
	}
	if !c.pub.line[0].markers && !c.due(c.stableSince.Add(maxHold)) {
		return false
	}
	c.abandon(c.pub.line[0], c.whyHeld())
	return true
}

// whyHeld is the error of proposals that could not be decided.
func (c *Core) whyHeld() error {
	switch {
	case !c.ready() || c.trouble != nil:
		return c.notYet()
	case c.blockedByTransaction():
		return fault.New(fault.RequestTimedOut, "the publish depends on records of %s after offset %d, where a transaction is open",
			c.name, c.view.LastStable).WithHint("nothing was appended: try again when the transaction has ended")
	case !c.pub.lostSince.IsZero():
		return fault.New(fault.RequestTimedOut, "others wrote to %s each time between the check of the publish and its append", c.name).
			WithHint("nothing was appended: try again, or keep publishes with conditions in a stream of their own")
	}
	return fault.New(fault.RequestTimedOut, "the publish has waited too long behind others to %s", c.name).
		WithHint("nothing was appended: slow down and try again")
}

// abandon fails the proposals that are not decided. fill takes the publishing out of the line.
func (c *Core) abandon(p *publishing, err error) {
	err = unapplied.Mark(err)
	for p.abandoned = true; p.next < len(p.proposals); p.next++ {
		p.receipts[p.next] = Receipt{Verdict: Failed, Err: err}
		c.conclude(p, p.next)
	}
}

// conclude makes a receipt final.
func (c *Core) conclude(p *publishing, i int) {
	switch verdict := p.receipts[i].Verdict; {
	case p.markers, p.firings != nil, p.copies != nil && verdict != Stored: // no client has published them
	case verdict == Stored:
		c.out.Counts.Stored++
	case verdict == Duplicate:
		c.out.Counts.Duplicates++
	default:
		c.out.Counts.Refused++
	}
	p.open--
	if p.open > 0 {
		return
	}
	c.pub.bytes -= p.bytes
	c.timers.stop(&p.timer)
	switch {
	case p.markers:
		c.onMarked(p.receipts)
	case p.firings != nil:
		c.onFired(p)
	case p.copies != nil:
		c.onCopied(p)
	default:
		c.reply(p.req, Published{Receipts: p.receipts})
	}
}

func (c *Core) onAppended(in Appended) {
	i := slices.IndexFunc(c.pub.flights, func(f *flight) bool { return f.token == in.Token })
	must(i >= 0, "an answer to an append that is not under way")
	f := c.pub.flights[i]
	c.pub.flights = slices.Delete(c.pub.flights, i, i+1)
	switch code := fault.CodeOf(in.Err); code {
	case fault.None:
		c.onCommitted(f, in.Base)
	case fault.ConditionFailed:
		c.decideAgain(f, in.Err)
	default:
		c.failFlight(f, in.Err)
		if code == fault.NotLeader || code == fault.FencedLeaderEpoch {
			c.stop(in.Err)
		}
	}
}

// onCommitted responds to the proposals that waited for a committed flight.
func (c *Core) onCommitted(f *flight, base record.Offset) {
	f.base, f.landed, c.pub.lostSince = base, true, time.Time{}
	c.pub.learn(f, base, base+record.Offset(f.records))
	for _, r := range f.dependents {
		if r.place >= 0 {
			r.of.receipts[r.i].Sequence = sequence(base + record.Offset(r.place))
		}
		c.conclude(r.of, r.i)
	}
	f.dependents = nil
	if len(f.ids) > 0 {
		c.pub.unread = append(c.pub.unread, f)
	}
}

// learn records what the response to a flight shows: all earlier appends are below before, and the log reaches end.
func (p *publisher) learn(f *flight, before, end record.Offset) {
	p.end = max(p.end, end)
	if !p.bounded && f.token > p.doubt {
		p.bounded, p.boundedAt = true, before
	}
}

// decideAgain requeues the proposals of a flight that lost the race against another gateway's write.
func (c *Core) decideAgain(f *flight, err error) {
	c.out.Counts.Retried++
	c.pub.forget(f)
	if end := record.EndsAt(0); errors.As(err, &end) {
		c.pub.learn(f, record.Offset(end), record.Offset(end))
	}
	c.pub.end = max(c.pub.end, f.base+1)
	var back []*publishing
	for _, r := range f.dependents {
		switch p := r.of; {
		case p.abandoned:
			p.receipts[r.i] = Receipt{Verdict: Failed, Err: c.whyHeld()}
			c.conclude(p, r.i)
		case len(back) == 0 || back[len(back)-1] != p:
			back, p.next = append(back, p), r.i
		}
	}
	if len(back) > 0 && len(c.pub.line) > 0 && c.pub.line[0] == back[len(back)-1] {
		back = back[:len(back)-1]
	}
	c.pub.line = append(back, c.pub.line...)
	c.pub.lostSince = earlier(c.pub.lostSince, c.now)
	if len(c.pub.line) > 1 && (c.pub.line[0].markers || c.now.Sub(c.pub.lostSince) > maxHold) {
		c.abandon(c.pub.line[0], c.whyHeld())
	}
}

// failFlight fails the proposals that waited for a flight that was rejected, or whose outcome is unknown.
func (c *Core) failFlight(f *flight, err error) {
	c.pub.forget(f)
	if (len(f.ids) > 0 || f.fires || f.copies) && !refusedForSure(err) {
		c.pub.bounded, c.pub.doubt = false, max(c.pub.doubt, f.token)
	}
	for _, r := range f.dependents {
		r.of.receipts[r.i] = Receipt{Verdict: Failed, Err: err}
		c.conclude(r.of, r.i)
	}
}

func refusedForSure(err error) bool {
	code := fault.CodeOf(err)
	return code.Family() == fault.FamilyCaller || code == fault.RecordTooLarge || code == fault.ThrottlingQuotaExceeded
}

// forget removes the message ids of a flight.
func (p *publisher) forget(f *flight) {
	for _, id := range f.ids {
		if p.ids[id].flight == f {
			delete(p.ids, id)
		}
	}
}

// indexed forgets the message ids below an offset, which the index has.
func (p *publisher) indexed(end record.Offset) {
	for len(p.unread) > 0 && p.unread[0].base+record.Offset(p.unread[0].records) <= end {
		p.forget(p.unread[0])
		p.unread[0] = nil
		p.unread = p.unread[1:]
	}
}

func sequence(o record.Offset) uint64 { return uint64(o) + 1 }
