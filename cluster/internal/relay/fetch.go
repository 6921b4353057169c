package relay

// A fetch whose partitions have leaders on other nodes takes up to two steps. First it reads the local followers of those partitions,
// without waiting. Then it asks for all other partitions in one round: one request to each leader, this node included, with an equal part
// of the bytes that are left. The first response with records or an error cancels the other requests. A canceled fetch still responds,
// with what it has, so the round ends when every node has responded.
//
// Node 1 fetches 900 KB from three partitions. It leads p0, follows node 2 in p1, and has no replica of p2, which node 3 leads:
//
//	the follower has 100 KB of p1    nodes 1 and 3 are asked for 400 KB each, and do not wait
//	the follower has nothing         nodes 1, 2 and 3 are asked for 300 KB each, and wait. A record arrives in p2:
//	                                 node 3 responds, nodes 1 and 2 are canceled, and the caller gets the record
//
// The special cases:
//   - The error of a follower is ignored, and the leader is asked: the follower may only lag.
//   - A Near fetch waits at the follower, because the records come to this node anyway.
//   - A partition is pending while its records are read from the object store. It stays with the local follower that has begun the read.
//     Its error does not cancel the round, since the other partitions may still get records.
//   - Each node returns at least one batch, however small its part. So the merged response is cut to MaxBytes again.
//   - If a leader has moved and no records were found, the whole fetch starts again. With records, the caller gets them at once, along
//     with the error.

import (
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// maxFetchBytes bounds one node's response to one forwarded fetch, unless a single batch is larger. A consumer that wants more
// fetches again.
const maxFetchBytes = 4 << 20

// fetchTransferTimeout is how long after its own deadline a forwarded fetch waits for the response. It must allow for a busy node and
// a full queue: a response that comes late was read and sent in vain, and its repetition adds to the load. A leader that has stopped
// is noticed sooner, by its connection or by its successor.
const fetchTransferTimeout = 15 * time.Second

// fetch is the forwarded form of Broker.Fetch.
type fetch struct {
	call
	f broker.Fetch
}

func (q fetch) name() call { return q.call }

func (q fetch) serve(p broker.Inner, respond func(any)) func() {
	return p.Fetch(q.f, func(a broker.Fetched) { respond(a) })
}

// Fetch implements broker.Port. Records that a local replica has are read locally, even from a follower. The rest is fetched from
// the leaders, which also wait for new records, unless the fetch is Near. MinBytes applies to each leader separately.
func (r *Relay) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	g := &fetchCall{r: r, f: f, done: done}
	g.begin()
	if len(g.far) == 0 {
		stop := r.Inner.Fetch(f, func(a broker.Fetched) {
			if !g.retry(a.Partitions, a.Release) {
				done(a)
			}
		})
		return func() {
			g.abandon()
			stop()
		}
	}
	g.attempt()
	return g.abandon
}

// fetchCall is a Fetch that involves other nodes. One goroutine at a time works on it.
type fetchCall struct {
	r          *Relay
	f          broker.Fetch
	done       func(broker.Fetched)
	retries    int
	canceledAt atomic.Pointer[time.Time] // nil until the caller cancels
	round      atomic.Pointer[round]

	routes []route
	near   []int // partitions that are led elsewhere and have a replica here
	far    []int // partitions that are led elsewhere
	out    []broker.FetchedPartition
	frees  []func()
}

// begin finds the node that serves each partition.
func (g *fetchCall) begin() {
	g.near = nil
	g.far = nil
	g.frees = nil
	g.routes = make([]route, len(g.f.Partitions))
	for i, p := range g.f.Partitions {
		at := target{broker.TopicRef{Name: p.Topic, ID: p.TopicID}, p.Partition}
		g.routes[i] = g.r.lead(at)
		if g.routes[i].member == g.r.o.Self {
			continue
		}
		g.far = append(g.far, i)
		if t, err := g.r.Topic(broker.Who{}, at.topic); err == nil && has(t, p.Partition, g.r.o.Self) {
			g.near = append(g.near, i)
		}
	}
}

// attempt first reads, from local followers, the partitions that other nodes lead.
func (g *fetchCall) attempt() {
	g.out = make([]broker.FetchedPartition, len(g.f.Partitions))
	if len(g.near) == 0 {
		g.askLeaders(nil)
		return
	}
	now := g.part(g.near, g.f.MaxBytes)
	if !now.Near {
		now.Deadline = time.Time{}
		now.MinBytes = 0
	}
	g.r.Inner.Fetch(now, func(a broker.Fetched) {
		g.frees = append(g.frees, a.Release)
		found := map[int]bool{}
		for n, i := range g.near {
			// A lagging follower may reject an offset that its leader has. The partition is then fetched from the leader.
			if p := a.Partitions[n]; p.Err == nil && len(p.Batches) > 0 {
				g.out[i] = p
				found[i] = true
			} else if p.Err == nil && p.Pending { // the leader would request the same object again
				g.routes[i] = route{member: g.r.o.Self}
			}
		}
		g.askLeaders(found)
	})
}

// part returns the fetch request for some of the partitions.
func (g *fetchCall) part(which []int, most int) broker.Fetch {
	f := g.f
	f.MaxBytes = most
	f.Memory = nil // the parts run concurrently
	f.Partitions = make([]broker.FetchPartition, len(which))
	for n, i := range which {
		f.Partitions[n] = g.f.Partitions[i]
	}
	return f
}

// round is one request to each of several nodes.
type round struct {
	g       *fetchCall
	shares  []share
	cancels []func()
	frees   []func() // release functions of the responses
	left    atomic.Int64
	hurried atomic.Bool // a node has responded, or the caller has canceled: the other nodes stop waiting
	asked   atomic.Bool // all requests are sent, so cancels is complete
	ended   atomic.Bool // cancels have run
}

// askLeaders fetches the remaining partitions from their leaders. If records were already found, the leaders do not wait.
func (g *fetchCall) askLeaders(found map[int]bool) {
	var rest []int
	for i := range g.f.Partitions {
		if !found[i] {
			rest = append(rest, i)
		}
	}
	w := &round{g: g, shares: shareOut(rest, func(i int) record.MemberID { return g.routes[i].member })}
	w.frees = make([]func(), len(w.shares))
	if len(w.shares) == 0 {
		g.finish()
		return
	}
	most := max(1, (g.f.MaxBytes-sizeOf(g.out))/len(w.shares))
	w.left.Store(int64(len(w.shares)))
	w.cancels = make([]func(), len(w.shares))
	g.round.Store(w)
	for n, s := range w.shares {
		f := g.part(s.indexes, most)
		if len(found) > 0 || g.canceled() {
			f.Deadline = time.Time{}
		}
		w.cancels[n] = g.askOne(w, n, f)
	}
	w.asked.Store(true)
	if w.hurried.Load() || g.canceled() { // a response or a cancel has come while cancels was incomplete
		w.hurry()
	}
}

// askOne sends one node its share of the fetch.
func (g *fetchCall) askOne(w *round, n int, f broker.Fetch) (cancel func()) {
	r, s := g.r, w.shares[n]
	if s.member != r.o.Self {
		f.MaxBytes = min(f.MaxBytes, maxFetchBytes)
		f.Borrow = false
		for k, i := range s.indexes {
			p := &f.Partitions[k]
			p.TopicID = g.routes[i].idOf(p.Topic, p.TopicID)
		}
	}
	q := fetch{r.newCall(), f}
	deadline := r.o.Now()
	if f.Deadline.After(deadline) {
		deadline = f.Deadline
	}
	done := func(a broker.Fetched, err error) { w.answered(n, a, err) }
	if s.member != r.o.Self {
		done = unless(done, g.cancelIsOverdue)
	}
	return askCancelable(r, g.routes[s.indexes[0]], deadline.Add(fetchTransferTimeout), q.call, q, done)
}

// cancelIsOverdue returns an error once the caller has waited cancelTimeout after canceling. The other node confirms a cancel at
// once, but its records may still be queued behind others.
func (g *fetchCall) cancelIsOverdue() error {
	if at := g.canceledAt.Load(); at == nil || g.r.o.Now().Sub(*at) < cancelTimeout {
		return nil
	}
	return fault.New(fault.RequestTimedOut, "the fetch was canceled before another node's response had arrived")
}

// answered stores the response of one node.
func (w *round) answered(n int, a broker.Fetched, err error) {
	g, s := w.g, w.shares[n]
	whole := len(a.Partitions) == len(s.indexes)
	endsWait := false
	for k, i := range s.indexes {
		if whole {
			g.out[i] = a.Partitions[k]
		} else {
			g.out[i] = broker.FetchedPartition{Err: orShort(err), HighWatermark: -1, LastStable: -1, LogStart: -1}
		}
		g.out[i].Err = g.r.remoteError(s.member, g.out[i].Err)
		failed := g.out[i].Err != nil && !g.out[i].Pending
		endsWait = endsWait || failed || len(g.out[i].Batches) > 0
	}
	w.frees[n] = a.Release
	if endsWait {
		w.hurry()
	}
	if w.left.Add(-1) == 0 {
		g.frees = append(g.frees, w.frees...)
		g.finish()
	}
}

// hurry makes all nodes respond with what they have.
func (w *round) hurry() {
	w.hurried.Store(true)
	if w.asked.Load() && w.ended.CompareAndSwap(false, true) {
		for _, cancel := range w.cancels {
			cancel()
		}
	}
}

// abandon ends the wait early.
func (g *fetchCall) abandon() {
	now := g.r.o.Now()
	g.canceledAt.CompareAndSwap(nil, &now)
	if w := g.round.Load(); w != nil {
		w.hurry()
	}
}

func (g *fetchCall) canceled() bool { return g.canceledAt.Load() != nil }

// retry releases a response and schedules another attempt, if no records were found and a leader has moved. A fetch that does not wait
// for records still waits briefly for the next leader.
func (g *fetchCall) retry(parts []broker.FetchedPartition, release func()) bool {
	moved := slices.ContainsFunc(parts, func(p broker.FetchedPartition) bool { return retriable(p.Err) })
	if !moved || sizeOf(parts) > 0 || g.canceled() || g.r.closed.Load() {
		return false
	}
	delay := leaderBackoff.Delay(g.retries)
	if g.retries >= moveRetries && !g.r.canRetry(delay, g.f.Deadline) {
		return false
	}
	if release != nil {
		release()
	}
	g.retries++
	time.AfterFunc(delay, func() {
		g.begin()
		g.attempt()
	})
	return true
}

// finish responds, unless it retries.
func (g *fetchCall) finish() {
	if g.retry(g.out, g.free) {
		return
	}
	g.cut()
	broker.HideOutage(g.out)
	g.done(broker.Fetched{Partitions: g.out, Release: g.free})
}

func (g *fetchCall) free() {
	for _, free := range g.frees {
		if free != nil {
			free()
		}
	}
	g.frees = nil
}

// cut enforces MaxBytes as a single node does: it drops the records of partitions that do not fit, except the first.
func (g *fetchCall) cut() {
	got := 0
	for i := range g.out {
		n := sizeOf(g.out[i : i+1])
		if got > 0 && got+n > g.f.MaxBytes {
			g.out[i].Batches = nil
			g.out[i].Aborted = nil
			continue
		}
		got += n
	}
}

func sizeOf(parts []broker.FetchedPartition) (n int) {
	for i := range parts {
		for _, b := range parts[i].Batches {
			n += len(b)
		}
	}
	return n
}
