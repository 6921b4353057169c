package security

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Topics lists those on which who has Describe.
func (g *Guard) Topics(who broker.Who) []broker.Topic {
	a := g.asker(who)
	if a.out != nil {
		return nil
	}
	return only(g.port.Topics(who), func(t broker.Topic) bool { return a.sees(t.Name) })
}

// Topic takes Describe on it.
func (g *Guard) Topic(who broker.Who, t broker.TopicRef) (broker.Topic, error) {
	if err := g.asker(who).needTopic(access.Describe, t.Name, t.ID); err != nil {
		return broker.Topic{}, err
	}
	return g.port.Topic(who, t)
}

// Leader is not Known without Describe on the topic. Doors ask beside other intents, so that is no refusal of its own.
func (g *Guard) Leader(who broker.Who, t broker.TopicRef, p record.Partition) broker.Leadership {
	if !g.asker(who).mayTopic(access.Describe, t.Name, t.ID) {
		return broker.Leadership{}
	}
	return g.port.Leader(who, t, p)
}

// MetadataVersion is nobody's secret.
func (g *Guard) MetadataVersion() uint64 { return g.port.MetadataVersion() }

// AutoCreate is nobody's secret. Doors make the topic by CreateTopics, in the name of their client.
func (g *Guard) AutoCreate() bool { return g.port.AutoCreate() }

// CreateTopics takes Create on each topic or on the cluster, and Read on the subjects that it binds. Settings are told to who has
// DescribeConfigs.
func (g *Guard) CreateTopics(who broker.Who, t []broker.NewTopic, validateOnly bool, deadline time.Time, done func([]broker.CreatedTopic)) {
	a := g.asker(who)
	batch[broker.NewTopic, broker.CreatedTopic]{
		check: func(t broker.NewTopic) error {
			if err := a.needCreate(t.Name); err != nil {
				return err
			}
			return a.needSubjects(t.Configs[config.KeyStream], nil)
		},
		refused: func(t broker.NewTopic, err error) broker.CreatedTopic {
			return broker.CreatedTopic{Name: t.Name, Partitions: -1, Replicas: -1, Configs: []config.Entry{}, Err: err}
		},
		ask: func(t []broker.NewTopic, done func([]broker.CreatedTopic)) {
			g.port.CreateTopics(who, t, validateOnly, deadline, done)
		},
		tell: func(t broker.NewTopic, c broker.CreatedTopic) broker.CreatedTopic {
			if !validateOnly {
				a.changed(change{"create topic", "topic", t.Name, newTopicInWords(t, c)}, c.Err)
			}
			if !a.may(access.DescribeConfigs, topicNamed(t.Name)) {
				c.Configs = []config.Entry{}
			}
			c.Err = a.discreet(t.Name, c.Err)
			return c
		},
	}.run(t, done)
}

func (a asker) needCreate(name string) error {
	if t := topicNamed(name); protected(access.Create, t) || !a.may(access.Create, theCluster) {
		return a.need(access.Create, t)
	}
	return nil
}

func newTopicInWords(t broker.NewTopic, c broker.CreatedTopic) string {
	if c.Err != nil {
		return ""
	}
	words := []string{fmt.Sprintf("partitions=%d replicas=%d", c.Partitions, c.Replicas)}
	for _, key := range slices.Sorted(maps.Keys(t.Configs)) {
		if value := t.Configs[key]; value != nil {
			words = append(words, key+"="+*value)
		}
	}
	return strings.Join(words, " ")
}

// discreet takes the names of other topics out of an error of the controller about this one.
func (a asker) discreet(topic string, err error) error {
	switch code := fault.CodeOf(err); {
	case a.super():
	case code == fault.SubjectsOverlap:
		return fault.New(code, "a subject of topic %s overlaps with one of another stream", topic).
			WithHint("a subject leads to one stream: choose another, or ask an administrator which stream has it")
	case code == fault.InvalidTopic && strings.Contains(err.Error(), " collides with "):
		return fault.New(code, "the name %s collides with another: '.' and '_' count as the same", topic).
			WithHint("choose a name that differs in more than these")
	}
	return err
}

// DeleteTopics takes Delete on each.
func (g *Guard) DeleteTopics(who broker.Who, t []broker.TopicRef, deadline time.Time, done func([]broker.DeletedTopic)) {
	a := g.asker(who)
	batch[broker.TopicRef, broker.DeletedTopic]{
		check: func(t broker.TopicRef) error { return a.needTopic(access.Delete, t.Name, t.ID) },
		refused: func(t broker.TopicRef, err error) broker.DeletedTopic {
			return broker.DeletedTopic{Name: t.Name, ID: t.ID, Err: err}
		},
		ask: func(t []broker.TopicRef, done func([]broker.DeletedTopic)) {
			g.port.DeleteTopics(who, t, deadline, done)
		},
		tell: func(t broker.TopicRef, d broker.DeletedTopic) broker.DeletedTopic {
			a.changed(change{"delete topic", "topic", cmp.Or(t.Name, a.nameOf("", t.ID)), ""}, d.Err)
			return d
		},
	}.run(t, done)
}

// CreatePartitions takes Alter on each topic.
func (g *Guard) CreatePartitions(
	who broker.Who, t []broker.MorePartitions, validateOnly bool, deadline time.Time, done func([]broker.TopicResult),
) {
	a := g.asker(who)
	batch[broker.MorePartitions, broker.TopicResult]{
		check: func(t broker.MorePartitions) error { return a.need(access.Alter, topicNamed(t.Topic)) },
		refused: func(t broker.MorePartitions, err error) broker.TopicResult {
			return broker.TopicResult{Topic: t.Topic, Err: err}
		},
		ask: func(t []broker.MorePartitions, done func([]broker.TopicResult)) {
			g.port.CreatePartitions(who, t, validateOnly, deadline, done)
		},
		tell: func(t broker.MorePartitions, r broker.TopicResult) broker.TopicResult {
			if !validateOnly {
				a.changed(change{"create partitions", "topic", t.Topic, fmt.Sprintf("partitions=%d", t.Count)}, r.Err)
			}
			return r
		},
	}.run(t, done)
}
