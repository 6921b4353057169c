package client

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
)

const (
	maxSettling          = 128 // outcomes per Work call that may wait for the disk after their handlers have returned
	minKeepAliveInterval = 5 * time.Millisecond
)

// WorkOption configures Queue.Work.
type WorkOption interface{ applyWork(*worker) }

type workOptionFunc func(*worker)

func (f workOptionFunc) applyWork(w *worker) { f(w) }

// WithConcurrency handles up to n records at a time. The default is 1.
func WithConcurrency(n int) WorkOption { return workOptionFunc(func(w *worker) { w.concurrency = n }) }

// WithRetryDelays sets how long a record waits after its handler has failed, indexed by the number of the delivery. The last
// delay repeats, and an empty list means no wait. The default starts at one second and doubles up to a minute.
func WithRetryDelays(delays ...time.Duration) WorkOption {
	return workOptionFunc(func(w *worker) { w.delays = slices.Clone(delays) })
}

// worker is one call of Work.
type worker struct {
	q           *Queue
	handle      func(context.Context, *Taken) error
	concurrency int
	delays      []time.Duration

	busy     chan struct{} // a semaphore: one slot for each handler that is running or reserved for a Take
	settling chan struct{}
	wg       sync.WaitGroup

	unsettled atomic.Int64 // records on their own goroutines
	limit     int          // the delivery limit of a share group; 0: none, or unknown
	limitAt   time.Time    // when that was last requested
}

// Work takes records and calls handle for each on its own goroutine. It takes no more records than it has free handlers, and
// extends a record's ack wait while its handler runs. If handle returns nil, the record is acknowledged; if it returns an error,
// the record is redelivered later. A record that the handler has settled itself, for example with Reject, is left alone. The last
// delivery of a share group's record is handled while no other handler runs.
//
// Work blocks until ctx ends, and then returns nil. The handlers' context ends too: records whose handlers then return an error
// are released, and Work returns when all records are settled. If the queue is deleted or the client is closed, Work ends the
// same way and returns the error. An outcome that cannot be stored is logged, and its record is redelivered.
func (q *Queue) Work(ctx context.Context, handle func(context.Context, *Taken) error, opts ...WorkOption) error {
	const s = time.Second
	w := &worker{q: q, handle: handle, concurrency: 1, delays: []time.Duration{s, 2 * s, 4 * s, 8 * s, 16 * s, 32 * s, time.Minute}}
	for _, o := range opts {
		o.applyWork(w)
	}
	if handle == nil || w.concurrency < 1 || slices.ContainsFunc(w.delays, func(d time.Duration) bool { return d < 0 }) {
		return fault.New(fault.InvalidRequest, "queue %q cannot be worked on with a concurrency of %d and the delays %v",
			q.name.Name, w.concurrency, w.delays).WithHint("give a handler, a concurrency of at least 1, and no negative delay")
	}
	w.busy, w.settling = make(chan struct{}, w.concurrency), make(chan struct{}, maxSettling)
	working, stop := context.WithCancel(ctx)
	defer context.AfterFunc(q.c.stopped, stop)()
	err := w.run(working)
	stop()
	w.wg.Wait()
	switch {
	case ctx.Err() != nil:
		return nil
	case q.c.shut.Load():
		return errClosed
	}
	return err
}

func (w *worker) run(ctx context.Context) error {
	for {
		select {
		case w.busy <- struct{}{}:
		case <-ctx.Done():
			return ctx.Err()
		}
		taken, err := w.q.Take(ctx, 1+cap(w.busy)-len(w.busy)) // no other goroutine fills busy
		if err != nil {
			return err
		}
		if len(taken) == 1 && w.isLastDelivery(ctx, taken[0]) {
			w.doAlone(ctx, taken[0])
			continue
		}
		for i, t := range taken {
			if i > 0 {
				w.busy <- struct{}{}
			}
			w.unsettled.Add(1)
			w.wg.Go(func() {
				defer w.unsettled.Add(-1)
				w.do(ctx, t)
			})
		}
	}
}

// do handles a record and settles it. The handler's slot is free for the next record while the outcome is written to disk.
func (w *worker) do(ctx context.Context, t *Taken) {
	lasting := context.WithoutCancel(ctx)
	alive, over := context.WithCancel(lasting)
	defer over()
	w.wg.Go(func() { keepAlive(alive, t) })
	failure := ctx.Err()
	if failure == nil {
		failure = w.handle(ctx, t)
	}
	ending := ctx.Err() != nil
	w.settling <- struct{}{}
	defer func() { <-w.settling }()
	<-w.busy
	over()
	if t.settled.Load() || t.told.Load() && failure == nil { // never send an Ack in place of an outcome that was not stored
		return
	}
	lasting, cancel := context.WithTimeout(lasting, w.q.c.o.requestTimeout)
	defer cancel()
	log := w.q.c.o.logger
	var err error
	switch {
	case failure == nil:
		err = t.Ack(lasting)
	case ending:
		err = t.Release(lasting)
	default:
		log.Warn("record of a queue not handled", "topic", t.Topic, "partition", t.Partition, "offset", t.Offset, "err", failure)
		err = t.Later(lasting, w.delay(t.Deliveries))
	}
	if err != nil {
		log.Warn("record of a queue not settled", "topic", t.Topic, "partition", t.Partition, "offset", t.Offset, "err", err)
	}
}

func (w *worker) delay(deliveries int) time.Duration {
	if len(w.delays) == 0 {
		return 0
	}
	return w.delays[min(max(deliveries, 1), len(w.delays))-1]
}

// keepAlive extends the record's ack wait, three times per ack wait, until ctx ends.
func keepAlive(ctx context.Context, t *Taken) {
	for backoff.Sleep(ctx, max(t.AckWait/3, minKeepAliveInterval)) == nil && !t.settled.Load() {
		_ = t.Working(ctx) // at worst the record is redelivered
	}
}
