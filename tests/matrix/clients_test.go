//go:build integration && linux

package matrix

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
)

// kafka returns a client with the manual's settings for frozen nodes.
func (u *user) kafka(opts ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(u.seeds((*node).name, kafkaPort), ",")...),
		kgo.SASL(scram.Auth{User: u.name, Pass: u.secret()}.AsSha256Mechanism()),
		kgo.DialTimeout(2 * time.Second), kgo.MetadataMinAge(time.Second),
	}, opts...)...)
}

func (u *user) grpc(ctx context.Context) (*client.Client, error) {
	return remote.Dial(ctx, u.anyUp()+grpcPort+","+u.addresses((*node).address, grpcPort), remote.WithPassword(u.name, u.secret()))
}

// records returns the committed records of a topic, by partition and offset.
func (u *user) records(ctx context.Context, topic string, opts ...kgo.Opt) (all []*kgo.Record, _ error) {
	ctx, cancel := bounded(ctx)
	defer cancel()
	c, err := u.kafka(append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords(), kgo.FetchMaxWait(time.Second))...)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ends, err := committedEnds(ctx, kadm.NewClient(c), topic)
	if err != nil {
		return nil, fmt.Errorf("list the offsets of %s: %w", topic, err)
	}
	starts := map[int32]kgo.Offset{}
	for p := range ends {
		starts[p] = kgo.NewOffset().AtStart()
	}
	c.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: starts})
	for len(ends) > 0 {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return nil, fmt.Errorf("read %s up to %v: %w", topic, ends, err)
		}
		for _, r := range fetches.Records() {
			if r.Offset+1 >= ends[r.Partition] {
				delete(ends, r.Partition)
			}
			if !r.Attrs.IsControl() {
				all = append(all, r)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b *kgo.Record) int { return cmp.Compare(a.Partition, b.Partition) })
	return all, nil
}

// committedEnds leaves out the empty partitions.
func committedEnds(ctx context.Context, admin *kadm.Client, topic string) (map[int32]int64, error) {
	var starts, ends kadm.ListedOffsets
	err := inOrder(
		func() (err error) { starts, err = admin.ListStartOffsets(ctx, topic); return err },
		func() (err error) { ends, err = admin.ListCommittedOffsets(ctx, topic); return err },
		func() error { return starts.Error() },
		func() error { return ends.Error() })
	filled := map[int32]int64{}
	for p, end := range ends[topic] {
		if end.Offset > starts[topic][p].Offset {
			filled[p] = end.Offset
		}
	}
	return filled, err
}

// lastValues returns the value of each key's last record in each partition, without deleted keys.
func lastValues(records []*kgo.Record) map[keyInPartition][]byte {
	last := map[keyInPartition][]byte{}
	for _, r := range records {
		key := keyInPartition{string(r.Key), r.Partition}
		if last[key] = r.Value; r.Value == nil {
			delete(last, key)
		}
	}
	return last
}

type keyInPartition struct {
	key       string
	partition int32
}
