package batch

import (
	"errors"
	"fmt"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/internal/nodeclock"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/watermark"
)

// taskRuntime is what package task gives to actors.
type taskRuntime interface {
	plan.CallRuntime
	CommitEarly(interval time.Duration)
	MailboxPartitions() int
	DeadLetter(s plan.Stage, n *plan.Node, why error) error

	MayStoreWaiting() bool
	Contained(n *plan.Node, blocks bool, why error)
	ReportBlocked(actors, messages int64)

	Rejection(actor string, at record.Offset, topic string, r *record.Record) error
	UseRejection(actor string, at record.Offset)
	ForgetRejections()
	Memo() *any
}

// operator is an actor type as one task runs it.
type operator struct {
	Config
	eventTime
	counter
	rt             taskRuntime
	graph          *plan.Graph
	plan           *plan.Mailbox
	states, system plan.Rows

	inline   InlineHandler // nil: all messages go through the backlog, and not only those that have to wait
	backlog  *backlog
	position storedPosition
	timers   timerScan
	expiry   expiryScan
	requests requestScan
	letters  letterScan
	ending   bool // the input of a bounded run is over

	info, storedInfo mailbox.Info
	notices          []record.Record // replies that are not final, for the next commit

	// Scratch.
	message  Message
	actor    Actor
	encoder  mailbox.Encoder
	emitted  record.Record
	key, row []byte
}

var (
	_ plan.Calling       = (*operator)(nil)
	_ plan.Buffering     = (*operator)(nil)
	_ plan.Finishing     = (*operator)(nil)
	_ plan.Counting      = (*operator)(nil)
	_ watermark.Instance = (*operator)(nil)
)

func newOperator(c Config, runtime plan.Runtime, g *plan.Graph, m *plan.Mailbox) (plan.Instance, error) {
	rt, ok := runtime.(taskRuntime)
	if !ok {
		return nil, fmt.Errorf("open %s: what runs the topology has no actors", m.Node)
	}
	states, statesErr := rt.Rows(m.State)
	system, systemErr := rt.Rows(m.System)
	o := &operator{Config: c, eventTime: newEventTime(rt, g), counter: newCounter(g, m), rt: rt, graph: g, plan: m}
	o.states, o.system, o.backlog, o.actor.Messages = states, system, newBacklog(o), []*Message{&o.message}
	if c.Inline != nil {
		o.inline = c.Inline()
	}
	return o, errors.Join(statesErr, systemErr)
}

// Init implements plan.Instance.
func (o *operator) Init() error {
	row, ok, err := o.system.Get(mailbox.InfoKey())
	if ok {
		o.storedInfo, err = mailbox.DecodeInfo(row)
	}
	if err != nil {
		return fmt.Errorf("task %s: %w", o.rt.Task(), err)
	}
	o.info = o.storedInfo
	switch is := o.rt.MailboxPartitions(); {
	case o.info.Partitions == 0:
		o.info.Partitions = is
	case is > 0 && is != o.info.Partitions:
		return fault.New(fault.InvalidRequest, "topic %q has %d partitions instead of %d, so actors would not find their state",
			o.plan.Source.Topic, is, o.info.Partitions).WithHint("reset the application, or restore it from a backup")
	}
	o.timers, o.expiry = newTimerScan(), newExpiryScan(o.nowMs(), o.ExpireAfter)
	if err := o.backlog.loadSkips(); err != nil {
		return err
	}
	if err := errors.Join(o.loadPosition(), o.backlog.load()); err != nil {
		return err
	}
	return o.backlog.loadParked()
}

// Chains implements plan.Instance.
func (o *operator) Chains() []plan.Chain { return []plan.Chain{o} }

// Calls implements plan.Calling.
func (o *operator) Calls() plan.Calls { return o.backlog }

// Emits implements plan.Counting.
func (o *operator) Emits(n *plan.Node) bool { return len(n.Next) > 0 }

// Hops is watermark.Times.Hops.
func (o *operator) Hops() int { return o.info.Hops }

// NextPunctuation implements plan.Instance.
func (o *operator) NextPunctuation() time.Time {
	ms := min(o.timers.nextMs, o.expiry.nextMs, o.letters.nextMs)
	switch {
	case o.requests.due():
		return nodeclock.Now(o.rt)
	case o.ending || ms == watermark.Never:
		return time.Time{}
	}
	return nodeclock.At(o.rt, time.UnixMilli(ms))
}

// Punctuate implements plan.Instance. Each scan does a limited part of its work, so messages are handled in between.
func (o *operator) Punctuate(now time.Time) error {
	if err := o.purgeRequests(); err != nil || o.ending {
		return err
	}
	if err := o.purgeLetters(); err != nil {
		return err
	}
	nowMs := nodeclock.Median(o.rt, now).UnixMilli()
	if err := o.fireTimers(nowMs); err != nil {
		return err
	}
	return o.findExpired(nowMs)
}

// Finish implements plan.Finishing. Timers that are not due yet stay for a later run. A run may be too short for any other search for
// expired states, so it ends with one.
func (o *operator) Finish(bool) (did bool, err error) {
	if !o.ending && o.ExpireAfter > 0 {
		o.expiry.nextMs = o.nowMs()
	} else if o.expiry.from == nil {
		o.expiry.nextMs = watermark.Never
	}
	o.ending, did = true, o.expiry.nextMs != watermark.Never
	return did, o.findExpired(o.nowMs())
}

// BeforeCommit implements plan.Buffering. It writes what the rollback of a failed message must not take back.
func (o *operator) BeforeCommit() error {
	for i := range o.notices {
		if err := o.write(o.plan.Replies, o.plan.Replies.Topic, &o.notices[i]); err != nil {
			return err
		}
	}
	o.notices = nil
	if err := o.backlog.keepTally(); err != nil {
		return err
	}
	if o.info.HasWaiting = o.backlog.tally.Stored > 0; o.info == o.storedInfo {
		return nil
	}
	o.storedInfo = o.info
	return o.system.Put(mailbox.InfoKey(), o.info.Append(nil))
}

// Close implements plan.Instance.
func (o *operator) Close() error {
	o.backlog.watch(Blocked{})
	return nil
}

// OldestInMailbox is the lowest offset of a message that is neither finished nor parked, or next if that is lower.
func (o *operator) OldestInMailbox(next record.Offset) record.Offset {
	return o.backlog.oldestInMemory(next)
}

func (o *operator) nowMs() int64 { return o.rt.Now().UnixMilli() }

// state returns an actor's state, or nil, and when it was written. The bytes are valid until the store is used again.
func (o *operator) state(id string) (writtenMs int64, state []byte, err error) {
	row, ok, err := o.states.Get(o.keyOf(id))
	if err != nil || !ok {
		return 0, nil, err
	}
	return mailbox.DecodeState(row)
}

func (o *operator) keyOf(id string) []byte {
	o.key = append(o.key[:0], id...)
	return o.key
}

// counter counts the records between the nodes of an actor type.
type counter struct {
	nodes  []*plan.Node
	counts []plan.Count // by ID
}

func newCounter(g *plan.Graph, m *plan.Mailbox) counter {
	return counter{g.Subs[m.Node.Sub].Nodes, make([]plan.Count, len(g.Nodes))}
}

func (c *counter) count(from, to *plan.Node) {
	c.counts[from.ID].Out++
	c.counts[to.ID].In++
}

// TakeCounts implements plan.Counting.
func (c *counter) TakeCounts(into []plan.Count) {
	for _, n := range c.nodes {
		into[n.ID].In += c.counts[n.ID].In
		into[n.ID].Out += c.counts[n.ID].Out
		c.counts[n.ID] = plan.Count{}
	}
}

// BeforeTimers implements plan.Counting. Event time fires no timers here.
func (c *counter) BeforeTimers(func()) {}
