package runner

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// Deliver writes records of a webhook, and returns when they or their dead letters are durable. It reads no producer and no
// epoch. Concurrent calls may share a Progress, but neither Transform nor converters.
func Deliver(ctx context.Context, l Attempt, records []connect.Record) error {
	s := newTaskEnv(l)
	e := newEncoder(s, s.Transform)
	defer s.publish(&e.counts)
	return s.guarded(func() error { return e.deliver(ctx, records) })
}

// cluster implements connect.Cluster.
type cluster struct {
	*taskEnv
	mu      sync.Mutex
	emitter *encoder

	deadLetters atomic.Int64 // of Emit, until the sink takes them
}

// Emit uses the attempt's converters, so a sink may call it only from within one of its own methods.
func (c *cluster) Emit(ctx context.Context, records []connect.Record) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.emitter == nil {
		c.emitter = newEncoder(c.taskEnv, nil)
		c.emitter.uncounted = true
	}
	before := c.emitter.deadLetters
	err := c.emitter.deliver(ctx, records)
	if err == nil {
		c.deadLetters.Add(c.emitter.deadLetters - before)
	}
	return err
}

// Shape implements connect.Cluster. A setting value that this cluster does not accept is treated like an unknown setting.
func (c *cluster) Shape(ctx context.Context, topic string, partitions int, settings map[string]string) error {
	if err := c.badName(topic); err != nil {
		return err
	}
	known := map[string]string{}
	for key, value := range settings {
		if _, err := config.Parse(map[string]*string{key: &value}); err == nil {
			known[key] = value
		}
	}
	want := Creation{Partitions: max(0, partitions), Replicas: c.Creation.Replicas, Settings: map[string]string{}, Never: c.Creation.Never}
	maps.Copy(want.Settings, known)
	maps.Copy(want.Settings, c.Creation.Settings)
	t, err := c.writable(ctx, topic, want)
	if err != nil {
		return err
	}
	var ops []config.Op
	for _, key := range slices.Sorted(maps.Keys(known)) {
		if value := want.Settings[key]; t.Config.Overrides[key] != value {
			ops = append(ops, config.Op{Key: key, Verb: config.Set, Value: &value})
		}
	}
	grow := len(t.Partitions) < partitions
	if !grow && len(ops) == 0 {
		return nil
	}
	if err := c.Allow(AlterTopic, topic); err != nil {
		return err
	}
	if len(ops) > 0 {
		if err := requestNoResult(ctx, c.taskEnv, func(deadline time.Time, done func(error)) {
			alter := []broker.AlterConfig{{Type: broker.ResourceTopic, Name: topic, Ops: ops}}
			c.Port.AlterConfigs(c.who, alter, false, deadline, func(a []broker.AlteredConfig) { done(a[0].Err) })
		}); err != nil {
			return fmt.Errorf("change the settings of topic %s: %w", topic, err)
		}
	}
	if grow {
		return c.grow(ctx, topic, partitions)
	}
	return nil
}

func (c *cluster) grow(ctx context.Context, topic string, partitions int) error {
	err := requestNoResult(ctx, c.taskEnv, func(deadline time.Time, done func(error)) {
		more := []broker.MorePartitions{{Topic: topic, Count: int32(min(partitions, math.MaxInt32))}}
		c.Port.CreatePartitions(c.who, more, false, deadline, func(a []broker.TopicResult) { done(a[0].Err) })
	})
	if t, ok := c.Port.Table().Topic(topic); ok && len(t.Partitions) >= partitions { // another task may have been first
		return nil
	}
	if err != nil {
		return fmt.Errorf("add partitions to topic %s: %w", topic, err)
	}
	_, err = c.awaitTopic(ctx, topic, partitions)
	return err
}

// Advance implements connect.Cluster. An application's group is treated like a group with members.
func (c *cluster) Advance(ctx context.Context, group string, next map[connect.Partition]record.Offset) error {
	if err := c.Allow(ReadGroup, group); err != nil || len(next) == 0 {
		return err
	}
	var wanted, forward []broker.CommitOffset
	for p, to := range next {
		wanted = append(wanted, offsetOf(p, to))
	}
	stored, err := c.committed(ctx, group, wanted)
	if err != nil {
		return err
	}
	for i, o := range wanted {
		if o.Offset > stored[i].Offset {
			forward = append(forward, o)
		}
	}
	return unless(fault.IllegalGeneration, unless(fault.UnknownMember, c.store(ctx, group, forward, 0)))
}
