//go:build integration && linux

package overload

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

// manyPartitions is a client that behaves, but asks for more replicas than fit into 512 MiB, and then leaves more than that in the
// last batches of its partitions.
func manyPartitions(s *scene) {
	if s.limit <= 512*mib && s.nodes > 1 { // a single node has room for the largest topic
		_, err := s.admin.CreateTopic(s.ctx, client.NewTopic{Name: "too-wide", Partitions: 10_000})
		if !errors.Is(err, fault.PolicyViolation) {
			s.Fatalf("10,000 partitions are not refused: %v", err)
		}
	}
	const partitions, atOnce = 600, 20
	name := fmt.Sprint("wide", crowdsStarted.Add(1))
	_, err := s.admin.CreateTopic(s.ctx, client.NewTopic{Name: name, Partitions: partitions})
	s.ok(err)
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.target.Kafka()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordDeliveryTimeout(patience))
	s.ok(err)
	defer producer.Close()
	for first := 0; first < partitions; first += atOnce {
		records := make([]*kgo.Record, atOnce)
		for i := range records {
			records[i] = &kgo.Record{Topic: name, Partition: int32(first + i), Value: filler[:950_000]}
		}
		s.ok(producer.ProduceSync(s.ctx, records...).FirstErr())
		s.healthy.progress()
	}
	s.admitNewcomers()
	s.ok(s.admin.DeleteTopic(s.ctx, name))
}
