package reverse

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/connect"
)

const (
	roundBytes     = 8 << 20 // what one round reads
	partitionBytes = 4 << 20
	readWait       = 500 * time.Millisecond
	// topicsInterval is how soon a task notices a promotion, at most.
	topicsInterval = time.Second
)

// part copies records on one goroutine, and groups on another.
type part struct {
	env     *site.Env
	refresh time.Duration

	published atomic.Pointer[[]partition]
	groups    atomic.Pointer[groupRound]

	groupCopier *groupCopier // belongs to the goroutine that copies groups

	// These belong to the goroutine that copies records.
	parts             []*partition // ascending
	stored            map[string]connect.Position
	producer          *producer // for partitions that have none
	first             int       // the partition that the next read begins with
	listed, refreshed time.Time
}

// New returns the part that copies back the partitions that env owns, in the topics that are promoted with Reverse. It does no I/O.
func New(env *site.Env) site.Part {
	r := &part{env: env, refresh: env.Task.Config.Duration(site.KeyRefresh), stored: map[string]connect.Position{}}
	maps.Copy(r.stored, env.Stored)
	r.groupCopier = newGroupCopier(env)
	r.published.Store(new([]partition))
	r.groups.Store(new(groupRound))
	return r
}

// Run implements site.Part.
func (r *part) Run(ctx context.Context) error {
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	repeated := func(round func(context.Context) error) func() {
		return func() {
			defer stop(nil) // after a panic too
			for ctx.Err() == nil {
				if err := round(ctx); err != nil {
					stop(err)
				}
			}
		}
	}
	site.Both(repeated(r.round), repeated(r.groupRound))
	return context.Cause(ctx)
}

func (r *part) round(ctx context.Context) error {
	now := r.env.Task.Now()
	if now.Sub(r.listed) >= min(r.refresh, topicsInterval) {
		r.listed = now
		r.followTopics(now)
	}
	if len(r.parts) == 0 {
		r.publish()
		return backoff.Sleep(ctx, min(r.refresh, topicsInterval))
	}
	// Each refresh examines the attached partitions too, so that an idle one notices a foreign write.
	refreshes := now.Sub(r.refreshed) >= r.refresh
	examine(ctx, r.env, r.those(func(p *partition) bool { return refreshes || !p.attached && !now.Before(p.retryAt) }))
	if refreshes {
		r.refreshed = r.env.Task.Now()
		for _, p := range r.parts {
			p.measure(r.refreshed)
		}
	}
	if err := r.store(ctx, r.those(func(p *partition) bool { return p.dirty && (refreshes || p.Stop != "") })); err != nil {
		return err
	}
	r.publish()
	err := r.copyRecords(ctx)
	r.publish()
	return err
}

func (r *part) those(match func(*partition) bool) []*partition {
	return slices.DeleteFunc(slices.Clone(r.parts), func(p *partition) bool { return !match(p) })
}

func (r *part) followTopics(now time.Time) {
	known := make(map[mirror.Partition]*partition, len(r.parts))
	for _, p := range r.parts {
		known[p.Partition] = p
	}
	r.parts = nil
	for _, t := range r.env.Target.Logs.Topics() {
		for n := 0; t.Promotion != nil && t.Promotion.Reverse && n < t.Partitions; n++ {
			if !r.env.Owns(t.Name, n) {
				continue
			}
			p := known[t.Partition(n)]
			if p == nil {
				p = newPartition(t, n, r.stored[ledgerKey(t.Partition(n))], now)
			}
			p.topic, r.parts = t, append(r.parts, p)
		}
	}
}

func (r *part) publish() {
	copies := make([]partition, len(r.parts))
	for i, p := range r.parts {
		copies[i] = *p
	}
	r.published.Store(&copies)
}

// store fails in a deposed task, which therefore sends nothing that its successor does not know of.
func (r *part) store(ctx context.Context, parts []*partition) error {
	if len(parts) == 0 {
		return nil
	}
	positions := make([]connect.Position, len(parts))
	for i, p := range parts {
		positions[i] = p.position()
	}
	if err := r.env.Store(ctx, positions...); err != nil {
		return fmt.Errorf("store the positions of the way back: %w", err)
	}
	for i, p := range parts {
		p.stored, p.storeMs, p.dirty, r.stored[positions[i].Where] = positions[i], p.CompleteMs, false, positions[i]
	}
	return nil
}

func (r *part) copyRecords(ctx context.Context) error {
	r.first %= len(r.parts)
	ready := slices.DeleteFunc(slices.Concat(r.parts[r.first:], r.parts[:r.first]), func(p *partition) bool { return !p.attached })
	wait := min(r.refresh, readWait)
	if len(ready) == 0 {
		return backoff.Sleep(ctx, wait)
	}
	reads := make([]mirror.Read, len(ready))
	for i, p := range ready {
		reads[i] = p.readNext(partitionBytes)
	}
	began := r.env.Task.Now()
	results := r.env.Target.Logs.Read(ctx, reads, roundBytes, wait)
	sending, cancel := context.WithTimeout(ctx, planLife)
	defer cancel()
	producerErr := r.giveProducers(ctx, ready, results)
	var shipments []shipment
	var planned []*partition
	for i, p := range ready {
		if writes := p.prepare(results[i], began, r.env.Task.Now(), producerErr); len(writes) > 0 {
			shipments, planned = append(shipments, shipment{p, writes}), append(planned, p)
		}
	}
	if len(planned) > 0 { // a full read has left out the partitions after this one
		r.first = slices.Index(r.parts, planned[len(planned)-1]) + 1
	}
	if err := r.store(ctx, planned); err != nil {
		return err
	}
	ship(sending, r.env, shipments)
	for _, p := range ready {
		p.noteProgress()
	}
	return nil
}

// giveProducers gives a producer to each partition that has something to write and needs one.
func (r *part) giveProducers(ctx context.Context, parts []*partition, results []mirror.Records) error {
	for i, p := range parts {
		if len(results[i].Batches) == 0 || p.Producer != nil && !p.renew {
			continue
		}
		if r.producer == nil || p.Producer != nil && p.Producer.ID == r.producer.ID {
			fresh, err := newProducer(ctx, r.env.Source)
			if err != nil {
				return err
			}
			r.producer = &fresh
		}
		p.Producer, p.renew = &producer{r.producer.ID, r.producer.Epoch, p.last().There}, false
	}
	return nil
}

// prepare returns the writes for a read that began at a time. producerErr says why the partition may lack a producer.
func (p *partition) prepare(read mirror.Records, began, now time.Time, producerErr error) []write {
	switch {
	case errors.Is(read.Err, mirror.ErrDiverged):
		p.stop(lostHere)
		return nil
	case errors.Is(read.Err, fault.OffsetOutOfRange) || read.Err == nil && read.Start > p.Next:
		p.detach(now) // the examination counts what retention has deleted
		return nil
	case read.Err != nil:
		p.fail(now, unreadableHere(read.Err))
		return nil
	case len(read.Batches) > 0 && (p.Producer == nil || p.renew):
		p.fail(now, unreachable(producerErr))
		return nil
	}
	p.noteRead(read, began, now)
	from := p.Next
	writes, err := p.plan(read, p.limit)
	p.dirty = p.dirty || p.Next != from
	if err != nil {
		p.fail(now, stopped("cannot be decoded from offset %d on: %v; see `millstream cluster health`", p.Next, err))
	} else if p.Next >= read.End {
		p.failed, p.failures = trouble{}, 0
	}
	return writes
}

func (r *part) groupRound(ctx context.Context) error {
	parts, last := *r.published.Load(), r.groups.Load()
	if r.env.Task.Now().Sub(last.began) >= r.refresh || !last.covers(parts) {
		round, err := r.groupCopier.copy(ctx, parts)
		if err != nil {
			return err
		}
		r.groups.Store(round)
	}
	return backoff.Sleep(ctx, min(r.refresh, topicsInterval))
}
