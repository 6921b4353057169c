package link

import (
	"sync"

	"github.com/millstream-io/millstream/proto/record"
)

// queue is the send queue of one lane to one node, limited in bytes.
type queue struct {
	limit int
	ready chan struct{} // signalled when the queue may be non-empty

	mu     sync.Mutex
	open   bool // while there is a connection
	items  []item
	first  int // items[:first] were taken
	bytes  int // queued and being sent
	before int // how many items were ever compacted away, so that an item's index stays valid
	idle   map[pair]int
}

// pair is a sending and a receiving replica.
type pair struct{ from, to record.ReplicaID }

func newQueue(limit int) *queue {
	return &queue{limit: limit, ready: make(chan struct{}, 1), idle: map[pair]int{}}
}

// begin opens the queue.
func (q *queue) begin() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open = true
}

// put adds a message. A message above the limit is accepted only into an empty queue.
func (q *queue) put(it item) (ok bool, why Drop) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if !q.open {
		return false, DropAbsent
	}
	q.supersede(&it)
	if q.bytes > 0 && q.bytes+it.size > q.limit && !it.owed {
		return false, DropFull
	}
	if it.idle {
		q.idle[pair{it.from, it.to}] = q.before + len(q.items)
	}
	q.items = append(q.items, it)
	q.bytes += it.size
	select {
	case q.ready <- struct{}{}:
	default:
	}
	return true, 0
}

// supersede drops a queued append without entries when a newer append of the same pair supersedes it.
func (q *queue) supersede(it *item) {
	if len(q.idle) == 0 || it.letter {
		return
	}
	p := pair{it.from, it.to}
	place, ok := q.idle[p]
	if !ok {
		return
	}
	delete(q.idle, p)
	old := &q.items[place-q.before]
	q.bytes -= old.size
	*old = item{}
}

// take moves queued messages to into, in order: at most most bytes, or one message. The caller must report them to sent.
func (q *queue) take(most int, into []item) (items []item, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for q.first < len(q.items) {
		it := &q.items[q.first]
		if len(into) > 0 && bytes+it.size > most {
			break
		}
		if it.idle {
			delete(q.idle, pair{it.from, it.to})
		}
		if it.head != nil { // otherwise it was superseded
			bytes += it.size
			into = append(into, *it)
		}
		*it = item{}
		q.first++
	}
	q.compact()
	return into, bytes
}

// compact keeps the queue's memory proportional to its contents.
func (q *queue) compact() {
	if q.first == len(q.items) || q.first >= 64 && q.first*2 >= len(q.items) {
		n := copy(q.items, q.items[q.first:])
		clear(q.items[n:])
		q.items = q.items[:n]
		q.before += q.first
		q.first = 0
	}
}

// sent releases the space of messages that were taken.
func (q *queue) sent(bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.bytes -= bytes
}

// end closes the queue and returns its messages.
func (q *queue) end() []item {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.open = false
	left := make([]item, 0, len(q.items)-q.first)
	for _, it := range q.items[q.first:] {
		if it.head != nil {
			q.bytes -= it.size
			left = append(left, it)
		}
	}
	clear(q.idle)
	q.before += len(q.items)
	q.items, q.first = nil, 0
	return left
}

// size returns the bytes that are queued or being sent.
func (q *queue) size() int {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.bytes
}

// isOpen reports whether there is a connection, so that the caller can skip encoding.
func (q *queue) isOpen() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.open
}
