package dispatch

// A pool has one queue of batches. step gives the first to the worker with the fewest batches that may have it, and
// repeats that until the first finds no worker or no memory. No later batch passes it, or one that must be Alone would
// never find an idle worker.
//
// A worker may have a batch if it has a free credit, does not drain, is within its quota, and stays within an eighth of the
// node's share of memory. All workers of the pool stay within a quarter.
//
// Example: the share is 16 MiB, and three workers with 64 credits each do not respond. Of ten batches of 1 MiB, the workers
// get two, one and one, which is the pool's 4 MiB. Six wait, and go back to their tasks after queueTime.
//
// Special cases:
//   - A worker without batches passes its own limit, and a pool without batches passes all. A batch may be larger than either.
//   - A batch that was returned and comes again keeps its place, by Request.Waited. It would otherwise lose its turn every
//     two seconds.
//   - When the last worker drains or leaves, the queue is returned at once, since other nodes may have workers.

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/fault"
)

// queueTime is how long a batch waits for a credit before its task chooses a node again.
const queueTime = 2 * time.Second

// job is a request at the node of the workers.
type job struct {
	Request
	bytes    int64 // of the encoded batch
	queued   time.Time
	assigned time.Time
	started  time.Time      // when it became its worker's oldest batch, or else when it was assigned
	done     func(Response) // does not block
}

// created is when the job's task first asked for a worker, by this node's clock.
func (j *job) created() time.Time { return j.queued.Add(-j.Waited) }

// credits is the flow control of one worker.
type credits struct {
	limit    int
	inFlight []*job // oldest first
	draining bool
	send     func(*job) // does not block

	account        *budget.Account // holds bytes
	bytes          int64           // of inFlight
	throttledUntil time.Time       // by its user's quota
}

func (w *credits) accepts(j *job) bool {
	if w.draining || len(w.inFlight) >= w.limit {
		return false
	}
	if len(w.inFlight) == 0 {
		return true
	}
	return !j.Alone && !w.inFlight[0].Alone // a batch that is alone can only be the first
}

func (w *credits) find(batch uint64) *job {
	if i := slices.IndexFunc(w.inFlight, func(j *job) bool { return j.Batch.Id == batch }); i >= 0 {
		return w.inFlight[i]
	}
	return nil
}

// finish frees the credit of j. A worker may handle its batches one by one, so the time of the next begins only now.
func (w *credits) finish(now time.Time, j *job) {
	i := slices.Index(w.inFlight, j)
	w.inFlight = slices.Delete(w.inFlight, i, i+1)
	w.bytes -= j.bytes
	w.account.Give(j.bytes)
	if i == 0 && len(w.inFlight) > 0 {
		w.inFlight[0].started = now
	}
}

// excuse starts the timeout anew at a time until which the node has not read the worker's stream.
func (w *credits) excuse(until time.Time) {
	if len(w.inFlight) > 0 && until.After(w.inFlight[0].started) {
		w.inFlight[0].started = until
	}
}

// checkTimeouts returns why a worker that was last heard at heard must be disconnected, or nil. One that has batches may be
// silent, because its handler may keep it from sending heartbeats.
func (w *credits) checkTimeouts(now, heard time.Time) error {
	if len(w.inFlight) > 0 {
		if j := w.inFlight[0]; now.Sub(j.started) > j.Timeout {
			return fault.New(fault.RequestTimedOut, "a batch of actor type %s has had no result for %s", j.Batch.Type, j.Timeout).
				WithHint("look for a handler that hangs, or raise the timeout of the type")
		}
	} else if now.Sub(heard) > SessionTimeout {
		return fault.New(fault.RequestTimedOut, "the worker has sent nothing for %s", SessionTimeout).
			WithHint("send a heartbeat every %s", HeartbeatInterval)
	}
	return nil
}

// pool assigns the batches of one generation to its workers on this node.
type pool struct {
	workers []*credits // the one that has had no batch for longest comes first
	queue   []*job     // by creation, so a batch that asks again keeps its place
	memory  int64      // the size of the node's share for workers; 0: no limit
}

type assignment struct {
	job *job
	to  *credits
}

// capacity is the number of batches that the workers take at a time.
func (p *pool) capacity() (n int) {
	for _, w := range p.workers {
		if !w.draining {
			n += w.limit
		}
	}
	return n
}

func (p *pool) enqueue(j *job) {
	i := len(p.queue)
	for i > 0 && p.queue[i-1].created().After(j.created()) {
		i--
	}
	p.queue = slices.Insert(p.queue, i, j)
}

func (p *pool) remove(w *credits) {
	p.workers = slices.DeleteFunc(p.workers, func(other *credits) bool { return other == w })
}

// step assigns queued batches in order, and gives up those that should look for a worker elsewhere.
func (p *pool) step(now time.Time) (assigned []assignment, returned []*job) {
	for len(p.queue) > 0 {
		j := p.queue[0]
		w := p.leastBusy(now, j)
		if w == nil || !p.charge(w, j) {
			break
		}
		p.queue = slices.Delete(p.queue, 0, 1)
		j.assigned = now
		j.started = now
		w.inFlight = append(w.inFlight, j)
		p.remove(w) // to the end, so that workers with equal loads take turns
		p.workers = append(p.workers, w)
		assigned = append(assigned, assignment{j, w})
	}
	empty := p.capacity() == 0
	p.queue = slices.DeleteFunc(p.queue, func(j *job) bool {
		expired := empty || now.Sub(j.queued) >= queueTime
		if expired {
			returned = append(returned, j)
		}
		return expired
	})
	return assigned, returned
}

// charge takes the memory for a batch, and reports whether there was any. An application gets a quarter of the share, so that stalled
// workers leave room for other applications. Its first batch always fits, so that any number of them cannot stop it.
func (p *pool) charge(w *credits, j *job) bool {
	var held int64
	for _, other := range p.workers {
		held += other.bytes
	}
	switch {
	case held == 0 || p.memory == 0:
		w.account.Force(j.bytes)
	case held+j.bytes > p.memory/4 || !w.account.TryTake(j.bytes):
		return false
	}
	w.bytes += j.bytes
	return true
}

// mayHave reports whether a worker is within its quota, and within half of its application's memory.
func (p *pool) mayHave(now time.Time, w *credits, j *job) bool {
	fits := w.bytes == 0 || p.memory == 0 || w.bytes+j.bytes <= p.memory/8
	return fits && !now.Before(w.throttledUntil)
}

func (p *pool) leastBusy(now time.Time, j *job) (best *credits) {
	for _, w := range p.workers {
		lessBusy := best == nil || len(w.inFlight) < len(best.inFlight)
		if lessBusy && w.accepts(j) && p.mayHave(now, w, j) {
			best = w
		}
	}
	return best
}
