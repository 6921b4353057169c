package kafka

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	roundTime  = 500 * time.Millisecond // all long polls to a broker end together, this often
	gatherTime = 2 * time.Millisecond   // how long to wait for the fetches that follow the end of a round
	shortPoll  = 5 * time.Millisecond   // the maximum wait on the last free lane
	middlePoll = 50 * time.Millisecond  // the maximum wait on the second to last
)

// poller multiplexes the fetches for one broker onto its lanes.
//
// A poll in flight cannot take another partition, so a new fetch takes a free lane, together with all queued ones. When a poll
// returns records for some partitions, the others continue together. Busy partitions thus get their own lanes, and idle ones
// share one. The last lane never waits long, so no fetch is delayed by another's long poll for more than shortPoll.
type poller struct {
	p      *Port
	broker int32

	mu       sync.Mutex
	queue    []*waiter // a task has one fetch for each of its partitions at most
	busy     [lanes]bool
	starting bool                    // a lane is about to take the queue
	short    int                     // polls in flight that wait for shortPoll
	round    time.Time               // when the current round ends
	idle     map[host.Partition]bool // partitions that were empty for a whole poll, and do not deserve a lane each
	gather   time.Time               // until when idle partitions are batched
}

func (p *Port) poller(broker int32) *poller {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.pollers[broker] == nil {
		p.pollers[broker] = &poller{p: p, broker: broker, idle: map[host.Partition]bool{}}
	}
	return p.pollers[broker]
}

// add is called on a goroutine that Close waits for.
func (o *poller) add(w *waiter) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.queue = append(o.queue, w)
	o.dispatch()
}

// dispatch has a free lane take the queue.
func (o *poller) dispatch() {
	lane := slices.Index(o.busy[:], false)
	if lane < 0 || o.starting || len(o.queue) == 0 {
		return
	}
	var pause time.Duration
	if !slices.ContainsFunc(o.queue, func(w *waiter) bool { return !o.idle[w.Partition] }) {
		if o.short > 0 { // idle partitions join those polls
			return
		}
		pause = time.Until(o.gather)
	}
	o.busy[lane], o.starting = true, true
	o.p.work.Go(func() {
		if pause > 0 {
			_ = backoff.Sleep(o.p.ctx, pause)
		}
		o.poll(lane)
	})
}

func (o *poller) poll(lane int) {
	waiters, wait, short := o.take(time.Now())
	ctx, cancel := context.WithTimeout(o.p.ctx, wait+requestTime)
	resp, err := askOn[*kmsg.FetchResponse](ctx, o.p.clients.all[lane], o.broker, pollRequest(waiters, wait))
	cancel()
	if err == nil {
		err = brokerError(resp.ErrorCode, nil, "fetch from broker %d", o.broker)
	}
	records := false
	if err == nil {
		records = distribute(waiters, resp)
	} else {
		for _, w := range waiters {
			w.got, w.crowded = host.Fetched{Err: err}, false
		}
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	o.busy[lane] = false
	if short {
		o.short--
	}
	o.settle(waiters, records, time.Now())
	o.dispatch()
}

// take returns the waiters that fit into one request, and how long it may wait.
func (o *poller) take(now time.Time) (waiters []*waiter, wait time.Duration, short bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.round.Sub(now) < gatherTime {
		o.round = now.Add(roundTime)
	}
	wait = o.round.Sub(now)
	first, asked := o.queue[0], map[host.Partition]host.Fetch{}
	o.queue = slices.DeleteFunc(o.queue, func(w *waiter) bool {
		if other, twice := asked[w.Partition]; w.Committed != first.Committed || twice && other != w.Fetch {
			return false
		}
		asked[w.Partition], waiters, wait = w.Fetch, append(waiters, w), min(wait, w.deadline.Sub(now))
		return true
	})
	free := 0
	for _, busy := range o.busy {
		if !busy {
			free++
		}
	}
	switch short = free == 0; {
	case short:
		wait = min(wait, shortPoll)
		o.short++
	case free == 1:
		wait = min(wait, middlePoll)
	}
	o.starting = false
	o.dispatch()
	return waiters, max(wait, 0), short
}

// settle completes the waiters that have a result or have timed out, and requeues the others.
func (o *poller) settle(waiters []*waiter, records bool, now time.Time) {
	enough := now
	if !records {
		o.gather = now.Add(gatherTime)
		if left := o.round.Sub(now); left < gatherTime || left > roundTime-5*gatherTime { // a round has just ended
			enough = now.Add(roundTime)
		}
	}
	var crowded []*waiter
	for _, w := range waiters {
		if !w.empty() || w.crowded {
			delete(o.idle, w.Partition)
		} else if !records {
			o.idle[w.Partition] = true
		}
		switch {
		case w.crowded:
			crowded = append(crowded, w)
		case !w.empty(), !w.deadline.After(now), !w.behind() && !w.deadline.After(enough):
			w.answered <- struct{}{}
		default:
			o.queue = append(o.queue, w)
		}
	}
	o.queue = slices.Insert(o.queue, 0, crowded...)
}
