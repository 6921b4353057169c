package inprocess

import (
	"context"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// DescribeLogs implements client.Transport.
func (l local) DescribeLogs(ctx context.Context, topics []string) ([]client.TopicLogs, error) {
	found, err := l.Metadata(ctx, false, topics...)
	if err != nil || len(topics) == 0 {
		return nil, err
	}
	out := make([]client.TopicLogs, len(found))
	var wanted []broker.PartitionName
	for i, t := range found {
		out[i] = client.TopicLogs{Topic: t.Name, Err: t.Err}
		for n := range t.Partitions {
			wanted = append(wanted, broker.PartitionName{Topic: t.Name, Partition: record.Partition(n)})
		}
	}
	logs, err := broker.Await(ctx, func(done func([]broker.PartitionLog)) {
		broker.DescribeLogs(l.port(), l.who(), wanted, l.by(ctx), done)
	})
	if err != nil {
		return nil, err
	}
	for i, t := range found {
		for range t.Partitions {
			p := logs[0]
			out[i].Partitions = append(out[i].Partitions, client.PartitionLog{
				Start: p.Start, End: p.End, NewestMs: p.NewestMs, Bytes: p.Bytes, Err: p.Err, Tiering: (*client.PartitionTiering)(p.Tiering),
			})
			logs = logs[1:]
		}
	}
	return out, nil
}

// DescribeCluster implements client.Transport.
func (l local) DescribeCluster(context.Context) (client.ClusterDescription, error) {
	c := l.port().Cluster(l.who())
	d := client.ClusterDescription{ID: c.ID, Member: c.Self, Controller: c.Controller}
	for _, m := range c.Members {
		d.Members = append(d.Members, client.ClusterMember{ID: m.ID, Kafka: m.Address, Rack: m.Rack})
	}
	return d, nil
}
