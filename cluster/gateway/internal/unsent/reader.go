package unsent

// A fetch that finds records does not wait, and one that waits may have thousands of others beside it. So a Reader fetches in steps:
//
//  1. If the last response was large, it reserves memory, and fetches that much without waiting.
//  2. If that finds too little, or no memory is free, it waits for a small response, and reserves nothing. A client that has not read
//     its previous response gets none until it has.
//  3. A response has at least one batch, so it may exceed what was reserved. If the rest does not fit, the response is dropped. The
//     reader waits for that much memory, and fetches again.
//
// Example: 1,000 frozen consumers ask for a topic with batches of 1 MiB, and the pool has room for 18. The others wait in step 3 and
// hold nothing. A consumer of small batches passes them in step 2.

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/record"
)

// Reader fetches for one call, one request at a time. A response is charged until its Release.
type Reader struct {
	account  *Account
	port     broker.Port
	spawn    func(func())
	caughtUp atomic.Bool // the last response was small
}

// Reader returns the account's reader. spawn starts a goroutine that its owner waits for.
func (a *Account) Reader(port broker.Port, spawn func(func())) *Reader {
	return &Reader{account: a, port: port, spawn: spawn}
}

// fetch is one request in progress.
type fetch struct {
	r    *Reader
	f    broker.Fetch
	done func(broker.Fetched)

	mu       sync.Mutex
	canceled bool
	step     int    // counts the requests to the port, and the waits
	cancel   func() // of the last of them
}

// Fetch is broker.Port.Fetch within the budget: the response may be smaller than requested, and later than the deadline.
func (r *Reader) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	q := &fetch{r: r, f: f, done: done}
	q.begin()
	return q.giveUp
}

func (q *fetch) begin() {
	a := q.r.account
	held := a.Held()
	contended := held > budget.Allowance && a.share.Contended()
	if !q.r.caughtUp.Load() && !contended {
		reserved := a.Reserve(int64(q.f.MaxBytes))
		if reserved >= int64(min(q.f.MaxBytes, Small)) {
			q.fetchNow(reserved, func(got broker.Fetched) { q.checkEnough(got, reserved) })
			return
		}
		a.Give(reserved)
	}
	if held < Small && !contended {
		q.fetchSmall()
		return
	}
	q.wait(true, func(stop <-chan struct{}) {
		<-stop
		if q.isCanceled() || a.isClosed() {
			q.done(Nothing(q.f))
			return
		}
		q.begin()
	})
}

// fetchNow fetches without waiting for records.
func (q *fetch) fetchNow(bytes int64, done func(broker.Fetched)) {
	f := q.f
	f.MinBytes, f.MaxBytes = 0, int(min(bytes, int64(f.MaxBytes)))
	q.do(func() func() { return q.r.port.Fetch(f, done) })
}

// checkEnough continues with step 2 unless the client can use the response of step 1.
func (q *fetch) checkEnough(got broker.Fetched, reserved int64) {
	if q.isCanceled() || q.suffices(got, reserved) {
		q.charge(got, reserved)
		return
	}
	got.Release()
	q.r.account.Give(reserved)
	q.fetchSmall()
}

func (q *fetch) suffices(got broker.Fetched, reserved int64) bool {
	bytes := Bytes(got)
	for i := range got.Partitions {
		p := &got.Partitions[i]
		compacted := bytes == 0 && Readable(p, q.f.ReadCommitted) > q.f.Partitions[i].From
		if p.Err != nil || compacted {
			return true
		}
	}
	return bytes > 0 && bytes >= min(int64(q.f.MinBytes), reserved/2)
}

func (q *fetch) fetchSmall() {
	f, most := q.f, max(Small, q.f.MinBytes)
	if q.r.account.share.Contended() {
		most = budget.Allowance
	}
	f.MaxBytes = min(f.MaxBytes, most)
	f.MinBytes = min(f.MinBytes, f.MaxBytes)
	q.do(func() func() { return q.r.port.Fetch(f, func(got broker.Fetched) { q.charge(got, 0) }) })
}

// charge passes a response on if it fits, and else continues with step 3.
func (q *fetch) charge(got broker.Fetched, reserved int64) {
	a, n := q.r.account, Bytes(got)
	if n <= reserved {
		q.deliver(got, reserved)
		return
	}
	if a.takeNow(n - reserved) {
		q.deliver(got, n)
		return
	}
	got.Release()
	a.Give(reserved)
	q.wait(false, func(stop <-chan struct{}) {
		if !a.Take(stop, n) {
			q.done(Nothing(q.f))
			return
		}
		q.fetchNow(n, func(got broker.Fetched) { q.deliver(got, n) })
	})
}

// deliver corrects the charge to the response's size, and passes it on.
func (q *fetch) deliver(got broker.Fetched, charged int64) {
	a, n, release := q.r.account, Bytes(got), got.Release
	if n > charged {
		a.Force(n - charged)
	} else {
		a.Give(charged - n)
	}
	q.r.caughtUp.Store(n < budget.Allowance/2)
	got.Release = func() {
		release()
		a.Give(n)
	}
	q.done(got)
}

// wait runs a step that blocks. stop is closed when the fetch is canceled, and as Account.wakeWhen says.
func (q *fetch) wait(draining bool, step func(stop <-chan struct{})) {
	q.do(func() func() {
		ctx, cancel := context.WithCancel(context.Background())
		q.r.account.wakeWhen(draining, cancel)
		q.r.spawn(func() { step(ctx.Done()) })
		return cancel
	})
}

// do starts a step. The step may finish, and start the next, before start returns.
func (q *fetch) do(start func() (cancel func())) {
	q.mu.Lock()
	q.step++
	step := q.step
	q.mu.Unlock()
	cancel := start()
	q.mu.Lock()
	last, canceled := q.step == step, q.canceled
	if last {
		q.cancel = cancel
	}
	q.mu.Unlock()
	if canceled && last {
		cancel()
	}
}

// giveUp ends the wait; the response comes at once.
func (q *fetch) giveUp() {
	q.mu.Lock()
	q.canceled = true
	cancel := q.cancel
	q.mu.Unlock()
	if cancel != nil {
		cancel()
	}
}

func (q *fetch) isCanceled() bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	return q.canceled
}

// Nothing is a response to f that says nothing about any partition.
func Nothing(f broker.Fetch) broker.Fetched {
	unknown := broker.FetchedPartition{HighWatermark: -1, LastStable: -1, LogStart: -1}
	return broker.Fetched{Partitions: slices.Repeat([]broker.FetchedPartition{unknown}, len(f.Partitions)), Release: func() {}}
}

// Bytes is the size of a response's batches.
func Bytes(got broker.Fetched) (n int64) {
	for i := range got.Partitions {
		for _, b := range got.Partitions[i].Batches {
			n += int64(len(b))
		}
	}
	return n
}

// Readable is the offset after what may be read of a partition, or -1 while its records are on their way from the object store.
func Readable(p *broker.FetchedPartition, committed bool) record.Offset {
	switch {
	case p.Pending:
		return -1
	case committed:
		return p.LastStable
	}
	return p.HighWatermark
}
