package atomicwrite

// Each read of a view asks about the view's inputs, and a push query asks between its rows. So the readers of a node share one check for
// each topic, which runs in the background, and which they wait for only briefly. A partition that does not respond is at first taken for
// a failover, which delays continuous queries like any other lag.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// failoverTime is how long a check waits for a partition.
	failoverTime = 15 * time.Second
	// watchedFor is how long after the start of a check a transaction that it has not seen counts as young. Steady readers begin the next
	// check a little more than a moment later.
	watchedFor = 2 * moment
)

var (
	errNoResponse = errors.New("a partition has not responded in time")
	errUnread     = errors.New("the records after an open transaction are still being read")
	errUnknownAge = errors.New("the age of an open transaction is unknown")
)

// Inputs checks the topics that continuous queries read. It is safe for concurrent use.
type Inputs struct {
	writer *Writer
	ctx    context.Context
	spawn  func(func())
	exists func(broker.Topic) bool
	checks sync.Map // by topic, the last *inputCheck
}

// NewInputs returns Inputs whose checks end with ctx. spawn starts a goroutine that the caller waits for after that.
// exists reports whether a topic has not been deleted.
func NewInputs(ctx context.Context, w *Writer, spawn func(func()), exists func(broker.Topic) bool) *Inputs {
	return &Inputs{writer: w, ctx: ctx, spawn: spawn, exists: exists}
}

// inputCheck is one check of a topic.
type inputCheck struct {
	topic   broker.Topic
	began   time.Time
	verdict atomic.Pointer[error] // provisional until done is closed
	done    chan struct{}         // closed when the rest is set

	holders    map[record.Partition]holder
	holdsUntil time.Time // no transaction is lasting before then
	ended      time.Time
}

// holder is the transaction that holds a last stable offset back.
type holder struct {
	stable record.Offset
	start  time.Time // or, unless exact, when it was first seen
	exact  bool
}

func (h holder) isLasting() bool { return time.Since(h.start) >= moment }

func (c *inputCheck) tell(verdict error) { c.verdict.Store(&verdict) }

func (c *inputCheck) hasEnded() bool { return isClosed(c.done) }

// inheritedVerdict is the provisional verdict of the next check. The lack of a response never expires, or else rare readers would take
// a lasting outage for a new failover each time.
func (c *inputCheck) inheritedVerdict() error {
	if verdict := *c.verdict.Load(); time.Since(c.ended) < failoverTime || errors.Is(verdict, errNoResponse) {
		return verdict
	}
	return nil
}

// Check returns for each topic ErrWithheld if a lasting transaction hides committed records now, and another error if it cannot tell. It
// blocks for at most listingWait. While no transaction is lasting, it makes requests about once in a moment.
func (in *Inputs) Check(ctx context.Context, topics ...broker.Topic) []error {
	verdicts := make([]error, len(topics))
	var due []int
	for i, topic := range topics {
		if c := in.last(topic.Name); c == nil || !c.hasEnded() || !time.Now().Before(c.holdsUntil) {
			due = append(due, i)
		}
	}
	concurrently(due, len(due), func(_, i int) { verdicts[i] = in.await(ctx, topics[i]) })
	return verdicts
}

func (in *Inputs) last(topic string) *inputCheck {
	stored, _ := in.checks.Load(topic)
	c, _ := stored.(*inputCheck)
	return c
}

// await needs a check that begins after the call, since a write may have come in between. It does not wait for one that is overdue.
func (in *Inputs) await(ctx context.Context, topic broker.Topic) error {
	ctx, cancel := context.WithTimeout(ctx, listingWait)
	defer cancel()
	for earlier := in.last(topic.Name); in.ctx.Err() == nil; {
		c := in.shared(topic)
		select {
		case <-c.done:
			if c == earlier && !time.Now().Before(c.holdsUntil) {
				continue
			}
		case <-time.After(time.Until(c.began.Add(listingWait))):
		case <-ctx.Done():
		}
		return *c.verdict.Load()
	}
	return context.Cause(in.ctx)
}

// shared returns the running check of a topic, or begins one.
func (in *Inputs) shared(topic broker.Topic) *inputCheck {
	for {
		last := in.last(topic.Name)
		if last != nil && !last.hasEnded() {
			return last
		}
		c := &inputCheck{topic: topic, began: time.Now(), done: make(chan struct{})}
		watched := false
		if c.tell(nil); last != nil && last.topic.ID == topic.ID {
			c.holders, watched = last.holders, time.Since(last.began) < watchedFor
			c.tell(last.inheritedVerdict())
		}
		if _, has := in.checks.LoadOrStore(topic.Name, c); !has || last != nil && in.checks.CompareAndSwap(topic.Name, last, c) {
			in.spawn(func() { in.run(c, watched) })
			if !has {
				in.spawn(in.forgetDeleted)
			}
			return c
		}
	}
}

// forgetDeleted runs whenever checks gains a topic, which bounds its size.
func (in *Inputs) forgetDeleted() {
	for name, stored := range in.checks.Range {
		if c := stored.(*inputCheck); c.hasEnded() && !in.exists(c.topic) {
			in.checks.CompareAndDelete(name, c)
		}
	}
}

// run examines the partitions that respond, until all do. Without watched, nothing recent is known of the topic's transactions.
func (in *Inputs) run(c *inputCheck, watched bool) {
	defer close(c.done)
	ctx, cancel := context.WithTimeout(in.ctx, failoverTime)
	defer cancel()
	earlier, limit := *c.verdict.Load(), listingWait/2 // a frozen node must leave time for the other partitions
	err := backoff.Retry(ctx, retryBackoff, func() (again bool, _ error) {
		now := time.Now()
		ends, highWatermarks, complete := in.offsets(ctx, c.topic, limit)
		// Readers wait for the first round, and get a doubt only if it is late. In later rounds they would get it by chance.
		if lasting := c.track(ends, highWatermarks, now); limit < moment && (lasting || !watched && len(c.holders) > 0) {
			c.tell(cmp.Or(earlier, errUnread))
		}
		err := in.examine(ctx, c, ends, highWatermarks)
		if err == nil && !complete {
			c.tell(earlier)
			limit = moment
			return true, errNoResponse
		}
		if err == nil {
			c.holdsUntil = c.oldestStart(now).Add(moment)
		}
		return false, err
	})
	if err != nil && ctx.Err() != nil {
		err = errNoResponse
	}
	c.ended = time.Now()
	c.tell(err)
}

// offsets makes one request. Both offsets are -1 for a partition that has not responded.
func (in *Inputs) offsets(ctx context.Context, topic broker.Topic, limit time.Duration) (ends, highWatermarks Ends, complete bool) {
	var queries []broker.OffsetQuery
	for _, stable := range []bool{true, false} {
		for p := range topic.Partitions {
			queries = append(queries, offsetQuery(topic, p, stable))
		}
	}
	ctx, cancel := context.WithTimeout(ctx, 2*limit)
	defer cancel()
	all, err := broker.Await(ctx, func(done func([]broker.OffsetAnswer)) {
		in.writer.port.ListOffsets(in.writer.who, queries, time.Now().Add(limit), done)
	})
	n := len(topic.Partitions)
	ends, highWatermarks = slices.Repeat(Ends{-1}, n), slices.Repeat(Ends{-1}, n)
	for p := 0; p < n && err == nil; p++ {
		if all[p].Err == nil && all[n+p].Err == nil {
			ends[p], highWatermarks[p] = all[p].Offset, all[n+p].Offset
		}
	}
	return ends, highWatermarks, !slices.Contains(ends, -1)
}

// track renews the holders, and reports whether one is known to be lasting.
func (c *inputCheck) track(ends, highWatermarks Ends, now time.Time) (lasting bool) {
	known := c.holders
	c.holders = map[record.Partition]holder{}
	for _, p := range behind(ends, highWatermarks) {
		h, has := known[p]
		if !has || h.stable != ends[p] {
			h = holder{stable: ends[p], start: now}
		}
		c.holders[p], lasting = h, lasting || h.isLasting()
	}
	return lasting
}

// oldestStart is at most now. It is zero if a start is unknown.
func (c *inputCheck) oldestStart(now time.Time) time.Time {
	for _, h := range c.holders {
		if !h.exact {
			return time.Time{}
		} else if h.start.Before(now) {
			now = h.start
		}
	}
	return now
}

// examine reads the backlogs before it asks for the transactions' starts, so that slow coordinators matter only if something is hidden.
func (in *Inputs) examine(ctx context.Context, c *inputCheck, ends, highWatermarks Ends) error {
	partitions, found := behind(ends, highWatermarks), in.writer.checkBacklogs(ctx, c.topic, ends, highWatermarks)
	if len(partitions) == 0 {
		return nil
	}
	// While one transaction is lasting, each reader causes a check, so only the starts that decide the verdict are worth a request.
	lasting := slices.ContainsFunc(partitions, func(p record.Partition) bool { return c.holders[p].isLasting() })
	unknown := slices.DeleteFunc(slices.Clone(partitions), func(p record.Partition) bool {
		return c.holders[p].exact || c.holders[p].isLasting() || lasting && found[p] == nil
	})
	verdict := c.judge(partitions, found, errNoCoordinator)
	if len(unknown) == 0 || errors.Is(verdict, ErrWithheld) {
		return verdict
	}
	c.tell(verdict)
	limited, cancel := context.WithTimeout(ctx, moment)
	defer cancel()
	starts, err := in.writer.startsOf(limited, c.topic, unknown)
	for _, p := range unknown {
		h := c.holders[p]
		h.start, h.exact = starts.at(p, h.stable, h.start), err == nil
		c.holders[p] = h
	}
	return c.judge(partitions, found, err)
}

// judge takes the results of checkBacklogs, and why a start may be unknown.
func (c *inputCheck) judge(partitions []record.Partition, found []error, cause error) (doubt error) {
	for _, p := range partitions {
		switch h := c.holders[p]; {
		case found[p] == nil:
		case h.isLasting() && errors.Is(found[p], ErrWithheld):
			return ErrWithheld
		case h.isLasting():
			doubt = found[p]
		case !h.exact:
			doubt = cmp.Or(doubt, fmt.Errorf("%w: %w", errUnknownAge, cause))
		}
	}
	return doubt
}
