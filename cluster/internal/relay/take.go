package relay

// A take waits at the leader of a partition for the records of a queue. Unlike a fetch it changes the queue: records in its response
// count as delivered, and no other worker gets them until their ack wait has expired. So records that reach no worker are given back, by
// whichever node notices it:
//
//	the leader's handler    the calling node has gone down, or the request has timed out, before the response is sent
//	the calling node        the response arrives after a cancel has failed, and the caller has had that error
//
// A take follows the leader. With a wait of 30 s, if node 2 says after 10 s that it no longer leads, the take waits for the remaining
// 20 s at node 3.
//
// The special cases:
//   - A take is retried even if its outcome is unknown. Records that it has taken then are redelivered after their ack wait.
//   - Retries end when their delays add up to maxLeaderless. The sum starts again after that long without an error, so that a long
//     wait outlasts several changes of leader.
//   - Takes have a limit of their own, MaxTakes, and bypass Relay.ask: idle workers would otherwise use up MaxRequests.

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
)

// maxLeaderless is how long a take retries without a leader, however long it may wait for records: the worker should learn of the
// outage.
const maxLeaderless = 10 * time.Second

// take is the forwarded form of Broker.Take.
type take struct {
	call
	at      broker.At
	request stream.Take
}

// taken is the response to take. Only Taken is encoded; the node that holds the value fills in the other fields.
type taken struct {
	broker.Taken
	at    broker.At
	queue string
}

func (q take) name() call { return q.call }

func (q take) serve(p broker.Inner, respond func(any)) func() {
	return p.Take(q.at, q.request, func(a broker.Taken, err error) {
		if err != nil {
			respond(err)
			return
		}
		respond(taken{a, q.at, q.request.Name})
	})
}

// giveBack returns undelivered records to the queue. If that fails, they are redelivered when their ack wait expires.
func (t taken) giveBack(p broker.Streams) {
	if len(t.Deliveries) > 0 {
		t.at.Deadline = time.Time{}
		p.Settle(t.at, broker.Unsent(t.queue, t.Deliveries), func(stream.Done, error) {})
	}
}

// Take implements broker.Streams. When the leader moves, the rest of the wait is spent at the next one.
func (r *Relay) Take(at broker.At, t stream.Take, done func(broker.Taken, error)) (cancel func()) {
	if at.Deadline.IsZero() {
		at.Deadline = r.by(at.Deadline).Add(t.Wait)
	}
	k := &takeCall{r: r, at: at, request: t, until: r.o.Now().Add(t.Wait), done: done}
	k.attempt()
	return k.abandon
}

// takeCall is one Take in progress. One goroutine works on it at a time, and any goroutine may abandon it.
type takeCall struct {
	r       *Relay
	at      broker.At
	request stream.Take
	until   time.Time // end of the wait
	done    func(broker.Taken, error)

	retries int
	refused time.Time     // time of the last retriable error
	waited  time.Duration // sum of the delays of those retries

	cancel atomic.Pointer[func()] // of the latest attempt
	gone   atomic.Bool
}

func (k *takeCall) attempt() {
	to := k.r.leadStream(k.at)
	placeholder := new(func() {}) // an abandon that calls it is made up for below
	k.cancel.Store(placeholder)
	var cancel func()
	if to.member == k.r.o.Self {
		cancel = k.r.Inner.Take(k.at, k.request, k.answered)
	} else {
		cancel = k.r.takeAt(to, take{k.r.newCall(), k.at, k.request}, func(a broker.Taken, err error) {
			k.answered(a, k.r.remoteError(to.member, err))
		})
	}
	k.cancel.CompareAndSwap(placeholder, &cancel) // unless the next attempt has already begun
	if k.gone.Load() {
		cancel()
	}
}

func (k *takeCall) abandon() {
	k.gone.Store(true)
	(*k.cancel.Load())()
}

func (k *takeCall) answered(a broker.Taken, err error) {
	if !retriable(err) {
		k.done(a, err)
		return
	}
	now := k.r.o.Now()
	if now.Sub(k.refused) > maxLeaderless { // the partition has had a leader since then
		k.retries = 0
		k.waited = 0
	}
	delay := leaderBackoff.Delay(k.retries)
	k.refused = now
	k.retries++
	k.waited += delay
	if k.gone.Load() || k.waited > maxLeaderless || !k.r.canRetry(delay, k.at.Deadline) {
		k.done(a, err)
		return
	}
	time.AfterFunc(delay, func() {
		k.request.Wait = max(0, k.until.Sub(k.r.o.Now()))
		k.attempt()
	})
}

// takeAt forwards a take to another node. After cancel, done runs soon, whatever that node does; records that arrive later go
// back to the queue.
func (r *Relay) takeAt(to route, q take, done func(broker.Taken, error)) (cancel func()) {
	if n := r.takes.Add(1); n > r.o.MaxTakes {
		r.takes.Add(-1)
		done(broker.Taken{}, fault.New(fault.ThrottlingQuotaExceeded, "%d takes wait at other nodes, the last at node %d", n-1, to.member).
			WithHint("retry later, or connect to the node that leads the partition"))
		return func() {}
	}
	q.at.TopicID = to.idOf(q.at.Topic, q.at.TopicID)
	var over atomic.Bool
	r.handler(to).Ask(q.at.Deadline, q, func(m any, err error) {
		r.takes.Add(-1)
		a, ok := m.(taken)
		if !ok {
			err = orShort(err)
		}
		if over.CompareAndSwap(false, true) {
			done(a.Taken, err)
			return
		}
		taken{a.Taken, q.at, q.request.Name}.giveBack(r)
	})
	return func() {
		if over.Load() {
			return
		}
		r.forward(to, r.o.Now().Add(cancelTimeout), cancelRequest{q.call}, func(_ any, err error) {
			if err != nil && over.CompareAndSwap(false, true) { // else the response is on its way
				done(broker.Taken{}, err)
			}
		})
	}
}
