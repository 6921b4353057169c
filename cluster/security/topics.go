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

// Topics lists the topics that the caller may describe.
func (g *Guard) Topics(who broker.Who) []broker.Topic {
	a := g.authorization(who)
	if a.out != nil {
		return nil
	}
	return only(g.port.Topics(who), func(t broker.Topic) bool { return a.sees(t.Name) })
}

// Topic needs Describe on the topic.
func (g *Guard) Topic(who broker.Who, t broker.TopicRef) (broker.Topic, error) {
	if err := g.authorization(who).needTopic(access.Describe, t.Name, t.ID); err != nil {
		return broker.Topic{}, err
	}
	return g.port.Topic(who, t)
}

// Leader is not Known without Describe on the topic. Gateways call it as part of other requests, so that is not audited as a
// denial.
func (g *Guard) Leader(who broker.Who, t broker.TopicRef, p record.Partition) broker.Leadership {
	if !g.authorization(who).mayTopic(access.Describe, t.Name, t.ID) {
		return broker.Leadership{}
	}
	return g.port.Leader(who, t, p)
}

// MetadataVersion needs no permission.
func (g *Guard) MetadataVersion() uint64 { return g.port.MetadataVersion() }

// AutoCreate needs no permission. Gateways create the topic with CreateTopics, as their client.
func (g *Guard) AutoCreate() bool { return g.port.AutoCreate() }

// CreateTopics needs Create on each topic or on the cluster, and Read on the subjects that it binds. The response has the
// settings only if the caller has DescribeConfigs.
func (g *Guard) CreateTopics(who broker.Who, t []broker.NewTopic, validateOnly bool, deadline time.Time, done func([]broker.CreatedTopic)) {
	a := g.authorization(who)
	batch[broker.NewTopic, broker.CreatedTopic]{
		check: func(t broker.NewTopic) error {
			if err := a.needCreate(t.Name); err != nil {
				return err
			}
			return a.needStream(t.Name, t.Configs[config.KeyStream], &config.Stream{})
		},
		refused: func(t broker.NewTopic, err error) broker.CreatedTopic {
			return broker.CreatedTopic{Name: t.Name, Partitions: -1, Replicas: -1, Configs: []config.Entry{}, Err: err}
		},
		ask: func(t []broker.NewTopic, done func([]broker.CreatedTopic)) {
			g.port.CreateTopics(who, t, validateOnly, deadline, done)
		},
		tell: func(t broker.NewTopic, c broker.CreatedTopic) broker.CreatedTopic {
			if !validateOnly {
				a.changed(change{"create topic", "topic", t.Name, describeNewTopic(t, c)}, c.Err)
			}
			if !a.may(access.DescribeConfigs, topicNamed(t.Name)) {
				c.Configs = []config.Entry{}
			}
			c.Err = a.redact(t.Name, c.Err)
			return c
		},
	}.run(a.ownedTopics(t), done)
}

func (a authorization) needCreate(name string) error {
	if t := topicNamed(name); protected(access.Create, t) || !a.may(access.Create, theCluster) {
		return a.need(access.Create, t)
	}
	return nil
}

func describeNewTopic(t broker.NewTopic, c broker.CreatedTopic) string {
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

// redact removes the names of other topics from the controller's error about this one.
func (a authorization) redact(topic string, err error) error {
	switch code := fault.CodeOf(err); {
	case a.super():
	case code == fault.SubjectsOverlap && strings.Contains(err.Error(), " would republish "):
		return fault.New(code, "one of topic %s and another stream would republish to subjects of the other", topic).
			WithHint("choose other subjects or another destination, or ask an administrator which stream it is")
	case code == fault.SubjectsOverlap:
		return fault.New(code, "a subject of topic %s overlaps with one of another stream", topic).
			WithHint("a subject leads to one stream: choose another, or ask an administrator which stream has it")
	case code == fault.InvalidTopic && strings.Contains(err.Error(), " collides with "):
		return fault.New(code, "the name %s collides with another: '.' and '_' count as the same", topic).
			WithHint("choose a name that differs in more than these")
	}
	return err
}

// DeleteTopics needs Delete on each.
func (g *Guard) DeleteTopics(who broker.Who, t []broker.TopicRef, deadline time.Time, done func([]broker.DeletedTopic)) {
	a := g.authorization(who)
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

// CreatePartitions needs Alter on each topic.
func (g *Guard) CreatePartitions(
	who broker.Who, t []broker.MorePartitions, validateOnly bool, deadline time.Time, done func([]broker.TopicResult),
) {
	a := g.authorization(who)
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
