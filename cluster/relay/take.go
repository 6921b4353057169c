package relay

import (
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
)

// leaderless is how long a take looks for a leader, however long it may wait for records: its worker should hear of that.
const leaderless = 10 * time.Second

// take is Take of a broker.
type take struct {
	call
	at      broker.At
	request stream.Take
}

// taken answers take. Only the answer travels; the member that holds one knows what it is about.
type taken struct {
	broker.Taken
	at    broker.At
	queue string
}

func (q take) name() call { return q.call }

func (q take) put(p broker.Inner, answer func(any)) func() {
	return p.Take(q.at, q.request, func(a broker.Taken, err error) {
		if err != nil {
			answer(err)
			return
		}
		answer(taken{a, q.at, q.request.Name})
	})
}

// giveBack tells the queue that nobody got the records. Where that fails, they come again when their wait is over.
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
	k := &taking{r: r, at: at, request: t, until: r.o.Now().Add(t.Wait), done: done}
	k.attempt()
	return k.abandon
}

// taking is one Take under way. One goroutine works on it at a time, and any may abandon it.
type taking struct {
	r       *Relay
	at      broker.At
	request stream.Take
	until   time.Time // its wait
	done    func(broker.Taken, error)

	retries int
	refused time.Time     // last
	waited  time.Duration // sum of the delays of those retries

	cancel atomic.Pointer[func()] // of the newest try
	gone   atomic.Bool
}

func (k *taking) attempt() {
	to, mine := k.r.leadStream(k.at), new(func() {})
	k.cancel.Store(mine)
	var cancel func()
	if to.member == k.r.o.Self {
		cancel = k.r.Inner.Take(k.at, k.request, k.answered)
	} else {
		cancel = k.r.takeAt(to, take{k.r.newCall(), k.at, k.request}, func(a broker.Taken, err error) {
			k.answered(a, k.r.heard(to.member, err))
		})
	}
	k.cancel.CompareAndSwap(mine, &cancel) // unless the next try has begun already
	if k.gone.Load() {
		cancel()
	}
}

func (k *taking) abandon() {
	k.gone.Store(true)
	(*k.cancel.Load())()
}

func (k *taking) answered(a broker.Taken, err error) {
	if !movable(err) {
		k.done(a, err)
		return
	}
	now := k.r.o.Now()
	if now.Sub(k.refused) > leaderless { // it has had a leader since
		k.retries, k.waited = 0, 0
	}
	delay := leaderBackoff.Delay(k.retries)
	k.refused, k.retries, k.waited = now, k.retries+1, k.waited+delay
	if k.gone.Load() || k.waited > leaderless || !k.r.canRetry(delay, k.at.Deadline) {
		k.done(a, err)
		return
	}
	time.AfterFunc(delay, func() {
		k.request.Wait = max(0, k.until.Sub(k.r.o.Now()))
		k.attempt()
	})
}

// takeAt has a take wait at another member. After cancel, done hears soon, whatever that member does; records that come behind
// that go back.
func (r *Relay) takeAt(to route, q take, done func(broker.Taken, error)) (cancel func()) {
	if n := r.takes.Add(1); n > r.o.MaxTakes {
		r.takes.Add(-1)
		done(broker.Taken{}, fault.New(fault.ThrottlingQuotaExceeded, "%d takes wait at other members, the last at member %d", n-1, to.member).
			WithHint("retry later, or connect to the member that leads the partition"))
		return func() {}
	}
	var over atomic.Bool
	r.desk(to).Ask(q.at.Deadline, q, func(m any, err error) {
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
		r.desk(to).Ask(r.o.Now().Add(patience), giveUp{q.call}, func(_ any, err error) {
			if err != nil && over.CompareAndSwap(false, true) { // else the answer is on its way
				done(broker.Taken{}, err)
			}
		})
	}
}
