package queue

import (
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// stage is the state of a note. The numbers are stored in rows.
type stage uint8

const (
	loose   stage = iota // between two stages
	held                 // by a worker, until due
	waiting              // until due, after Later or by its header
	ready                // for the next Take
	dying                // given up; its dead letter is not written yet
	kept                 // given up without a dead letter; see SetRetaining
)

// note tracks a pending record: one that the cursor has passed and that is not done. Times are in Unix ns.
type note struct {
	offset     record.Offset
	due, since int64
	before     uint64 // deliveries before the cursor passed it: the floor's sequence while it is the first
	sequence   uint64 // of its newest delivery; 0 if this incarnation has made none
	words      string // the holder, or the reason for its dead letter
	page       *page
	prev, next *note // in the line of its heap
	at         int32 // in its heap
	count      int32 // deliveries
	state      stage
}

// maxSpare bounds the free list of notes, which saves a busy queue garbage collection.
const maxSpare = 1024

func (q *Queue) newNote(offset record.Offset) (n *note) {
	if last := len(q.spare) - 1; last >= 0 {
		n, q.spare = q.spare[last], q.spare[:last]
	} else {
		n = new(note)
	}
	n.offset, n.before = offset, q.delivered.Sequence
	return n
}

func (q *Queue) find(offset record.Offset) *note {
	for _, l := range q.ledgers() {
		if n := l.find(offset); n != nil {
			return n
		}
	}
	return nil
}

func (q *Queue) enter(l *ledger, n *note) {
	l.insert(n)
	q.tally(n, 1)
}

// erase undoes enter, and leaves the note loose.
func (q *Queue) erase(n *note) {
	q.loosen(n)
	q.tally(n, -1)
	n.page.ledger.remove(n)
}

func (q *Queue) tally(n *note, by int) {
	switch {
	case n.page.ledger == &q.kept:
	case n.count == 0:
		q.unsent += by
	case n.count == 1:
		q.out += by
	default:
		q.out += by
		q.redelivered += by
	}
}

// setCount leaves the note loose, since its heap depends on the count.
func (q *Queue) setCount(n *note, count int32) {
	q.loosen(n)
	q.tally(n, -1)
	n.count = count
	q.tally(n, 1)
}

func (q *Queue) heapOf(n *note) *heap {
	switch {
	case n.state == held || n.state == waiting:
		return &q.timers
	case n.state != ready:
		return nil
	case n.count > 0:
		return &q.again
	}
	return &q.first
}

func (q *Queue) loosen(n *note) {
	if h := q.heapOf(n); h != nil {
		h.remove(n)
	}
	if n.state == waiting {
		q.putOff--
	}
	n.state = loose
}

// stage undoes loosen.
func (q *Queue) stage(n *note, s stage) {
	n.state = s
	if s != held && s != dying {
		n.words = ""
	}
	if h := q.heapOf(n); h != nil {
		h.push(n)
	}
	if s == waiting {
		q.putOff++
	}
}

// schedule gives a note its next stage, and has its row written.
func (q *Queue) schedule(n *note, s stage, due int64) {
	q.loosen(n)
	n.due = due
	q.stage(n, s)
	q.pageTable.touch(n.page.id)
}

// finish marks a record as done. Its note must not be used afterwards.
func (q *Queue) finish(now time.Time, n *note) {
	q.forget(now, n)
	q.tellDone(n.offset)
	if q.plain.count == 0 {
		q.spare = nil
	} else if len(q.spare) < maxSpare {
		*n = note{}
		q.spare = append(q.spare, n)
	}
}

func (q *Queue) tellDone(offset record.Offset) {
	if q.retaining {
		q.done = append(q.done, offset)
	}
}

func (q *Queue) forget(now time.Time, n *note) {
	behindFloor := n.state == kept
	q.erase(n)
	if !behindFloor {
		q.raiseFloor(now, n.offset)
	}
}

// raiseFloor moves the ack floor up to the first unfinished record, if the record just removed was before it.
func (q *Queue) raiseFloor(now time.Time, gone record.Offset) {
	floor := Position{Next: q.delivered.Next, Sequence: q.delivered.Sequence, At: now}
	for _, l := range [...]*ledger{&q.plain, &q.delayed, &q.dying} {
		if n := l.first(); n != nil {
			if n.offset < gone {
				return
			}
			floor.Next, floor.Sequence = min(floor.Next, n.offset), min(floor.Sequence, n.before)
		}
	}
	q.floor = floor
	if len(q.begin.Chosen) > 0 && floor.Next >= q.begin.From {
		q.begin.Chosen, q.unsaved.chosen = nil, true
	}
}
