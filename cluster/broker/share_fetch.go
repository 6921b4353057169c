package broker

import (
	"cmp"
	"sync"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"

	streamactor "github.com/millstream-io/millstream/actors/stream"
)

const (
	// sharePatience is how long a ShareFetch lets slow partitions delay the records of others.
	sharePatience = 20 * time.Millisecond
	// shareGrace is how long after the end of the wait a partition may take to respond, as when it loads its queues.
	shareGrace = time.Second
)

// ShareFetch implements Shares. It tries the first partition alone, which under load fills the response. Then it waits at all, and
// serves them one at a time as they become ready:
//
//	stream.Reserve → Fetch → stream.Acquire
func (b *Broker) ShareFetch(f ShareFetch, done func(ShareFetched)) (cancel func()) {
	g, err := b.shareGroup(f.Group)
	if err != nil {
		done(ShareFetched{Err: err})
		return func() {}
	}
	b.shareFetchMs.Store(b.c.Now().UnixMilli())
	n := len(f.Partitions)
	k := &shareFetch{
		b: b, f: f, group: g, done: done, until: b.c.Now().Add(f.Wait), out: make([]SharePartition, n), sources: make([]shareSource, n),
	}
	k.post(func() {
		if n > 1 && !k.full() {
			k.reserve(0)
			k.after(sharePatience, k.widen)
		}
	})
	return func() { k.post(func() { k.cancelled = true }) }
}

// HasShareConsumers reports whether a member of a share group has fetched here within the last minute, and so may still acknowledge here.
func (b *Broker) HasShareConsumers() bool {
	return b.c.Now().Sub(time.UnixMilli(b.shareFetchMs.Load())) < time.Minute
}

// shareFetch is one ShareFetch in progress. Only functions passed to post change it, and mu guards only events.
type shareFetch struct {
	b     *Broker
	f     ShareFetch
	group stream.ShareGroup
	done  func(ShareFetched)
	until time.Time // end of the wait

	mu     sync.Mutex
	events []func() // the first is running

	sources []shareSource
	out     []SharePartition
	pending int   // partitions with a Reserve in flight, or that wait for the object store
	ready   []int // partitions with a reservation, in their turn
	timer   *time.Timer

	records, bytes int
	lock           time.Duration
	releases       []func()

	wide      bool // all partitions have been tried
	waiting   bool // pending partitions may take until the end of the wait
	reading   bool // a partition is between its read and its acquisition
	failed    bool // a partition has an error
	yielding  bool // it ends without records when its timer fires
	cancelled bool
	over      bool
}

// shareSource is one partition of a shareFetch.
type shareSource struct {
	at       streamAt
	reserved stream.Reserved
	ticket   uint64 // of the Reserve in flight; 0: none
	retried  bool   // after a missing queue or a stopped actor
	remote   bool   // its last read was pending
	endWait  func() // ends its wait for the object store; nil: none
}

// post runs an event after those posted before, on this goroutine unless another is running one.
func (k *shareFetch) post(event func()) {
	k.mu.Lock()
	k.events = append(k.events, event)
	for mine := len(k.events) == 1; mine && len(k.events) > 0; k.events = k.events[1:] {
		event, k.events[0] = k.events[0], nil
		k.mu.Unlock()
		event()
		k.advance()
		k.mu.Lock()
	}
	k.mu.Unlock()
}

// after replaces the timer.
func (k *shareFetch) after(d time.Duration, event func()) {
	if k.timer != nil {
		k.timer.Stop()
	}
	k.timer = time.AfterFunc(d, func() { k.post(event) })
}

func (k *shareFetch) full() bool {
	return k.cancelled || k.records >= k.f.MaxRecords || k.bytes > 0 && k.bytes >= k.f.MaxBytes
}

func (k *shareFetch) hasResult() bool { return k.records > 0 || k.failed }

// advance takes the next step, after each event.
func (k *shareFetch) advance() {
	switch {
	case k.over:
		k.endReservations()
	case k.reading:
	case k.full():
		k.finish()
	case k.yielding:
		k.endReservations()
	case len(k.ready) > 0:
		i := k.ready[0]
		k.ready = k.ready[1:]
		k.read(i)
	case k.pending == 0 && !k.wide:
		k.post(k.widen)
	case k.pending == 0, k.waiting && k.records > 0:
		k.finish()
	case k.waiting && k.failed: // a partition that always fails must not keep the member from the others
		k.hurry()
	}
}

// hurry gives the pending partitions a last moment.
func (k *shareFetch) hurry() {
	k.waiting = false
	k.after(sharePatience, func() { k.f.MaxRecords = 0 })
}

// widen requests a reservation at every partition that is not in use and has no result.
func (k *shareFetch) widen() {
	if k.wide || k.over || k.reading || k.yielding {
		return
	}
	k.wide, k.waiting = true, true
	if k.hasResult() {
		k.hurry()
	}
	for i := range k.sources {
		if k.sources[i].ticket == 0 && k.out[i].Err == nil && k.out[i].Acquired == nil {
			k.reserve(i)
		}
	}
}

func (k *shareFetch) reserve(i int) {
	s, tp := &k.sources[i], k.f.Partitions[i]
	s.ticket = k.b.watches.Add(1)
	k.pending++
	request := stream.Reserve{Group: k.group, Records: k.f.MaxRecords - k.records}
	if k.waiting {
		request.Wait = k.until.Sub(k.b.c.Now())
	}
	k.b.awake(At{TopicID: tp.Topic, Partition: tp.Partition, Deadline: k.until.Add(shareGrace)}, func(at streamAt, err error) {
		k.post(func() {
			if s.at = at; err != nil || k.over {
				k.onReserved(i, request, stream.Reserved{}, err)
				return
			}
			m := streamactor.Request{Body: request, Deadline: at.deadline, Ticket: s.ticket}
			Ask(at.ref, at.deadline, m, func(r stream.Reserved, err error) { k.post(func() { k.onReserved(i, request, r, err) }) })
		})
	})
}

func (k *shareFetch) onReserved(i int, request stream.Reserve, r stream.Reserved, err error) {
	s, code := &k.sources[i], fault.CodeOf(err)
	if code == fault.UnknownQueue && !s.retried && !k.over {
		s.retried = true
		queues := shareQueues{b: k.b, group: k.f.Group, topic: s.at.topic, deadline: s.at.deadline}
		queues.openAssigned(k.f.Member, s.at.partition, func(err error) {
			k.post(func() { k.onReserved(i, stream.Reserve{}, stream.Reserved{}, err) })
		})
		return
	}
	s.ticket, s.reserved = 0, r
	k.pending--
	switch {
	case r.Reservation != 0:
		k.ready = append(k.ready, i)
	case k.over:
	case code == fault.NotLeader && !s.retried: // its actor may have stopped for being idle
		s.retried = true
		k.reserve(i)
	case err != nil:
		k.out[i].Err, k.failed = err, true
	case request.Wait == 0 && k.waiting && k.b.c.Now().Before(k.until):
		k.reserve(i)
	}
}

func (k *shareFetch) read(i int) {
	most, records := max(min(k.sources[i].reserved.Bytes, k.f.MaxBytes-k.bytes), 1), k.f.MaxRecords-k.records
	k.reading = true
	k.b.Fetch(k.readOf(i, k.readLimit(most), time.Time{}), func(f Fetched) { k.post(func() { k.acquire(i, records, f) }) })
}

// acquire locks records of a read. It also ends the reservation after a failed one.
func (k *shareFetch) acquire(i, records int, f Fetched) {
	s := &k.sources[i]
	found, readErr := splitBatches(s.reserved.From, f.Partitions[0].Batches)
	if s.remote = f.Partitions[0].Pending; !s.remote {
		readErr = cmp.Or(f.Partitions[0].Err, readErr)
	}
	if k.bytes > 0 && k.bytes+found.bytes > k.f.MaxBytes {
		found, k.f.MaxBytes = shareBatches{}, k.bytes
	}
	if !k.keep(found.bytes) {
		found, k.f.MaxRecords = shareBatches{}, 0
	}
	request := stream.Acquire{Group: k.group, Reserved: s.reserved, Bytes: found.bytes, First: k.records == 0, Acquisition: queue.Acquisition{
		Holder: k.f.holder(), Read: found.read, Batches: found.ranges, Records: records, WholeBatches: k.f.WholeBatches,
	}}
	k.askToAcquire(i, request, found, f.Release, readErr)
}

func (k *shareFetch) askToAcquire(i int, request stream.Acquire, found shareBatches, release func(), readErr error) {
	by := k.b.by(time.Time{})
	Ask(k.sources[i].at.ref, by, streamactor.Request{Body: request, Deadline: by}, func(a stream.Acquired, err error) {
		k.post(func() {
			if a.Deferral == stream.NeedsIsolation && request.First {
				k.isolate(i, request, found, release)
				return
			}
			k.onAcquired(i, found, release, a, cmp.Or(readErr, err))
		})
	})
}

func (k *shareFetch) onAcquired(i int, found shareBatches, release func(), a stream.Acquired, err error) {
	k.reading = false
	if len(a.Ranges) > 0 {
		k.out[i] = SharePartition{Batches: found.holding(a.Ranges), Acquired: a.Ranges}
		k.records, k.bytes = k.records+recordsAcquired(a.Ranges), k.bytes+size(k.out[i].Batches)
		k.lock, k.releases = min(cmp.Or(k.lock, a.LockDuration), a.LockDuration), append(k.releases, release)
		if a.Last {
			k.f.MaxRecords = 0
		}
		return
	}
	release()
	k.keep(0)
	switch trimmed := fault.CodeOf(err) == fault.OffsetOutOfRange; {
	case err != nil && !trimmed:
		k.out[i].Err, k.failed = err, true
	case a.Deferral == stream.NeedsIsolation: // the response has other records, so a later request gets the last delivery
	case a.Deferral == stream.MemberBusy:
		k.yield()
	case a.Deferral == stream.MemberFenced:
		k.awaitFence(i)
	case k.sources[i].remote:
		k.awaitStore(i)
	case (trimmed || found.read.To > found.read.From) && k.wide && k.b.c.Now().Before(k.until.Add(shareGrace/2)):
		k.reserve(i) // the queue has moved on, past a gap or with another worker
	}
}

// endReservations gives up the reservations that the response has no room or time for.
func (k *shareFetch) endReservations() {
	for _, i := range k.ready {
		k.notify(i, stream.Acquire{Group: k.group, Reserved: k.sources[i].reserved})
	}
	k.ready = nil
}

// notify sends a request whose loss only costs time, since reservations and locks expire.
func (k *shareFetch) notify(i int, request any) {
	by := k.b.by(time.Time{})
	k.sources[i].at.ref.Ask(by, streamactor.Request{Body: request, Deadline: by}, func(any, error) {})
}

func (k *shareFetch) finish() {
	k.over = true
	if k.timer != nil {
		k.timer.Stop()
	}
	k.endReservations()
	for i := range k.sources {
		switch s, got := &k.sources[i], &k.out[i]; {
		case s.endWait != nil:
			s.endWait()
		case s.ticket != 0 && s.at.topic != nil:
			s.at.ref.Tell(streamactor.GiveUp{Ticket: s.ticket})
		case got.Acquired != nil && k.cancelled:
			unsent := stream.Acknowledge{Group: k.group, Holder: k.f.holder()}
			for _, r := range got.Acquired {
				unsent.Ranges = append(unsent.Ranges, queue.Acknowledgement{Range: r.Range, Outcome: queue.Unsent})
			}
			k.notify(i, unsent)
			*got = SharePartition{}
		case got.Acquired != nil:
			k.b.c.Traffic.Taker(k.f.Who, s.at.topic.Name).Add(recordsAcquired(got.Acquired), size(got.Batches))
		}
	}
	out, releases, done := k.out, k.releases, k.done
	k.out, k.releases, k.done = nil, nil, nil // the caller may keep cancel, which must not retain the batches
	done(ShareFetched{Partitions: out, LockDuration: cmp.Or(k.lock, k.group.Settings.LockDuration), Release: func() {
		for _, release := range releases {
			release()
		}
	}})
}
