package restproxy

import (
	"cmp"
	"net/http"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/gateway/http/router"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
)

const v2Type = "application/vnd.kafka.v2+json"

// object is a JSON object.
type object = map[string]any

func respondV2(c *router.Call, status int, v any) error {
	if !c.Accepts(router.JSONType) || c.Accepts(v2Type) {
		c.Writer.Header().Set("Content-Type", v2Type)
	}
	return c.JSON(status, v)
}

func (c *call) okV2(v any) error { return respondV2(c.Call, http.StatusOK, v) }

func (c *call) v2Brokers() error {
	ids := []record.MemberID{}
	for _, m := range c.members() {
		ids = append(ids, m.id)
	}
	return c.okV2(object{"brokers": ids})
}

// publicTopics lists the topics that the caller may describe, without internal ones.
func (c *call) publicTopics() []broker.Topic {
	return slices.DeleteFunc(slices.Clone(c.Port.Topics(c.Who)), func(t broker.Topic) bool { return t.Internal })
}

func (c *call) v2Topics() error {
	return c.okV2(each(c.publicTopics(), func(t broker.Topic) string { return t.Name }))
}

// v2Topic includes the settings if the caller may read them.
func (c *call) v2Topic() error {
	t, err := c.topicOfPath()
	if err != nil {
		return err
	}
	configs := map[string]string{}
	if c.Port.Operations(c.Who, topicResource(t.Name)).Has(access.DescribeConfigs) {
		entries, err := c.configsOf(broker.ResourceTopic, t.Name)
		if err != nil {
			return err
		}
		for _, e := range entries {
			configs[e.Key] = e.Value
		}
	}
	return c.okV2(object{"name": t.Name, "configs": configs, "partitions": each(c.assignmentsOf(t), assignment.v2)})
}

func (c *call) v2Partitions() error {
	t, err := c.topicOfPath()
	if err != nil {
		return err
	}
	return c.okV2(each(c.assignmentsOf(t), assignment.v2))
}

func (c *call) v2Partition() error {
	t, p, err := c.partitionOfPath(unknownPartition)
	if err != nil {
		return err
	}
	return c.okV2(c.assignmentOf(t, p).v2())
}

func (c *call) v2Offsets() error {
	t, p, err := c.partitionOfPath(unknownPartition)
	if err != nil {
		return err
	}
	start, end, err := c.ends(client.TopicPartition{Topic: t.Name, Partition: p})
	if err != nil {
		return err
	}
	return c.okV2(object{"beginning_offset": start, "end_offset": end})
}

// ends returns the offset range of a partition, [start, end).
func (c *call) ends(tp client.TopicPartition) (start, end record.Offset, err error) {
	a, err := c.client().Offsets(c.Context(),
		client.OffsetQuery{Topic: tp.Topic, Partition: tp.Partition, TimestampMs: client.TimestampEarliest},
		client.OffsetQuery{Topic: tp.Topic, Partition: tp.Partition, TimestampMs: client.TimestampLatest})
	if err != nil {
		return 0, 0, err
	}
	return a[0].Offset, a[1].Offset, cmp.Or(a[0].Err, a[1].Err)
}

func (p assignment) v2() object {
	replicas := each(p.replicas, func(m record.MemberID) object {
		return object{"broker": m, "leader": m == p.leader, "in_sync": slices.Contains(p.inSync, m)}
	})
	return object{"partition": p.partition, "leader": cmp.Or(int64(p.leader), -1), "replicas": replicas}
}
