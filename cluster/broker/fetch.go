package broker

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"github.com/millstream-io/millstream/actors/replica"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Fetch implements Port. It reads from memory on the caller's goroutine, from the disk on the pool, and waits
// at the partitions' bells or actors. The answer is given once, by whoever gets there first.
func (b *Broker) Fetch(f Fetch, done func(Fetched)) (cancel func()) {
	r := &read{b: b, f: f, done: done}
	r.self = r
	r.attempt()
	return r.abandon
}

// read is one Fetch under way. Exactly one goroutine works on it at a time: the caller's, then a job's or the
// one that brings the first wake-up of a round.
type read struct {
	b     *Broker
	f     Fetch
	done  func(Fetched)
	gone  atomic.Bool // no further wait: the client has gone, or waiting is of no use
	round atomic.Pointer[round]
	vigil atomic.Pointer[vigil]
	self  sleeper // what its vigils point to

	// Of the goroutine that works on it: the partition at which the wait broke off, and why; what this
	// attempt has borrowed of the store, which the caller gives back with the answer; and how many bytes it
	// has found.
	lostAt int
	lost   error
	loan   state.Loan
	got    int
	limit  int // of got: MaxBytes, or less where memory is short

	confirmed map[int]error // by the number of a partition: nil where its followers have confirmed its leader, else the refusal

	replicas []Replica // of this attempt
	remote   remoteWaits
}

// round is one wait: a watch at each partition, the first of which to fire ends it.
type round struct {
	fired   atomic.Bool
	set     atomic.Bool // all watches have been sent, or will not be
	watches []watch
}

type watch struct {
	at   Replica
	id   uint64
	from record.Offset // the end of what could be read when it was set
}

// attempt reads what is there; with too little it waits, unless time is up.
func (r *read) attempt() {
	out := make([]FetchedPartition, len(r.f.Partitions))
	views := make([]*segment.View, len(out))
	replicas := make([]Replica, len(out))
	r.replicas = replicas
	r.remote.reset()
	refused := false
	var doubted []int
	for i, p := range r.f.Partitions {
		v, at, err := r.b.view(p.Topic, p.TopicID, p.Partition, p.Epoch)
		replicas[i] = at
		if err == nil {
			views[i] = r.visible(v)
			err = inRange(views[i], p, r.f.Near || r.f.Rack != "" && r.b.follows(v, p))
			if beyondLeader(v, p.From) {
				refusal, asked := r.confirmed[i]
				if err = cmp.Or(refusal, err); !asked {
					doubted = append(doubted, i)
				}
			}
		}
		out[i] = answer(v, p, err)
		if err != nil {
			out[i].Err = err
		}
		if r.f.Rack != "" && out[i].Diverging == nil && out[i].Err == nil {
			out[i].Preferred = r.b.inRack(v, p, r.f.Rack, r.f.Listener)
		} else if r.f.Rack != "" && v != nil && fault.CodeOf(out[i].Err) == fault.NotLeader {
			out[i].Preferred = r.b.lastLeader(v, p)
		}
		if out[i].Diverging != nil || out[i].Err != nil || out[i].Preferred != 0 {
			r.stepToFirstCopied(&out[i], p, views[i])
			views[i], refused = nil, true
		}
	}
	if len(doubted) > 0 {
		r.confirmLeaders(doubted, replicas)
		return
	}
	r.got, r.limit = 0, r.reserve(views)
	if cold := r.readCached(out, views, 0); cold < len(out) {
		err := r.b.c.Submit(func() { r.cold(out, views, replicas, refused, cold) })
		if err == nil {
			return
		}
		for err = busy(err); cold < len(out); cold = r.readCached(out, views, cold+1) {
			out[cold].Err = err
		}
	}
	r.finish(out, views, replicas, refused)
}

// visible is what this reader may see: the high watermark of the view that it returns is where reading ends.
func (r *read) visible(v *segment.View) *segment.View {
	if r.f.ReadCommitted {
		return v.Stable()
	}
	return v
}

// readCached fills in partitions from number i on, and returns the first whose batches are not in memory.
// Those behind it wait for it: else a partition that is read from the disk would get what the others leave,
// which may be nothing for ever.
func (r *read) readCached(out []FetchedPartition, views []*segment.View, i int) int {
	for ; i < len(out); i++ {
		v, p := views[i], &r.f.Partitions[i]
		if v == nil || p.From >= v.HighWatermark || r.isFull(p) {
			continue
		}
		if p.From < v.LogStart && r.readRemote(&out[i], i, v) {
			continue
		}
		batches, ok := v.Cached(max(p.From, v.LogStart), r.most(p))
		if !ok {
			return i
		}
		r.give(&out[i], p, v, batches)
	}
	return i
}

// most is how many bytes a partition may give. What reads takes that for one batch at least.
func (r *read) most(p *FetchPartition) int { return max(1, min(r.limit-r.got, p.MaxBytes)) }

// isFull reports whether not even the smallest batch of a partition fits.
func (r *read) isFull(p *FetchPartition) bool { return r.got > 0 && r.most(p) < record.HeaderSize }

// give puts batches into the answer, and reports whether they fit. Only the first batch of an answer may be
// larger than the answer and its partition may be, so that every reader comes on: the others wait until they
// are first.
func (r *read) give(to *FetchedPartition, p *FetchPartition, v *segment.View, batches [][]byte) bool {
	var aborted []record.Aborted
	if r.f.ReadCommitted && r.f.ListAborted {
		batches, aborted = v.WithAborted(batches)
	} else if r.f.ReadCommitted {
		batches = v.WithoutAborted(batches)
	}
	n := size(batches)
	if r.got > 0 && n > r.most(p) {
		return false
	}
	to.Batches, to.Aborted = batches, aborted
	r.got += n
	return true
}

// cold goes on with an attempt that needs the disk from partition number i on. A panic is the pool's to
// report, but the client has its answer first.
func (r *read) cold(out []FetchedPartition, views []*segment.View, replicas []Replica, refused bool, i int) {
	whole := false
	defer func() {
		if !whole {
			refuseRest(out[i:], views[i:], r.f.Partitions[i:], brokenRead())
			r.done(Fetched{Partitions: out, Release: r.loan.Release})
		}
	}()
	r.prefetch(views, i)
	r.readCold(out, views, i)
	whole = true
	r.finish(out, views, replicas, refused)
}

// prefetch lets the store read the partitions from number i on together, in the order of its files.
func (r *read) prefetch(views []*segment.View, i int) {
	store, ok := r.b.c.Store.(state.Prefetcher)
	if !ok {
		return
	}
	var reads []state.PlannedRead
	for ; i < len(views); i++ {
		if v, p := views[i], &r.f.Partitions[i]; v != nil {
			if planned, ok := v.Plan(p.From, r.most(p)); ok {
				reads = append(reads, planned)
			}
		}
	}
	store.Prefetch(reads, r.limit-r.got)
}

// readCold fills in partitions from number i on, which is not in memory. It blocks on the disk. Behind a
// batch that was read and does not fit, only what is in memory is looked at: else a small answer could cost a
// read of every partition.
func (r *read) readCold(out []FetchedPartition, views []*segment.View, i int) {
	for fits := true; i < len(out); i = r.readCached(out, views, i+1) {
		if !fits {
			continue
		}
		p := &r.f.Partitions[i]
		batches, err := r.readOne(views[i], max(p.From, views[i].LogStart), r.most(p))
		newer, stopped := offloaded(views[i], r.replicas[i].View, p.From)
		if newer != nil {
			out[i].Pending = true
			r.remote.ended.Store(true) // no load is needed before the next attempt
			continue
		}
		if err = cmp.Or(stopped, err); err != nil {
			out[i].Err = err
			continue
		}
		fits = r.give(&out[i], p, views[i], batches)
	}
}

// readOne reads one partition from the disk.
func (r *read) readOne(v *segment.View, from record.Offset, most int) ([][]byte, error) {
	if !r.f.Borrow {
		return v.Read(r.b.c.Store, from, most)
	}
	return v.Borrow(r.b.c.Store, from, most, &r.loan)
}

// refuseRest answers partitions that have something to read and were not read.
func refuseRest(out []FetchedPartition, views []*segment.View, parts []FetchPartition, err error) {
	for i, v := range views {
		if v != nil && out[i].Batches == nil && parts[i].From < v.HighWatermark {
			out[i].Err = err
		}
	}
}

func busy(err error) error {
	return fault.New(fault.ThrottlingQuotaExceeded, "too many reads wait for the disk: %w", err).
		WithHint("retry in a moment")
}

func brokenRead() error {
	return fault.New(fault.StorageError, "a disk read failed").WithHint("the node's log says why; retry")
}

// finish answers, or waits where too little is there, more could be added, and nothing was refused.
func (r *read) finish(out []FetchedPartition, views []*segment.View, replicas []Replica, refused bool) {
	if r.lost != nil && out[r.lostAt].Err == nil && len(out[r.lostAt].Batches) == 0 {
		out[r.lostAt].Err, out[r.lostAt].Pending = r.lost, false
	}
	for i := range out {
		refused = refused || out[i].Err != nil && !out[i].Pending
		if len(out[i].Batches) > 0 {
			out[i].CompactionEnd, out[i].Removals = compactionEnd(replicas[i]), removalsOf(views[i])
		}
	}
	HideOutage(out)
	now, rest := r.b.c.Now(), r.f.Rest
	if refused || r.got >= r.f.MinBytes || !now.Before(r.f.Deadline) || r.gone.Load() || len(out) == 0 || r.outage(out) ||
		r.got > 0 && r.cutShort(out, views) || rest != nil && (rest.closed.Load() || !canListen(out, views, replicas)) {
		r.keep(out)
		if rest != nil {
			r.layToRest(out, views, replicas)
		}
		r.remote.reset()
		r.count(out)
		r.done(Fetched{Partitions: out, Release: r.loan.Release})
		return
	}
	if rest != nil && r.vigil.Load() != nil && !rest.isCalm(nil) {
		r.remote.reset()
		r.done(Fetched{Partitions: out, Release: r.loan.Release, Stirred: true})
		return
	}
	r.giveBack()
	// A watch at a single partition counts the bytes that are missing.
	if (rest != nil || len(views) > 1 || out[0].Pending) && canListen(out, views, replicas) {
		r.listen(out, views, replicas, r.f.Deadline.Sub(now))
	} else {
		r.wait(views, replicas, r.got)
	}
	if r.remote.ended.Load() { // before the wait began
		r.interrupt()
	}
}

// compactionEnd loads the view again, because a pass may have begun during the read.
func compactionEnd(at Replica) record.Offset {
	if v := at.View.Load(); v != nil {
		return v.CompactionEnd
	}
	return math.MaxInt64
}

// cutShort reports whether there is more to read than the limits allow. Then MinBytes is out of reach.
func (r *read) cutShort(out []FetchedPartition, views []*segment.View) bool {
	for i, v := range views {
		next := r.f.Partitions[i].From
		if n := len(out[i].Batches); n > 0 {
			next = endOf(out[i].Batches[n-1])
		}
		if next < v.HighWatermark {
			return true
		}
	}
	return false
}

// endOf is the offset behind the last of some batches, which come from a log and so are whole.
func endOf(batches []byte) (end record.Offset) {
	for len(batches) > 0 {
		b, rest, err := record.Next(batches)
		if err != nil {
			return end
		}
		end, batches = b.LastOffset()+1, rest
	}
	return end
}

// wait sets one watch at each partition, behind what was readable when this round read. With a single
// partition it asks for all the bytes that are missing; with several any new byte wakes it, because only the
// sum counts.
func (r *read) wait(views []*segment.View, replicas []Replica, got int) {
	need := 1
	if len(views) == 1 {
		need = r.f.MinBytes - got
	}
	w := &round{watches: make([]watch, len(replicas))}
	for i, at := range replicas {
		w.watches[i] = watch{at: at, id: r.b.watches.Add(1), from: views[i].HighWatermark}
	}
	r.round.Store(w)
	for i, p := range r.f.Partitions {
		if w.fired.Load() {
			break
		}
		m := replica.Watch{
			ID: w.watches[i].id, From: max(p.From, w.watches[i].from), MinBytes: need, Deadline: r.f.Deadline,
			Near: r.f.Near || r.f.Rack != "", Committed: r.f.ReadCommitted,
		}
		w.watches[i].at.Ref.Ask(r.f.Deadline, m, func(answer any, err error) {
			_, err = replyOf(answer, err)
			r.wake(w, i, err)
		})
	}
	w.set.Store(true)
	if w.fired.Load() {
		w.takeBack(-1) // it fired while some were still being sent
	}
	if r.gone.Load() {
		r.wake(w, -1, nil)
	}
}

// wake ends a round: the first caller takes the other watches back and reads again. by is the watch that
// fired, or -1.
//
// A watch that fires although its partition has nothing new (it takes no more of them, or does not lead any
// longer) would do so again at once, so it ends the whole wait.
func (r *read) wake(w *round, by int, err error) {
	if !w.fired.CompareAndSwap(false, true) {
		return
	}
	if w.set.Load() {
		w.takeBack(by)
	}
	if by >= 0 {
		v := w.watches[by].at.View.Load()
		if err != nil || v == nil || r.visible(v).HighWatermark <= w.watches[by].from {
			r.gone.Store(true)
		}
		if err != nil && fault.CodeOf(err) != fault.RequestTimedOut {
			r.lostAt, r.lost = by, err
		}
	}
	r.attempt()
}

// takeBack cancels the watches of a round, except the one that fired.
func (w *round) takeBack(by int) {
	for i, other := range w.watches {
		if i != by {
			other.at.Ref.Tell(replica.Unwatch{ID: other.id})
		}
	}
}

// abandon ends the wait early.
func (r *read) abandon() {
	r.gone.Store(true)
	r.interrupt()
}

// interrupt makes a fetch that waits read again.
func (r *read) interrupt() {
	if w := r.vigil.Load(); w != nil {
		w.end()
	}
	if w := r.round.Load(); w != nil {
		r.wake(w, -1, nil)
	}
}

// answer fills in the watermarks, and where the reader's log has left this one's.
func answer(v *segment.View, p FetchPartition, err error) FetchedPartition {
	if v == nil {
		return FetchedPartition{Err: err, HighWatermark: -1, LastStable: -1, LogStart: -1}
	}
	a := FetchedPartition{HighWatermark: v.HighWatermark, LastStable: v.LastStable, LogStart: v.Earliest()}
	if err == nil && p.LastEpoch != record.NoEpoch {
		switch e, end := v.EndOffsetFor(p.LastEpoch); {
		case e == record.NoEpoch:
			a.Err = fault.New(fault.UnknownLeaderEpoch, "epoch %d of the last record read is not known here yet",
				p.LastEpoch).WithHint("retry in a moment")
		case e < p.LastEpoch || end < p.From:
			a.Diverging = &EpochEnd{Epoch: e, End: end}
		}
	}
	return a
}

// inRange refuses an offset that the log does not have. Behind the watermark but within the log a reader
// waits: an out-of-range answer would make it start over.
func inRange(v *segment.View, p FetchPartition, near bool) error {
	near = near && v.LeaderReplica != 0 && slices.Contains(v.Voters, v.Replica) // else nothing may come for long
	if !v.Leader && v.LeaderReplica != v.Replica && p.From >= v.HighWatermark && (!near || p.From > v.LogEnd) {
		// It may lag behind, and nobody knows for how long: who waits, waits at the leader.
		return fault.New(fault.NotLeader, "this node does not lead partition %d, and has nothing from offset %d on", p.Partition,
			p.From).WithHint("refresh the metadata and ask the leader")
	}
	if p.From < v.Earliest() || p.From > v.LogEnd {
		return fault.New(fault.OffsetOutOfRange, "offset %d is outside the log [%d, %d] of partition %d",
			p.From, v.Earliest(), v.LogEnd, p.Partition).
			WithHint("start from earliest or latest, or from an offset in that range")
	}
	return nil
}

func size(batches [][]byte) (n int) {
	for _, b := range batches {
		n += len(b)
	}
	return n
}
