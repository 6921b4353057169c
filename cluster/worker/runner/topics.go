package runner

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
)

// writable finds a topic that the owner may write to, and creates it if it is missing.
func (s *taskEnv) writable(ctx context.Context, name string, c Creation) (*placement.Topic, error) {
	if err := s.Allow(WriteTopic, name); err != nil {
		return nil, err
	}
	if t, ok := s.Port.Table().Topic(name); ok && t.Mirrored() {
		return nil, meta.ReadOnly(t)
	} else if ok {
		return t, nil
	}
	if c.Never {
		return nil, fmt.Errorf("topic %s does not exist, and this connector makes none: create it", name)
	}
	if err := s.Allow(CreateTopic, name); err != nil {
		return nil, err
	}
	if i := slices.IndexFunc(c.Groups, func(g CreationGroup) bool { return g.Takes(name) }); i >= 0 {
		c = c.Groups[i].Creation
	}
	// A source cannot choose the size of what it reads.
	settings := map[string]string{config.KeyMaxMessageBytes: strconv.Itoa(config.MaxMaxMessageBytes)}
	maps.Copy(settings, c.Settings)
	c.Settings = settings
	return s.create(ctx, name, c)
}

// create creates a topic unless another client does so first, and returns when this node's table has it.
func (s *taskEnv) create(ctx context.Context, name string, c Creation) (*placement.Topic, error) {
	want := broker.NewTopic{
		Name: name, Partitions: int32(min(cmp.Or(c.Partitions, -1), math.MaxInt32)), Replicas: int16(min(cmp.Or(c.Replicas, -1), math.MaxInt16)),
		Configs: map[string]*string{},
	}
	for key, value := range c.Settings {
		want.Configs[key] = &value
	}
	err := requestNoResult(ctx, s, func(deadline time.Time, done func(error)) {
		s.Port.CreateTopics(s.who, []broker.NewTopic{want}, false, deadline, func(made []broker.CreatedTopic) { done(made[0].Err) })
	})
	if err != nil && fault.CodeOf(err) != fault.TopicAlreadyExists {
		return nil, fmt.Errorf("make topic %s: %w", name, err)
	}
	return s.awaitTopic(ctx, name, 1)
}

// awaitTopic waits until this node's metadata has a topic with so many partitions.
func (s *taskEnv) awaitTopic(ctx context.Context, name string, partitions int) (*placement.Topic, error) {
	return request(ctx, s, func(_ time.Time, done func(*placement.Topic, error)) {
		if t, ok := s.Port.Table().Topic(name); ok && len(t.Partitions) >= partitions {
			done(t, nil)
		} else {
			done(nil, fault.New(fault.UnknownTopicOrPartition, "this node has not heard of topic %s as it was made", name))
		}
	})
}

// positionsTopic finds or creates the offsets topic. Only its first partition is used.
func (s *taskEnv) positionsTopic(ctx context.Context) (*placement.Topic, error) {
	name := PositionsTopic(s.name)
	if t, ok := s.Port.Table().Topic(name); ok {
		return t, nil
	}
	return s.create(ctx, name, Creation{Partitions: 1, Settings: map[string]string{"cleanup.policy": "compact"}})
}
