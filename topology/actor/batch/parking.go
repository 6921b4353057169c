package batch

// An actor is parked from a failure that blocks it until it has caught up again. Its messages wait in the store meanwhile, a row each, and
// later ones join them there. So it takes no memory, and the task goes on reading for the others.
//
//	          fails              retry, skip             no message is left
//	running ────────→ blocked ───────────────→ resumed ────────────────────→ running
//	                     ↑────────── fails ───────┘
//
// A resumed actor gets a queue with a page of its messages. They stay in the store until they are finished. Queues take turns, and all
// pages of an inline handler together are short, so the messages that the task reads meanwhile do not wait long.
//
// Until every node knows those rows, a blocked actor keeps its queue instead, which then backs off without end.

import (
	"bytes"
	"cmp"
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

const (
	// inlinePageMessages is how many waiting messages an inline handler gets between two turns of the task's input.
	inlinePageMessages = 256
	leastPageMessages  = 64
	// longPageMessages is the least page of an actor with a long backlog. Each page costs two searches of the store and moves the index.
	longPageMessages = 64

	noOffset = record.Offset(math.MaxInt64)
)

// parking is all that a task keeps in memory of its parked actors.
type parking struct {
	tally        mailbox.Tally
	settled      mailbox.Tally // before the current message
	storedTally  mailbox.Tally
	oldestParked record.Offset // as of the last snapshot

	// No index row has a lower offset. Searches begin there, because each deleted row leaves a tombstone in the database.
	firstBlocked, firstResumed record.Offset
	blockedChanged             bool // since the last snapshot

	pages       room // what they hold
	lacksPage   bool // a resumed actor may have no queue
	isSkipped   func(record.Offset) bool
	sweeps      []sweep
	sweepDue    bool
	roundSeenAt time.Time
	watch       func(Blocked)

	awaitsUpgrade bool // an actor was blocked while the store could not take its messages
}

func newParking(c Config) parking {
	p := parking{oldestParked: noOffset, isSkipped: func(record.Offset) bool { return false }, watch: func(Blocked) {}}
	if c.Watch != nil {
		p.watch = c.Watch()
	}
	return p
}

// loadParked reads what an earlier task attempt has left.
func (b *backlog) loadParked() error {
	var err error
	if b.tally, err = mailbox.ReadTally(b.o.system); err != nil {
		return err
	}
	b.storedTally, b.lacksPage, b.blockedChanged = b.tally, true, true
	b.retryAtStart()
	return b.keepTally()
}

// parked returns the zero value for an actor that is not parked.
func (b *backlog) parked(id string) (mailbox.Parked, error) {
	if b.tally.Waiting == 0 {
		return mailbox.Parked{}, nil
	}
	return mailbox.ReadParked(b.o.system, id)
}

// setParked replaces an actor's row, and keeps the index and the tally in step. why is given when the actor is blocked anew.
func (b *backlog) setParked(id string, was, is mailbox.Parked, why *mailbox.Failure) error {
	b.tally.Count(was, -1)
	b.tally.Count(is, 1)
	system := b.o.system
	moves := why != nil || was.Waiting == 0 || is.Waiting == 0 || was.From != is.From || was.Blocked != is.Blocked
	if moves && was.Waiting > 0 {
		b.blockedChanged = b.blockedChanged || was.Blocked
		if err := system.Delete(was.IndexKey(id)); err != nil {
			return err
		}
	}
	if is.Waiting == 0 {
		return system.Delete(mailbox.ParkedKey(id))
	}
	if moves {
		if err := b.putIndex(id, is, why); err != nil {
			return err
		}
	}
	b.o.row = is.Append(b.o.row[:0])
	return system.Put(mailbox.ParkedKey(id), b.o.row)
}

func (b *backlog) putIndex(id string, p mailbox.Parked, why *mailbox.Failure) error {
	if p.Blocked {
		b.o.row, b.firstBlocked, b.blockedChanged = why.Append(b.o.row[:0]), min(b.firstBlocked, p.From), true
	} else {
		b.o.row, b.firstResumed, b.lacksPage = mailbox.AppendState(b.o.row[:0], 0, nil), min(b.firstResumed, p.From), true
	}
	return b.o.system.Put(p.IndexKey(id), b.o.row)
}

// park adds a message to those of a parked actor.
func (b *backlog) park(m *Message, row []byte, was mailbox.Parked) (err error) {
	if was.Stored {
		err = b.o.system.Put(mailbox.WaitingKey(m.ID, m.Offset), row)
	} else {
		err = b.add(m.Offset, row, nil)
	}
	is := was
	is.Waiting++
	if err == nil {
		err = b.setParked(m.ID, was, is, nil)
	}
	if err != nil || !was.Blocked || m.Kind != mailbox.Call {
		return err
	}
	why, err := mailbox.ReadFailure(b.o.system, m.ID, was)
	b.tellBlocked(&m.Message, &why)
	return err
}

// moveToStore empties a queue, and returns the row for its actor with the first message in front.
func (b *backlog) moveToStore(q *queue, was mailbox.Parked) (mailbox.Parked, error) {
	is := mailbox.Parked{From: q.messages[0].Offset, Waiting: was.Waiting, Stored: true}
	if !q.paged {
		is.Waiting = int64(len(q.messages))
		for _, p := range q.messages {
			if err := b.o.system.Put(mailbox.WaitingKey(q.id, p.Offset), p.row); err != nil {
				return is, err
			}
		}
	}
	b.release(q, len(q.messages))
	return is, nil
}

// retryLater has an actor wait for the policy's next attempt. In a type that blocks actors, all but its first message leave the memory.
func (b *backlog) retryLater(q *queue, at time.Time) error {
	b.backOff(q, at)
	if mayStore := q.paged || b.o.Block && b.o.rt.MayStoreWaiting(); !mayStore || q.paged && len(q.messages) == 1 {
		return nil
	}
	first := q.messages[0]
	was, err := b.parked(q.id)
	if err != nil {
		return err
	}
	is, err := b.moveToStore(q, was)
	if err != nil {
		return err
	}
	q.paged, b.lacksPage = true, true
	b.hold(q, &pending{Message: first.Message, row: first.row, rec: first.rec})
	return b.setParked(q.id, was, is, nil)
}

// deleteWaiting removes the first n messages of a page from the store.
func (b *backlog) deleteWaiting(q *queue, n int) error {
	was, err := b.parked(q.id)
	if err != nil {
		return err
	}
	for _, p := range q.messages[:n] {
		if err := b.o.system.Delete(mailbox.WaitingKey(q.id, p.Offset)); err != nil {
			return err
		}
	}
	is := was
	if is.Waiting -= int64(n); n == len(q.messages) { // the index moves once for each page
		is.From, is.Skip = q.messages[n-1].Offset+1, false
	}
	return b.setParked(q.id, was, is, nil)
}

// roomForPages returns what new pages may hold together, and one of them. It is nothing until half of that is free.
func (b *backlog) roomForPages() (all, each room) {
	o := b.o
	usualPage := int(min(longPageMessages, max(1, b.tally.Waiting/(b.tally.Blocked+b.tally.Resumed))))
	limit := room{max(leastPageMessages, o.InFlight*max(o.BatchMessages, 2*usualPage)), b.messageLimit() / 2}
	if o.inline != nil {
		limit.messages = inlinePageMessages
	}
	limit.messages = max(1, min(limit.messages, o.Backlog/2))
	all = room{limit.messages - b.pages.messages, limit.bytes - b.pages.bytes}
	for _, q := range b.backingOff { // these may never drain, so only the backlog's own limits bound them
		if q.paged {
			all = room{all.messages + len(q.messages), all.bytes + bytesOf(q.messages)}
		}
	}
	all = room{min(all.messages, o.Backlog-b.pages.messages), min(all.bytes, maxBacklogBytes-b.pages.bytes)}
	if 2*all.messages < limit.messages {
		return room{}, room{}
	}
	sharers := int(min(b.tally.Resumed, int64(max(1, limit.messages/usualPage))))
	return all, room{limit.messages / sharers, max(1, limit.bytes/sharers)}
}

func bytesOf(messages []*pending) (sum int) {
	for _, p := range messages {
		sum += len(p.row)
	}
	return sum
}

// loadPages gives queues to resumed actors, those with the oldest messages first.
func (b *backlog) loadPages() error {
	if !b.lacksPage || b.tally.Resumed == 0 {
		return nil
	}
	free, each := b.roomForPages()
	if !free.left() {
		return nil
	}
	var ids []string
	b.lacksPage = false
	err := b.visitIndex(mailbox.ResumedPrefix, &b.firstResumed, func(id string, _ []byte) bool {
		if b.lacksPage = len(ids)*each.messages >= free.messages; !b.lacksPage && !b.has(id) {
			ids = append(ids, id)
		}
		return !b.lacksPage
	})
	for i := 0; i < len(ids) && err == nil; i++ {
		if !free.left() {
			b.lacksPage = true
			break
		}
		before := b.pages
		err = b.loadPage(ids[i], each)
		free = room{free.messages - (b.pages.messages - before.messages), free.bytes - (b.pages.bytes - before.bytes)}
	}
	return err
}

func (b *backlog) loadPage(id string, free room) error {
	parked, err := b.parked(id)
	if err != nil {
		return err
	}
	q := &queue{id: id, paged: true}
	err = mailbox.VisitWaiting(b.o.system, id, parked.From, false, func(rec *record.Record, row []byte) (bool, error) {
		p, err := b.decode(rec.Offset, bytes.Clone(row))
		if err != nil {
			return false, err
		}
		p.skipped = p.skipped || b.isSkipped(p.Offset) || parked.Skip && p.Offset == parked.From
		b.hold(q, p)
		free = room{free.messages - 1, free.bytes - len(row)}
		return free.left(), nil
	})
	if err == nil && len(q.messages) == 0 {
		err = errLostWaiting
	}
	if err != nil {
		return err
	}
	b.queues[id] = q
	b.offer(q)
	return nil
}

// visitIndex passes the blocked or the resumed actors, oldest first, and raises first to the offset of the oldest.
func (b *backlog) visitIndex(prefix byte, first *record.Offset, visit func(id string, row []byte) bool) error {
	var damaged error
	from := *first
	*first = noOffset
	err := b.o.system.Range(mailbox.OrderedKey(prefix, int64(from)), []byte{prefix + 1}, false, func(key, row []byte) bool {
		var offset int64
		var id []byte
		if offset, id, damaged = mailbox.SplitOrderedKey(key); damaged != nil {
			return false
		}
		*first = min(*first, record.Offset(offset))
		return visit(string(id), row)
	})
	return cmp.Or(err, damaged)
}

// keepTally stores the tally, finds the oldest parked message, and reports the blocked actors. It precedes every snapshot.
func (b *backlog) keepTally() error {
	if b.blockedChanged {
		if err := b.reportBlocked(); err != nil {
			return err
		}
	}
	if b.tally.Resumed == 0 {
		b.firstResumed = noOffset
	} else if err := b.visitIndex(mailbox.ResumedPrefix, &b.firstResumed, func(string, []byte) bool { return false }); err != nil {
		return err
	}
	b.oldestParked, b.blockedChanged = min(b.firstBlocked, b.firstResumed), false
	b.o.rt.ReportBlocked(b.tally.Blocked, b.tally.Waiting)
	if b.tally == b.storedTally {
		return nil
	}
	b.storedTally = b.tally
	return b.o.system.Put(mailbox.TallyKey(), b.tally.Append(nil))
}
