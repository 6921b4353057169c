package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

const (
	groupName           = "readers"
	partitionsPerMember = 10
	recordEvery         = 500 * time.Millisecond // on each partition
	writeSlices         = 10                     // each request writes to one slice of the partitions
)

// group is the members of a consumer group, and what they have observed.
type group struct {
	address string
	client  *kgo.Client // writes, and asks for the group's state
	polling sync.WaitGroup

	mu         sync.Mutex
	partitions []observed
}

// observed is what happened to a partition since the last reset.
type observed struct {
	owner   *kgo.Client
	revoked bool
	newest  time.Time       // when the last record that was read had been written
	delays  []time.Duration // from write to read
}

func (c settings) join(ctx context.Context, b broker, add func(int, map[string]float64)) (err error) {
	g := &group{address: b.address, partitions: make([]observed, c.members*partitionsPerMember)}
	if g.client, err = b.producer(ctx, len(g.partitions), kgo.ProducerLinger(time.Millisecond)); err != nil {
		return err
	}
	defer g.client.Close()
	ctx, cancel := context.WithCancelCause(ctx)
	defer g.polling.Wait()
	defer cancel(nil)
	for range c.members {
		if err := g.addMember(ctx); err != nil {
			return err
		}
		time.Sleep(50 * time.Millisecond) // real members do not send their heartbeats in step
	}
	g.polling.Go(func() { cancel(g.write(ctx)) })
	first, quiet := -1, 5*time.Second
	if c.Quick {
		first, quiet = 0, time.Millisecond
	}
	for n := first; n < c.Repetitions; n++ {
		figures, err := g.joinOnce(ctx, c.members, quiet/2+rand.N(quiet)) // at any phase of the heartbeats
		if err != nil {
			return err
		}
		if n >= 0 {
			add(n, figures)
		}
	}
	return nil
}

// joinOnce observes the settled group for the time quiet, and then while a member joins. That member leaves again.
func (g *group) joinOnce(ctx context.Context, members int, quiet time.Duration) (map[string]float64, error) {
	if err := errors.Join(g.awaitSettled(ctx, members), g.awaitRead(ctx)); err != nil {
		return nil, err
	}
	g.reset()
	time.Sleep(quiet)
	before, begin := g.reset(), time.Now()
	membership, leave := context.WithCancel(ctx)
	defer leave()
	if err := g.addMember(membership); err != nil {
		return nil, err
	}
	if err := g.awaitSettled(ctx, members+1); err != nil {
		return nil, err
	}
	figures := map[string]float64{"settle_ms": float64(time.Since(begin).Milliseconds()), "staying_revoked": 0}
	if err := g.awaitRead(ctx); err != nil { // a paused partition shows its delay only when it resumes
		return nil, err
	}
	delays := map[string][]time.Duration{}
	for p, after := range g.reset() {
		kind := "staying"
		if after.owner != before[p].owner {
			kind = "moved"
			figures["moved_partitions"]++
		} else if after.revoked {
			figures["staying_revoked"]++
		}
		delays[kind], delays["quiet"] = append(delays[kind], after.delays...), append(delays["quiet"], before[p].delays...)
	}
	for kind, d := range delays {
		figures[kind+"_p99_ms"], figures[kind+"_max_ms"] = measure.Quantile(d, 0.99), measure.Quantile(d, 1)
	}
	return figures, nil
}

func (g *group) write(ctx context.Context) error {
	for slice, tick := 0, time.Tick(recordEvery/writeSlices); ; slice = (slice + 1) % writeSlices {
		<-tick
		var records []*kgo.Record
		for p := slice; p < len(g.partitions); p += writeSlices {
			records = append(records, &kgo.Record{Partition: int32(p), Value: make([]byte, 100)})
		}
		if err := cmp.Or(ctx.Err(), g.client.ProduceSync(ctx, records...).FirstErr()); err != nil {
			return err
		}
	}
}

// addMember starts a member that leaves when ctx ends.
func (g *group) addMember(ctx context.Context) error {
	client, err := kgo.NewClient(kgo.SeedBrokers(g.address), kgo.ConsumerGroup(groupName), kgo.ConsumeTopics(topic), kgo.ServerSideBalancer(),
		kgo.OnPartitionsAssigned(g.assigned), kgo.OnPartitionsRevoked(g.revoked), kgo.OnPartitionsLost(g.revoked))
	if err != nil {
		return err
	}
	g.polling.Go(func() {
		defer client.Close()
		for ctx.Err() == nil {
			client.PollFetches(ctx).EachRecord(g.read)
		}
	})
	return nil
}

func (g *group) assigned(_ context.Context, member *kgo.Client, topics map[string][]int32) {
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range topics[topic] {
		g.partitions[p].owner = member
	}
}

func (g *group) revoked(ctx context.Context, member *kgo.Client, topics map[string][]int32) {
	_ = member.CommitUncommittedOffsets(ctx) // as the default callback does; after a failure, records are read again
	g.mu.Lock()
	defer g.mu.Unlock()
	for _, p := range topics[topic] {
		g.partitions[p].owner, g.partitions[p].revoked = nil, true
	}
}

func (g *group) read(r *kgo.Record) {
	g.mu.Lock()
	defer g.mu.Unlock()
	if p := &g.partitions[r.Partition]; r.Timestamp.After(p.newest) {
		p.newest, p.delays = r.Timestamp, append(p.delays, time.Since(r.Timestamp))
	}
}

// reset returns the observations and starts new ones.
func (g *group) reset() []observed {
	g.mu.Lock()
	defer g.mu.Unlock()
	past := slices.Clone(g.partitions)
	for i, p := range past {
		g.partitions[i] = observed{owner: p.owner, newest: p.newest}
	}
	return past
}

// balanced reports whether that many members own all partitions, in shares that differ by at most one.
func (g *group) balanced(members int) bool {
	g.mu.Lock()
	defer g.mu.Unlock()
	shares := map[*kgo.Client]int{}
	for _, p := range g.partitions {
		shares[p.owner]++
	}
	sizes := slices.Collect(maps.Values(shares))
	return shares[nil] == 0 && len(sizes) == members && slices.Max(sizes)-slices.Min(sizes) <= 1
}

func (g *group) awaitSettled(ctx context.Context, members int) error {
	return await(ctx, "a stable group with the new protocol", func() bool {
		if !g.balanced(members) {
			return false
		}
		request := kmsg.ListGroupsRequest{StatesFilter: []string{"Stable"}, TypesFilter: []string{"consumer"}}
		listed, err := request.RequestWith(ctx, g.client)
		return err == nil && len(listed.Groups) == 1
	})
}

// awaitRead waits until every partition has delivered a record that was written after the call.
func (g *group) awaitRead(ctx context.Context) error {
	now := time.Now()
	return await(ctx, "a record of every partition", func() bool {
		g.mu.Lock()
		defer g.mu.Unlock()
		return !slices.ContainsFunc(g.partitions, func(p observed) bool { return p.newest.Before(now) })
	})
}

func await(ctx context.Context, what string, fact func() bool) error {
	for !fact() {
		if ctx.Err() != nil {
			return fmt.Errorf("wait for %s: %w", what, context.Cause(ctx))
		}
		time.Sleep(10 * time.Millisecond)
	}
	return nil
}
