package copier

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/mirror"
)

const (
	// tick is how often all partitions are visited. Fetches and appends do not wait for it.
	tick = 100 * time.Millisecond
	// Listing the local topics and publishing the progress cost more, so with many partitions they take place less often.
	minTicksPerReport, maxTicksPerReport = 2, 10
	partitionsPerTick                    = 250
)

// copier is a site.Part. All but report belongs to the goroutine of Run.
type copier struct {
	env          *site.Env
	awaitSchemas func(context.Context, time.Time) error
	refresh      time.Duration
	report       atomic.Pointer[report]

	// source is a client of its own, so that no other request waits for a long poll.
	source  *kgo.Client
	jobs    sync.WaitGroup
	results chan result
	failure error

	topics   map[string]*topic
	ordered  []*topic // by name
	total    int      // the partitions that all tasks copy
	brokers  map[int32]*broker
	sweepDue bool

	rate      byteRate
	heldBytes int // in frames
	mostBytes int

	surveys     rounds
	peerChecks  rounds
	groupChecks rounds
	local       localJobs
	checkpoints checkpoints
	meter       meter
}

// result is what a job has to say to the goroutine of Run.
type result func(now time.Time)

// New returns the part that copies the task's partitions. Before an append it calls awaitSchemas with a time at which the records were
// known to exist; after an error of that, it fetches them again later.
func New(env *site.Env, awaitSchemas func(ctx context.Context, fetchedAt time.Time) error) site.Part {
	c := &copier{
		env: env, awaitSchemas: awaitSchemas, refresh: env.Task.Config.Duration(site.KeyRefresh), results: make(chan result),
		topics: map[string]*topic{}, brokers: map[int32]*broker{},
	}
	c.report.Store(&report{})
	return c
}

// Run implements site.Part.
func (c *copier) Run(ctx context.Context) (err error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if c.source, err = c.env.NewSource(ctx, kgo.RequestTimeoutOverhead(messages.Timeout)); err != nil {
		return fmt.Errorf("connect to the other cluster: %w", err)
	}
	defer func() {
		cancel()
		c.source.Close()
		c.jobs.Wait()
		c.heldBytes = 0
		c.hold()
	}()
	c.adoptCheckpoints()
	ticker := time.NewTicker(tick)
	defer ticker.Stop()
	for ticks, ticked := maxTicksPerReport, true; c.failure == nil; {
		reports := ticked && ticks >= min(max(c.total/partitionsPerTick, minTicksPerReport), maxTicksPerReport)
		if c.step(ctx, c.env.Task.Now(), ticked, reports); reports {
			ticks = 0
		}
		select {
		case apply := <-c.results:
			apply(c.env.Task.Now())
			ticked = false
		case <-ticker.C:
			ticks, ticked = ticks+1, true
		case <-ctx.Done():
			return nil
		}
	}
	return c.failure
}

// step starts what is due. After a fetch or an append, its cost depends on what has changed, and not on the number of partitions.
func (c *copier) step(ctx context.Context, now time.Time, ticked, reports bool) {
	if reports {
		c.followTopics(now)
	}
	if ticked || c.sweepDue {
		c.sweepDue = false
		c.sweep(ctx, now)
	}
	c.startAppend(ctx, now)
	c.hold()
	for _, b := range c.brokers {
		c.startFetch(ctx, now, b)
	}
	if reports {
		c.publish(now)
	}
}

// start runs a job, which must touch no state of the copier until its result is called.
func (c *copier) start(ctx context.Context, job func() result) {
	c.jobs.Go(func() {
		r := c.guarded(job)
		select {
		case c.results <- r:
		case <-ctx.Done():
		}
	})
}

// guarded makes a panic end the task attempt instead of the node.
func (c *copier) guarded(job func() result) (r result) {
	defer func() {
		if reason := recover(); reason != nil {
			c.env.Task.Logger.Error("connector panicked", "err", fmt.Sprint(reason), "stack", string(debug.Stack()))
			r = func(time.Time) {
				c.failure = fmt.Errorf("panic in the mirror (the node's log has the stack): %v", reason)
			}
		}
	}()
	return job()
}

// sweep visits every partition, and starts the requests that are not on the path of records.
func (c *copier) sweep(ctx context.Context, now time.Time) {
	var toAttach, toTrim, ungrouped []*partition
	toExamine, routine, needsLeaders := map[int32][]*partition{}, map[*broker][]*partition{}, false
	for _, t := range c.ordered {
		for _, p := range t.parts {
			if p.slot != nil && p.slot.answered && p.broker.confirmed.After(p.checked) {
				p.confirm(p.broker.confirmed)
			}
			p.forgetUnproven(now)
			if !p.ungroupedSince.IsZero() {
				ungrouped = append(ungrouped, p)
			}
			switch {
			case p.phase == fetching:
				if p.trimTo() > 0 && !now.Before(p.trimAt) {
					toTrim = append(toTrim, p)
				}
				if p.broker != nil && p.routineIsDue(now) {
					routine[p.broker] = append(routine[p.broker], p)
				}
			case now.Before(p.retryAt):
			case p.phase == detached && p.idle():
				toAttach = append(toAttach, p)
			case p.phase == unchecked && p.leader.Leader == site.NoLeader:
				needsLeaders = true
			case p.phase == unchecked && p.idle():
				toExamine[p.leader.Leader] = append(toExamine[p.leader.Leader], p)
			}
		}
	}
	c.startSurvey(ctx, now, needsLeaders)
	c.startPeerCheck(ctx, now)
	c.startGroupCheck(ctx, now, ungrouped)
	c.startAttach(ctx, now, toAttach)
	for id, parts := range toExamine {
		c.startExamination(ctx, now, c.broker(id), parts)
	}
	for b, parts := range routine {
		c.startRoutine(ctx, now, b, parts)
	}
	c.startTrim(ctx, toTrim)
	c.startEndCheck(ctx, now)
	c.startCheckpoints(ctx, now)
}

// links is what the copier keeps about a partition besides its state.
type links struct {
	broker         *broker // while it is fetching
	slot           *slot   // nil while it is left out of that broker's session
	leftOutAt      time.Time
	attachingSince time.Time
	charged        int  // the bytes of its queued frame in heldBytes
	ready          bool // it is in localJobs.ready
	examinations   int

	trimAt  time.Time
	trimErr error

	saved   mirror.Checkpoint
	savedAt time.Time
	logged  loggedState
	rates   rates
}

// relink brings the session, the memory and the list of appends in line with a partition whose state has changed.
func (c *copier) relink(now time.Time, p *partition) {
	size := 0
	if p.queued != nil {
		if size = len(p.queued.bytes); !p.ready {
			p.ready, c.local.ready = true, append(c.local.ready, p)
		}
	}
	c.heldBytes, p.charged = c.heldBytes+size-p.charged, size
	if p.phase != fetching {
		if p.broker != nil {
			p.broker.leave(p)
		}
		return
	}
	if p.broker == nil {
		c.broker(p.leader.Leader).join(p)
	}
	p.broker.update(now, p)
}

// maxHeldBytes is enough to keep a disk busy while the next responses arrive.
const maxHeldBytes = 32 << 20

func (c *copier) hold() {
	if c.mostBytes = maxHeldBytes; c.env.Task.Hold != nil {
		c.mostBytes = int(min(c.env.Task.Hold(int64(c.heldBytes)), maxHeldBytes))
	}
}
