package solo

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/querymemory"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/task"
)

const (
	fetchBytes = 256 << 10
	mostAhead  = 8 // concurrent fetches for partitions with lag

	fetchWait     = 10 * time.Second // the long poll at the end of a partition
	retryPause    = 100 * time.Millisecond
	leaderTimeout = 30 * time.Second // how long a partition may have no leader
)

// feed reads one partition of a topic. Its End is the known end of the committed records.
type feed struct {
	input
	of      *worker
	turn    int       // the sequence number of its last fetch within the run
	cancel  func()    // cancels the fetch in flight; nil: none
	ahead   bool      // the fetch in flight counts against mostAhead
	failing time.Time // since when fetches fail; zero: they do not
	retryAt time.Time

	askedAt time.Time     // of the latest fetch
	goal    record.Offset // the partition's end at goalAt
	goalAt  time.Time
	levelAt time.Time // it has fetched all that was written before; zero before the first response

	decompressed int // the expected size of a batch, in bytes
}

// behind reports whether the task waits for records that already exist.
func (f *feed) behind() bool { return f.asked && f.from < f.End }

// locate finds the start and end offsets of all partitions. A new topic may have no leaders yet.
func (r *run) locate() error {
	var ask []broker.OffsetQuery
	for _, f := range r.feeds {
		for _, at := range []int64{broker.TimestampEarliest, broker.TimestampLatest} {
			ask = append(ask, broker.OffsetQuery{
				Topic: f.Topic, Partition: f.of.id.Partition, Epoch: record.NoEpoch, TimestampMs: at, ReadCommitted: true,
			})
		}
	}
	for by := time.Now().Add(leaderTimeout); ; {
		ends, err := broker.Await(r.ctx, func(done func([]broker.OffsetAnswer)) { r.Port.ListOffsets(r.Who, ask, by, done) })
		if err != nil {
			return context.Cause(r.ctx)
		}
		for i, f := range r.feeds {
			f.Start, f.End = ends[2*i].Offset, ends[2*i+1].Offset
			err = cmp.Or(err, ends[2*i].Err, ends[2*i+1].Err)
		}
		if !fault.CodeOf(err).Retryable() || !time.Now().Before(by) {
			return err
		}
		_ = backoff.Sleep(r.ctx, retryPause) // the next line checks the context
		if err := r.look(); err != nil {
			return err
		}
	}
}

// fetch requests the records that the tasks wait for. Partitions with lag are fetched a few at a time, round-robin.
func (r *run) fetch(now time.Time) {
	var behind []*feed
	ahead := 0
	for _, f := range r.feeds {
		switch {
		case f.cancel != nil && f.ahead:
			ahead++
		case f.cancel != nil, !f.asked:
		case f.behind():
			behind = append(behind, f)
		case !now.Before(f.retryAt):
			r.ask(f, now)
		}
	}
	slices.SortStableFunc(behind, func(a, b *feed) int { return cmp.Compare(a.turn, b.turn) })
	for _, f := range behind {
		if ahead == mostAhead {
			return
		}
		if ahead++; !now.Before(f.retryAt) {
			r.ask(f, now)
		}
	}
}

func (r *run) ask(f *feed, now time.Time) {
	part := []broker.FetchPartition{{
		Topic: f.Topic, TopicID: r.Topics[f.Topic].ID, Partition: f.of.id.Partition, From: f.from, MaxBytes: fetchBytes,
		Epoch: record.NoEpoch, LastEpoch: record.NoEpoch,
	}}
	q := broker.Fetch{Who: r.Who, Partitions: part, MinBytes: 1, MaxBytes: fetchBytes, Deadline: now.Add(fetchWait), ReadCommitted: true}
	r.fetches++
	f.ahead, f.turn, f.askedAt = f.behind(), r.fetches, now
	f.cancel = r.Port.Fetch(q, func(a broker.Fetched) { r.inbox.put(fetchResponse{f, a}) })
}

// takeResponses passes the completed fetches to the tasks.
func (r *run) takeResponses() error {
	for range r.inbox.count() {
		if err := r.inbox.take().deliver(); err != nil {
			return err
		}
	}
	return nil
}

// fetchResponse is the response to a fetch.
type fetchResponse struct {
	to *feed
	broker.Fetched
}

func (a fetchResponse) release() {
	if a.Release != nil {
		a.Release()
	}
}

// deliver passes the response to the task, which releases it, or schedules a retry.
func (a fetchResponse) deliver() error {
	f, got := a.to, a.Partitions[0]
	f.cancel = nil
	if got.Err == nil {
		got.Err = a.chargeDecompression()
	}
	switch {
	case fault.CodeOf(got.Err) == fault.OffsetOutOfRange: // the task locates again
		f.Start, f.End = got.LogStart, max(got.LogStart, got.LastStable)
	case got.Err != nil:
		a.release()
		return f.failed(got.Err)
	default:
		f.End = max(f.End, got.LastStable)
		f.measureLag(got)
	}
	f.asked, f.failing = false, time.Time{}
	writers := f.of.run.Upstream.Writers
	return f.of.drive(task.Fetched{
		Topic: f.Topic, Batches: got.Batches, End: f.End, Stable: got.LastStable, Release: a.Release, Err: got.Err,
		Derived: writers != nil && len(writers(f.Topic)) > 0,
	})
}

// measureLag calls Config.Fetched. Under load a feed is never at the end, so it aims at the end of a moment ago.
func (f *feed) measureLag(got broker.FetchedPartition) {
	if f.levelAt.IsZero() {
		f.levelAt, f.goal, f.goalAt = f.askedAt, f.End, f.askedAt
		return
	}
	if f.from >= f.goal {
		f.levelAt, f.goal, f.goalAt = f.goalAt, f.End, f.askedAt
	}
	if fetched := f.of.run.Fetched; fetched != nil {
		fetched(f.Topic, f.of.id.Partition, f.from, got, time.Since(f.levelAt))
	}
}

// failed returns the error if it is not retryable, or has lasted too long.
func (f *feed) failed(err error) error {
	now := time.Now()
	if f.failing.IsZero() {
		f.failing = now
	}
	full := errors.Is(err, querymemory.ErrFull) // whatever its code: the query's other fetches may hold the memory
	if code := fault.CodeOf(err); code.Denied() || code == fault.AuthenticationFailed {
		return err
	} else if !code.Retryable() && !full || code == fault.CorruptRecord || now.Sub(f.failing) > leaderTimeout {
		return fmt.Errorf("read %s/%d at offset %d: %w", f.Topic, f.of.id.Partition, f.from, err)
	}
	f.retryAt = now.Add(retryPause)
	return nil
}

// inbox passes responses from the port's goroutines to the run's.
type inbox struct {
	ready     chan struct{}
	mu        sync.Mutex
	responses []fetchResponse // at most one of each feed
	closed    bool
}

func (b *inbox) put(a fetchResponse) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.closed {
		a.release()
		return
	}
	b.responses = append(b.responses, a)
	select {
	case b.ready <- struct{}{}:
	default:
	}
}

func (b *inbox) count() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.responses)
}

func (b *inbox) take() fetchResponse {
	b.mu.Lock()
	defer b.mu.Unlock()
	a := b.responses[0]
	b.responses[0], b.responses = fetchResponse{}, b.responses[1:]
	return a
}

func (b *inbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	for _, a := range b.responses {
		a.release()
	}
	b.responses, b.closed = nil, true
}
