package runner

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
	"github.com/millstream-io/millstream/topology/connect/origin"
)

// A sink that keeps tables must apply captured changes in the order of their source, although they lie in many
// partitions. The merger has a queue for each partition, and repeats these steps:
//
//	1. It appends the fetched records to the queues.
//	2. It computes each queue's frontier: the source offset up to which the partition cannot bring another change.
//	3. It merges the changes up to the lowest frontier by source offset, and writes them.
//
// A queue's last change is a frontier, since a partition is in order. A quiet partition needs other proof, a horizon:
// the source stores an offset only when all changes up to it are in their topics. If that offset is read first and the
// partition is then read to its end, nothing up to the offset is missing. For example:
//
//	partition     queue    frontier   after the horizon 35 and a fetch
//	orders/0      10, 40   40         40
//	items/0       20       20         35
//	customers/0   empty    0          35
//
// At first nothing is due, so pass reads the source's stored offset, 35. After the next fetch, 10 and 20 are written.
// 40 waits for a later horizon.
//
// Special cases:
//
//   - A record that is no captured change has no frontier to wait for. It only keeps its place in its partition.
//   - After a reset of the source's offsets, the stored offset may never reach a change. So after overdueTime the
//     merger stops waiting for the source, until the records that the partitions have at that moment are written.
//   - A constraint may reject a change that needs a later one from another partition. Its queue is then suppressed: it
//     delivers nothing from that change on, and holds no frontier back. All suppressed queues are retried together,
//     after a backoff.
//
// queue_memory.go bounds the queues, and read_ahead.go decodes the next records during a write.

const (
	// queueBytes is the size of a queue at which its partition is not fetched, unless memory is short or a change needs more.
	queueBytes = 512 << 10
	// overdueTime is how long a change waits for its source's stored offset to reach it. After a reset of the offsets, that may
	// never happen.
	overdueTime = 30 * time.Second

	// The backoff of changes that a constraint has rejected.
	firstRetry = 100 * time.Millisecond
	lastRetry  = 10 * time.Second
	// warnTime is the wait before the status reports such a change, and toleranceTime the wait before an explicit
	// errors.tolerance applies to it.
	warnTime      = 3 * time.Second
	toleranceTime = 30 * time.Second
)

// queued is a record that waits for its turn.
type queued struct {
	fetched
	source string       // of a captured change with a known source offset; otherwise ""
	at     connect.Mark // for any other record, that of the preceding change

	recordError recordError
	keep        bool
}

// queue holds a partition's records that are fetched and not yet written.
type queue struct {
	records []queued
	bytes   int
	end     record.Offset // the offset after its last record
	stable  record.Offset // the last stable offset at the latest fetch
	source  string        // of the last change
	at      connect.Mark

	// All changes up to covered are fetched. When goal is fetched, that holds for pending.
	covered, pending horizon
	goal             record.Offset
	heldSince        time.Time     // its first record waits for other partitions
	overdueEnd       record.Offset // until this offset is written, nothing waits for a source offset

	footprint int           // the memory of its records
	extended  bool          // no change is due until more of its partition is read
	allowance int           // the footprint that it may reach for a retry, whatever the limit is
	counted   record.Offset // earlier records are reported as read

	rejected   *rejection
	suppressed bool // until the next retry

	decoded []decoded // ahead of their turn, by offset
}

// rejection is the first record of a queue that the sink has rejected for now.
type rejection struct {
	offset   record.Offset
	sequence origin.Sequence
	err      error // nil if it only waits for another partition of its topic
	since    time.Time
}

// merger writes the changes of all partitions in the order of their source.
type merger struct {
	*sink
	queues    map[*part]*queue
	positions positionReader
	retryAt   time.Time
	backoff   time.Duration
	batch     []*queued

	memory    *budget.Account
	footprint int64 // of all queues
	limit     int   // of the footprint of one queue; see charge
	growing   bool  // a retry waits for a fetch

	fetcher          *fetcher
	decodedMemory    *budget.Account
	decodedFootprint int64 // of all queues
}

func newMerger(k *sink) *merger {
	m := &merger{sink: k, queues: map[*part]*queue{}, positions: positionReader{taskEnv: k.taskEnv, sources: map[string]*takeover{}}}
	for _, p := range k.parts {
		m.queues[p] = &queue{end: p.next}
	}
	m.memory = k.Memory.Account(k.name)
	m.decodedMemory = k.Memory.Account(k.name)
	m.charge()
	return m
}

// plan is called before each fetch.
func (m *merger) plan() fetchPlan {
	m.shrink()
	plan := fetchPlan{wait: tickInterval, horizon: m.positions.known, skip: func(p *part) bool { return m.skips(m.queues[p]) }}
	for p, q := range m.queues {
		if len(q.records) > 0 && !m.isSetAside(q) {
			plan.wait = tickInterval / 10 // its changes are looked at again only when the fetch returns
		}
		if p.done < q.overdueEnd {
			plan.horizon = horizon{everything: true}
		}
	}
	return plan
}

// pass takes the response to a fetch, and writes the changes that are due.
func (m *merger) pass(results []fetchResult) error {
	held := false
	for _, h := range results {
		if err := m.enqueue(h); err != nil {
			return err
		}
	}
	for m.attemptCtx.Err() == nil {
		m.release(time.Now())
		held = m.choose(time.Now()) || held
		m.growing = m.growForRetry()
		if m.growing || len(m.batch) == 0 {
			clear(m.batch)
			break
		}
		if err := m.writeBatch(); err != nil {
			return err
		}
		clear(m.batch) // it would keep the former arrays of queues alive
	}
	m.charge()
	if !held {
		return nil
	}
	if err := m.resolveDeadlock(); err != nil {
		return err
	}
	// The source offsets are read first, so every topic with an earlier change is known by then.
	if err := m.positions.read(m.calls); err != nil {
		return err
	}
	return m.reassigned()
}

// enqueue takes as much of one partition's response as its queue has room for.
func (m *merger) enqueue(h fetchResult) error {
	q := m.queues[h.part]
	before := q.footprint
	err := h.walk(func(f *fetched) error {
		if m.full(q) {
			// no fetch is in flight; the next one begins here
			h.to = f.Offset
			h.part.next = f.Offset
			return errQueueFull
		}
		one := queued{fetched: *f}
		one.detach()
		if s, ok := origin.Captured(f.Headers); ok && s.At != (connect.Mark{}) {
			if string(s.Source) != q.source {
				q.source = string(s.Source)
				m.positions.watch(q.source)
			}
			one.source = q.source
			q.at = s.At
		}
		one.at = q.at
		q.records = append(q.records, one)
		q.bytes += f.size()
		q.footprint += one.footprint()
		return nil
	})
	if errors.Is(err, errQueueFull) {
		err = nil
	}
	if q.footprint > before {
		m.footprint += int64(q.footprint - before)
		m.charge()
	}
	// Records that shrink has dropped are fetched twice, and counted once.
	m.Progress.used(h.part.topic.Name, moved{read: int64(max(0, h.to-max(h.from, q.counted)))})
	q.end = h.to
	q.stable = h.stable
	q.counted = max(q.counted, h.to)
	q.cover(&h)
	if len(q.records) == 0 { // whatever the fetch has passed, such as transaction markers, needs no write
		h.part.done = max(h.part.done, q.end)
	}
	return err
}

// cover applies a fetch's horizon once the partition is read to the stable offset of that fetch. A partition that lags may never reach
// the newest stable offset, so the queue keeps an older horizon pending, with the stable offset of its time as the goal.
func (q *queue) cover(h *fetchResult) {
	if q.pending.none() {
		q.pending = h.horizon
		q.goal = h.stable
	}
	if h.to >= h.stable {
		q.covered = h.horizon
		q.pending = horizon{}
	} else if h.to >= q.goal {
		q.covered = q.pending
		q.pending = horizon{}
	}
}

// release retries all rejected changes at once, since one may depend on another.
func (m *merger) release(now time.Time) {
	if m.growing && !m.retryAt.IsZero() { // otherwise the first queues would be retried again before the last had their turn
		m.retryAt = now.Add(m.backoff)
	}
	if m.retryAt.IsZero() || now.Before(m.retryAt) {
		return
	}
	m.retryAt = time.Time{}
	for _, q := range m.queues {
		q.suppressed = false
	}
}

// frontier returns the source offset up to which all changes of a source are in the queues.
func (m *merger) frontier(source string) connect.Mark {
	least := lastMark
	for _, q := range m.queues {
		if at := q.frontier(source); !m.isSetAside(q) && at.Compare(least) < 0 {
			least = at
		}
	}
	return least
}

// frontier returns the source offset up to which the partition's changes of a source have been read.
func (q *queue) frontier(source string) connect.Mark {
	at := q.covered.of(source)
	if q.source == source && q.at.Compare(at) > 0 {
		return q.at
	}
	return at
}

// choose fills the batch, and reports whether a change waits for a frontier.
func (m *merger) choose(now time.Time) (held bool) {
	frontiers := map[string]connect.Mark{"": lastMark}
	var ready [][]queued
	for _, p := range m.parts {
		q := m.queues[p]
		n := 0
		for ; n < len(q.records) && n < writeRecords; n++ {
			r := &q.records[n]
			if awaitsRetry := q.suppressed && r.Offset >= q.rejected.offset; awaitsRetry {
				break
			}
			if m.awaitsGrowth(r) {
				p.done = max(p.done, q.records[0].Offset) // the awaited end may follow a transaction marker or compacted records
				break
			}
			frontier, known := frontiers[r.source]
			if !known {
				frontier = m.frontier(r.source)
				frontiers[r.source] = frontier
			}
			if r.at.Compare(frontier) > 0 {
				held = true
				m.noteHeld(q, n == 0, now)
				break
			}
		}
		if n > 0 {
			q.heldSince = time.Time{}
			ready = append(ready, q.records[:n])
		}
	}
	m.batch = merge(m.batch[:0], ready)
	return held
}

// noteHeld times the wait of a queue's first change, and ends the wait of all queues when it is overdue. A later change
// of the queue is not timed, since the queue still makes progress.
func (m *merger) noteHeld(q *queue, first bool, now time.Time) {
	switch {
	case !first:
	case q.heldSince.IsZero():
		q.heldSince = now
	case now.Sub(q.heldSince) >= overdueTime:
		for p, q := range m.queues {
			q.heldSince = time.Time{}
			q.overdueEnd = p.end
		}
	}
}

// merge fills the batch by a k-way merge of the lists, which it keeps sorted by their first records.
func merge(batch []*queued, lists [][]queued) []*queued {
	compare := func(a, b []queued) int { return a[0].at.Compare(b[0].at) }
	slices.SortStableFunc(lists, compare)
	for size := 0; len(lists) > 0 && len(batch) < writeRecords && size < writeBytes; {
		first := lists[0]
		batch = append(batch, &first[0])
		size += first[0].size()
		first = first[1:]
		if len(first) == 0 {
			lists = lists[1:]
			continue
		}
		place, _ := slices.BinarySearchFunc(lists[1:], first, compare)
		copy(lists, lists[1:place+1])
		lists[place] = first
	}
	return batch
}

// writeBatch writes as much of the batch as the sink accepts, and removes that from the queues.
func (m *merger) writeBatch() error {
	m.letters.restart()
	var places []int // of the records in the batch
	var stop error   // of a bad record that may not become a dead letter
	batch := m.batch
	m.records = slices.Grow(m.records[:0], len(batch))
	m.raw = m.raw[:0]
	for i, q := range batch {
		r := &m.records[:len(m.records)+1][len(m.records)]
		q.recordError, q.keep = m.prepare(&q.fetched, r)
		if q.recordError.err != nil {
			if stop = m.verdictOf(&q.fetched, q.recordError); stop != nil {
				batch = batch[:i]
				break
			}
		} else if m.holdBehind(q, r) {
			batch = batch[:i]
			break
		} else if q.keep {
			m.records = m.records[:len(m.records)+1]
			m.raw = append(m.raw, q.fetched)
			places = append(places, i)
		}
	}
	n, err := m.writeReadingAhead(batch)
	// The sink has taken only a part. The batch ends before the first record that it lacks, and so before the cause of
	// stop.
	if n < len(places) {
		batch = batch[:places[n]]
		stop = nil
	}
	clear(m.records)
	clear(m.raw)
	if errors.Is(err, errPostponed) {
		err = nil
	}
	// What is written leaves the queues even after an error, so that it can be committed.
	return cmp.Or(m.dequeue(batch), err, stop)
}

// holdBehind holds a partition back at a change that is later than a rejected change of its topic. The rejected one may be followed
// by a truncation, which would delete the later rows. A truncation of unknown order waits for any rejected change.
func (m *merger) holdBehind(next *queued, r *connect.Record) bool {
	if m.retryAt.IsZero() { // no change awaits a retry
		return false
	}
	c, _ := change.Of(r.Value)
	for _, p := range m.parts {
		if sibling := p.topic == next.part.topic && p != next.part; !sibling || !m.queues[p].suppressed {
			continue
		}
		first := m.queues[p].rejected.sequence
		sameSource := next.source != "" && next.source == string(first.Source)
		isLater := sameSource && next.at.Compare(first.At) > 0
		unorderedTruncation := !sameSource && c.Op == change.OpTruncate
		if isLater || unorderedTruncation {
			own := m.queues[next.part]
			own.suppressed = true
			own.rejected = &rejection{offset: next.Offset}
			own.rejected.sequence, _ = origin.Captured(next.Headers)
			return true
		}
	}
	return false
}

// dequeue finishes records that are written, filtered or bad.
func (m *merger) dequeue(batch []*queued) error {
	counts := map[*part]int{}
	for _, q := range batch {
		if q.recordError.err != nil {
			if err := m.letters.deadLetterFetched(m.calls, &q.fetched, q.recordError); err != nil {
				return err
			}
		} else if !q.keep {
			m.counts.filtered++
		}
		counts[q.part]++
		from := m.queues[q.part]
		freed := q.footprint()
		from.bytes -= q.size()
		from.footprint -= freed
		m.footprint -= int64(freed)
	}
	if err := m.letters.flush(m.calls); err != nil {
		return err
	}
	for p, n := range counts {
		q := m.queues[p]
		clear(q.records[:n])
		q.records = q.records[n:]
		q.extended = false
		p.done = q.end
		if len(q.records) > 0 {
			p.done = q.records[0].Offset
		} else {
			q.records = nil
		}
		if q.rejected != nil && q.rejected.offset < p.done {
			q.rejected = nil
			q.suppressed = false
			m.backoff = 0
		}
	}
	m.counts.in += int64(len(batch))
	m.publish(&m.counts)
	return nil
}

// errPostponed ends a batch in which a change waits for others.
var errPostponed = errors.New("a change waits for other partitions")

// postpone holds a partition back at a change that a constraint has rejected, while the other partitions continue. It returns
// false if the change has waited too long and the user has set errors.tolerance.
func (m *merger) postpone(f *fetched, why error) bool {
	q := m.queues[f.part]
	now := time.Now()
	// The time counts from the first rejection by the sink. An entry without an error is from holdBehind, and does not
	// count.
	if q.rejected == nil || q.rejected.err == nil {
		q.suppressed = false
		q.rejected = &rejection{since: now}
	} else if m.Errors.Written && now.Sub(q.rejected.since) >= toleranceTime {
		return false
	}
	// One write may reject several changes of a partition. The queue stops at the earliest.
	if !q.suppressed || f.Offset < q.rejected.offset {
		q.suppressed = true
		q.rejected.offset = f.Offset
		q.rejected.err = why
		q.rejected.sequence, _ = origin.Captured(f.Headers)
	}
	if m.retryAt.IsZero() {
		m.backoff = backoff.Policy{Min: firstRetry, Max: lastRetry}.Next(m.backoff)
		m.retryAt = now.Add(m.backoff)
	}
	return true
}

// warnings describes the changes that have waited for a while.
func (m *merger) warnings() (all []string) {
	for _, p := range m.parts {
		if r := m.queues[p].rejected; r != nil && r.err != nil && time.Since(r.since) >= warnTime {
			all = append(all, fmt.Sprintf("the change at offset %d of %s/%d waits, and is tried again after those of other partitions: %v; "+
				"if the target cannot take it, %s", r.offset, p.topic.Name, p.number, r.err, m.skipAdvice(p, r.offset)))
		}
	}
	return all
}
