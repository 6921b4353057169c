package task

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// handlerGrace is how long a snapshot waits for the handlers of new messages. Without it, an idle task would commit a call as
// unfinished, and the reply would wait for that commit.
const handlerGrace = 10 * time.Millisecond

// mailboxInstance is the instance of a plan.Mailbox, whose task has exactly one input.
type mailboxInstance interface {
	// Skipped receives a record that went to the dead-letter topic on request, so that its sender learns of it.
	Skipped(r *record.Record) error
	// DeadLettered receives every record of the mailbox that goes to the dead-letter topic, so that it can be sent again.
	DeadLettered(r *record.Record) error
	// Hops is watermark.Times.Hops.
	Hops() int
	// OldestInMailbox is plan.Calls.Oldest without the messages of parked actors.
	OldestInMailbox(next record.Offset) record.Offset
	// KeepPosition stores the position of a snapshot. Position returns what Init has found of that, or 0.
	KeepPosition(next record.Offset) error
	Position() record.Offset
}

// ActorHost is the host of a task with actors. Calls come from within a Step, and must not block.
type ActorHost interface {
	// MayStoreWaiting reports whether all nodes know the rows of messages that wait for a blocked actor.
	MayStoreWaiting() bool
	// Contained tells of a message that has blocked its actor, or else of a failed call. e is valid during the call.
	Contained(blocks bool, e *plan.RecordError)
	// Blocked tells how many actors are blocked, and how many messages wait for them and for those that are catching up.
	Blocked(actors, messages int64)
}

// MayStoreWaiting is ActorHost.MayStoreWaiting.
func (r runtimeOf) MayStoreWaiting() bool {
	host := r.c.cfg.common.Actors
	return host == nil || host.MayStoreWaiting()
}

// Contained is ActorHost.Contained for the current message.
func (r runtimeOf) Contained(n *plan.Node, blocks bool, why error) {
	if c := r.c; c.cfg.common.Actors != nil {
		e := c.recordError(c.current, c.raw.Offset, why)
		e.Stage, e.Node = plan.StageProcess, n
		c.cfg.common.Actors.Contained(blocks, e)
	}
}

// ReportBlocked is ActorHost.Blocked.
func (r runtimeOf) ReportBlocked(actors, messages int64) {
	if host := r.c.cfg.common.Actors; host != nil {
		host.Blocked(actors, messages)
	}
}

// awaitsHandlers postpones a snapshot once, unless somebody waits for it.
func (c *Core) awaitsHandlers() bool {
	k := &c.commits
	if c.mailbox == nil || k.prompt || c.phase != phaseRunning || c.full() || !c.calls.Unkept() {
		return false
	}
	k.prompt, k.due = true, c.now.Add(min(handlerGrace, c.cfg.CommitInterval))
	return true
}

// CommitEarly shortens the current commit interval. What is processed while a commit is in flight shares the next one.
func (r runtimeOf) CommitEarly(interval time.Duration) {
	k := &r.c.commits
	if at := k.last.Add(interval); at.Before(k.due) {
		k.due = at
	}
	k.prompt, r.c.inputs[0].dirty = true, true
	k.awaited = k.awaited || interval == 0
}

// MailboxPartitions is the partition count of the task's mailbox when the task started; 0: not known.
func (r runtimeOf) MailboxPartitions() int { return r.c.inputs[0].siblings }

// DeadLetter writes the current record to the dead-letter topic, whatever the policy of n is.
func (r runtimeOf) DeadLetter(s plan.Stage, n *plan.Node, why error) error {
	c := r.c
	e := c.recordError(c.current, c.raw.Offset, why)
	e.Stage, e.Node, e.Record = s, n, c.raw
	c.reportRefused(e, plan.DeadLetter)
	from := origin{node: n, input: c.current, offset: c.raw.Offset, dead: true, trace: c.tracer.present}
	from.trace.note(n, FateDeadLetter, why.Error())
	return c.writeDeadLetter(e, from)
}

// writeDeadLetter writes the record of an error to the dead-letter topic.
func (c *Core) writeDeadLetter(e *plan.RecordError, from origin) error {
	if isMessage := c.mailbox != nil && from.input != nil && e.Record == c.raw; isMessage {
		if err := c.mailbox.DeadLettered(e.Record); err != nil {
			return err
		}
	}
	return c.sendLetter(deadLetter(e), from)
}

// awaitsSnapshot reports whether the growing batch is for a mailbox, and can wait for its commit. Nobody could read it earlier, and its
// open transaction would hold up all calls and sends after it.
func (p *outPartition) awaitsSnapshot(o *outbox) bool {
	from := &p.origins.runs[0]
	return p.round == o.round && from.node != nil && from.node.Mailbox && !from.dead && !o.full()
}
