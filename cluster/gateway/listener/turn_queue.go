package listener

// Those who wait for a turn are served in a round robin of flows. A flow is one kind of work of one client, so that a client's heartbeats
// and fetches wait neither for other clients' floods nor for its own queries.
//
// Example: one address has 1,000 connections with small requests and eight queries. The request of another address waits for 16 of those
// requests, and for one time slice of one query.

import "slices"

const (
	smallReadBytes = 4 << 10
	// smallReadsInARow is how many turns a flow of small reads gets at a time. Any other turn costs about as much as all of them.
	smallReadsInARow = 16
)

type workKind uint8

const (
	smallRead workKind = iota
	largeRead
	computing
)

type flow struct {
	client string
	kind   workKind
}

func readFlow(client string, bytes int) flow {
	if bytes <= smallReadBytes {
		return flow{client, smallRead}
	}
	return flow{client, largeRead}
}

// turnQueue has the channels on which goroutines wait for their turns. The zero value is empty.
type turnQueue struct {
	waiters map[flow][]chan struct{} // in the order of their arrival
	flows   []flow                   // the keys of waiters; the first is being served
	served  int                      // turns that the first has had in a row
	length  int
}

func (q *turnQueue) push(f flow) (turn chan struct{}) {
	if q.waiters == nil {
		q.waiters = map[flow][]chan struct{}{}
	}
	if len(q.waiters[f]) == 0 {
		q.flows = append(q.flows, f)
	}
	turn = make(chan struct{})
	q.waiters[f] = append(q.waiters[f], turn)
	q.length++
	return turn
}

func (q *turnQueue) pop() (turn chan struct{}) {
	f := q.flows[0]
	turn, q.waiters[f] = q.waiters[f][0], q.waiters[f][1:]
	q.length--
	q.served++
	switch {
	case len(q.waiters[f]) == 0:
		delete(q.waiters, f)
		q.flows, q.served = q.flows[1:], 0
	case f.kind != smallRead || q.served == smallReadsInARow:
		q.flows, q.served = append(q.flows[1:], f), 0
	}
	return turn
}

// remove takes out a waiter that has given up.
func (q *turnQueue) remove(f flow, turn chan struct{}) {
	q.waiters[f] = slices.DeleteFunc(q.waiters[f], func(c chan struct{}) bool { return c == turn })
	q.length--
	if len(q.waiters[f]) > 0 {
		return
	}
	delete(q.waiters, f)
	if q.flows[0] == f {
		q.served = 0
	}
	q.flows = slices.DeleteFunc(q.flows, func(other flow) bool { return other == f })
}
