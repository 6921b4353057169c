package batch

import (
	"bytes"
	"cmp"
	"math"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
)

// An actor is parked from a failure that blocks it until it has caught up again. Its messages wait in the store meanwhile,
// a row each, and later ones join them there. So it takes no memory, and the task goes on reading for the others.
//
//	          fails              retry, skip             no message is left
//	running ────────→ blocked ───────────────→ resumed ────────────────────→ running
//	                     ↑────────── fails ───────┘
//
// A resumed actor gets a queue with a page of its messages. They stay in the store until they are finished. Queues take
// turns, and all pages of an inline handler together are short, so the messages that the task reads meanwhile do not wait
// long. An index by offset has the blocked actors and another the resumed ones; mailbox/parked.go shows the rows.
//
// Example: an actor is blocked at offset 7, and 999 more messages arrive for it. Its row says From 7 and Waiting 1,000.
// After a retry, with the default Config, its first page has 128 messages. Each finished message deletes its row and
// lowers Waiting, and the end of a page moves From. At Waiting 0 the actor's row is deleted, and its next message takes
// the usual way.
//
// Special cases:
//   - A new message of a resumed actor goes to the store too. In its queue it would overtake those after the page.
//   - An actor whose policy retries later is parked as resumed, with a page of only its first message. So a long series of
//     retries does not fill the memory either. That applies to types with Config.Block.
//   - Pages that back off do not count against the room for pages, since they would keep all other actors from catching up.
//   - While no actor is parked, the tally says so, and no message costs a read of the store.
//   - Until every node knows those rows, a blocked actor keeps its queue instead, which then backs off without end.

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
	storedTally  mailbox.Tally // as its row has it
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
	b.storedTally = b.tally
	b.lacksPage = true
	b.blockedChanged = true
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
	wasParked := was.Waiting > 0
	isParked := is.Waiting > 0
	sameIndexKey := was.From == is.From && was.Blocked == is.Blocked
	keepsIndexRow := wasParked && isParked && sameIndexKey && why == nil
	if wasParked && !keepsIndexRow {
		b.blockedChanged = b.blockedChanged || was.Blocked
		if err := system.Delete(was.IndexKey(id)); err != nil {
			return err
		}
	}
	if !isParked {
		return system.Delete(mailbox.ParkedKey(id))
	}
	if !keepsIndexRow {
		if err := b.putIndex(id, is, why); err != nil {
			return err
		}
	}
	b.o.row = is.Append(b.o.row[:0])
	return system.Put(mailbox.ParkedKey(id), b.o.row)
}

func (b *backlog) putIndex(id string, p mailbox.Parked, why *mailbox.Failure) error {
	if p.Blocked {
		b.o.row = why.Append(b.o.row[:0])
		b.firstBlocked = min(b.firstBlocked, p.From)
		b.blockedChanged = true
	} else {
		b.o.row = mailbox.AppendState(b.o.row[:0], 0, nil)
		b.firstResumed = min(b.firstResumed, p.From)
		b.lacksPage = true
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
	if err != nil {
		return err
	}
	is := was
	is.Waiting++
	if err := b.setParked(m.ID, was, is, nil); err != nil {
		return err
	}
	if callerWaitsInVain := was.Blocked && m.Kind == mailbox.Call; !callerWaitsInVain {
		return nil
	}
	why, err := mailbox.ReadFailure(b.o.system, m.ID, was)
	b.tellBlocked(&m.Message, &why)
	return err
}

// moveToStore empties a queue, and returns the row for its actor with the first message in front.
func (b *backlog) moveToStore(q *queue, was mailbox.Parked) (mailbox.Parked, error) {
	is := mailbox.Parked{From: q.messages[0].Offset, Waiting: was.Waiting, Stored: true}
	if !q.paged { // the messages of a page are there already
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
	mayStore := q.paged || (b.o.Block && b.o.rt.MayStoreWaiting())
	holdsOnlyFirst := q.paged && len(q.messages) == 1
	if !mayStore || holdsOnlyFirst {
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
	q.paged = true
	b.lacksPage = true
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
	is.Waiting -= int64(n)
	if n == len(q.messages) { // the index moves once for each page
		is.From = q.messages[n-1].Offset + 1
		is.Skip = false
	}
	return b.setParked(q.id, was, is, nil)
}

// roomForPages returns what new pages may hold together, and one of them. It is nothing until half of that is free.
func (b *backlog) roomForPages() (all, each room) {
	o := b.o
	// A usual page is the average backlog of a parked actor, up to longPageMessages. The limit has two of them, or one
	// batch if that is more, for each batch in flight.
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
	if halfIsFree := 2*all.messages >= limit.messages; !halfIsFree {
		return room{}, room{}
	}
	// If there are fewer resumed actors than usual pages fit, they get longer ones.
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
		b.lacksPage = len(ids)*each.messages >= free.messages // the room is given away, and this actor may be left out
		if !b.lacksPage && !b.has(id) {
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

// loadPage gives a resumed actor a queue with its first messages: as many as fit, and at least one.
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
		skippedByCommand := parked.Skip && p.Offset == parked.From
		p.skipped = p.skipped || b.isSkipped(p.Offset) || skippedByCommand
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
	b.schedule(q)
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
	b.oldestParked = min(b.firstBlocked, b.firstResumed)
	b.blockedChanged = false
	b.o.rt.ReportBlocked(b.tally.Blocked, b.tally.Waiting)
	if b.tally == b.storedTally {
		return nil
	}
	b.storedTally = b.tally
	return b.o.system.Put(mailbox.TallyKey(), b.tally.Append(nil))
}
