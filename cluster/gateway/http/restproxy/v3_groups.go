package restproxy

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/seek"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// groupsOfCluster skips a group that was deleted meanwhile, or that the caller may list but not describe.
func (c *call) groupsOfCluster() (data []object, err error) {
	listed, err := c.client().Groups(c.Context())
	if err != nil {
		return nil, err
	}
	for _, g := range listed {
		if !c.Port.Operations(c.Who, access.Resource{Kind: access.Group, Name: g.Name}).Has(access.Describe) {
			continue
		}
		switch d, err := c.client().DescribeGroup(c.Context(), g.Name); {
		case err == nil:
			data = append(data, c.groupData(d))
		case fault.CodeOf(err) != fault.GroupIDNotFound:
			return nil, err
		}
	}
	return data, nil
}

func (c *call) groupOfPath() (client.GroupDescription, error) {
	return c.client().DescribeGroup(c.Context(), c.PathValue("group"))
}

func (c *call) group() error {
	g, err := c.groupOfPath()
	if err != nil {
		return err
	}
	return c.ok(c.groupData(g))
}

func (c *call) groupLocator(g client.GroupDescription) locator {
	return c.root().in("consumer-groups", g.Name)
}

func (c *call) groupData(g client.GroupDescription) object {
	at := c.groupLocator(g)
	return at.resource("KafkaConsumerGroup", object{
		"consumer_group_id": g.Name, "is_simple": g.ProtocolType == "", "partition_assignor": g.Protocol,
		"state": strings.ToUpper(strings.Replace(g.State, "Rebalance", "_Rebalance", 1)), "type": "CLASSIC", "is_mixed_consumer_group": false,
		"coordinator": c.root().in("brokers", g.Coordinator).related(""), "consumers": at.related("/consumers"),
		"lag_summary": at.related("/lag-summary"),
	})
}

func (c *call) consumersOfPath() ([]object, error) {
	g, err := c.groupOfPath()
	return each(g.Members, func(m client.GroupMember) object {
		at := c.groupLocator(g).in("consumers", m.ID)
		return at.resource("KafkaConsumer", object{
			"consumer_group_id": g.Name, "consumer_id": m.ID, "instance_id": orNull(m.Instance), "client_id": m.ClientID,
			"assignments": at.related("/assignments"),
		})
	}), err
}

func (c *call) assignmentsOfPath() ([]object, error) {
	g, err := c.groupOfPath()
	if err != nil {
		return nil, err
	}
	i := slices.IndexFunc(g.Members, func(m client.GroupMember) bool { return m.ID == c.PathValue("consumer") })
	if i < 0 {
		return nil, refuse(notFound, "group %q has no consumer %.300q; GET the list to see which it has", g.Name, c.PathValue("consumer"))
	}
	m := g.Members[i]
	return each(m.Partitions, func(p client.TopicPartition) object {
		at := c.groupLocator(g).in("consumers", m.ID).in("assignments", p.Topic).in("partitions", p.Partition)
		return at.resource("KafkaConsumerAssignment", object{
			"consumer_group_id": g.Name, "consumer_id": m.ID, "topic_name": p.Topic, "partition_id": p.Partition,
			"partition": c.partitionLocator(p.Topic, p.Partition).related(""),
			"lag":       c.groupLocator(g).in("lags", p.Topic).in("partitions", p.Partition).related(""),
		})
	}), nil
}

// lag is a group's lag in a partition with a committed offset. by is zero if no member has the partition.
type lag struct {
	client.GroupOffset
	end     record.Offset
	records int64
	by      client.GroupMember
}

func (c *call) lagsOfGroup() (g client.GroupDescription, lags []lag, err error) {
	if g, err = c.groupOfPath(); err != nil {
		return g, nil, err
	}
	committed, err := c.client().GroupOffsets(c.Context(), g.Name)
	if err != nil || len(committed) == 0 {
		return g, nil, err
	}
	ends, err := c.client().Offsets(c.Context(), each(committed, func(o client.GroupOffset) client.OffsetQuery {
		return client.OffsetQuery{Topic: o.Topic, Partition: o.Partition, TimestampMs: client.TimestampLatest}
	})...)
	if err != nil {
		return g, nil, err
	}
	owners := map[client.TopicPartition]client.GroupMember{}
	for _, m := range g.Members {
		for _, p := range m.Partitions {
			owners[p] = m
		}
	}
	for i, o := range committed {
		switch end := ends[i]; {
		case o.Offset < 0, fault.CodeOf(end.Err) == fault.UnknownTopicOrPartition:
		case end.Err != nil:
			return g, nil, end.Err
		default:
			lags = append(lags, lag{o, end.Offset, seek.Lag(o.Offset, 0, end.Offset), owners[o.TopicPartition]})
		}
	}
	return g, lags, nil
}

func (c *call) lagsOfPath() ([]object, error) {
	g, lags, err := c.lagsOfGroup()
	return each(lags, func(l lag) object {
		return c.groupLocator(g).in("lags", l.Topic).in("partitions", l.Partition).resource("KafkaConsumerLag", object{
			"consumer_group_id": g.Name, "topic_name": l.Topic, "partition_id": l.Partition, "current_offset": l.Offset,
			"log_end_offset": l.end, "lag": l.records, "consumer_id": l.by.ID, "instance_id": orNull(l.by.Instance), "client_id": l.by.ClientID,
		})
	}), err
}

func (c *call) lagSummary() error {
	g, lags, err := c.lagsOfGroup()
	if err != nil {
		return err
	}
	if len(lags) == 0 {
		return refuse(notFound, "group %q has committed no offset, so it has no lag yet", g.Name)
	}
	most, total := lags[0], int64(0)
	for _, l := range lags {
		total += l.records
		if l.records > most.records {
			most = l
		}
	}
	at := c.groupLocator(g)
	consumer := at.related("/consumers")
	if most.by.ID != "" {
		consumer = at.in("consumers", most.by.ID).related("")
	}
	return c.ok(at.below("lag-summary").resource("KafkaConsumerGroupLagSummary", object{
		"consumer_group_id": g.Name, "total_lag": total, "max_lag": most.records, "max_lag_topic_name": most.Topic,
		"max_lag_partition_id": most.Partition, "max_lag_consumer_id": most.by.ID, "max_lag_instance_id": orNull(most.by.Instance),
		"max_lag_client_id": most.by.ClientID, "max_lag_consumer": consumer,
		"max_lag_partition": c.partitionLocator(most.Topic, most.Partition).related(""),
	}))
}
