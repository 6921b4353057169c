//go:build integration && linux

package overload

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/fault"
)

// manyPartitions is a client that behaves, but asks for more replicas than fit into 512 MiB, and then leaves more than that in the
// last batches of its partitions.
func manyPartitions(s *scene) {
	small := s.limit <= 512*mib && s.inCgroup // GOMEMLIMIT alone refuses no object
	if small && s.nodes > 1 {                 // a single node has room for the largest topic
		_, err := s.admin.CreateTopic(s.ctx, client.NewTopic{Name: "too-wide", Partitions: 10_000})
		if !errors.Is(err, fault.PolicyViolation) {
			s.Fatalf("10,000 partitions are not refused: %v", err)
		}
	}
	if small && s.nodes == 1 {
		widestView(s)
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

// widestView asks for a view over 600 partitions, and then for ever narrower ones. The first that is accepted must count exactly.
func widestView(s *scene) {
	execute := func(format, name string) error { return s.healthy.sql.Exec(s.ctx, fmt.Sprintf(format, name)).Close() }
	for _, partitions := range []int{600, 150, 135, 120, 105, 90, 75, 60} {
		name := fmt.Sprint("events", crowdsStarted.Add(1))
		_, err := s.admin.CreateTopic(s.ctx, client.NewTopic{Name: name, Partitions: partitions})
		s.ok(err)
		s.ok(execute("CREATE STREAM %[1]s (k bigint) WITH (KAFKA_TOPIC = '%[1]s', VALUE_FORMAT = 'JSON')", name))
		err = execute("CREATE MATERIALIZED VIEW %[1]s_counts AS SELECT k, count(*) AS n FROM %[1]s GROUP BY k", name)
		switch {
		case err == nil && partitions == 600:
			s.Fatalf("a view over %d partitions is not refused", partitions)
		case err == nil:
			s.Logf("a view over %d partitions is accepted", partitions)
			countInEveryTask(s, name, partitions)
			s.ok(execute("DROP MATERIALIZED VIEW %s_counts", name))
		case !strings.Contains(err.Error(), "MiB for applications"):
			s.ok(err)
		}
		s.ok(execute("DROP STREAM %s", name))
		s.ok(s.admin.DeleteTopic(s.ctx, name))
		if err == nil {
			return
		}
	}
	s.Fatalf("every view is refused")
}

// countInEveryTask writes each key once to each partition, and waits until the topic's view has exactly that.
func countInEveryTask(s *scene, name string, partitions int) {
	const keys = 500
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.target.Kafka()), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.RecordDeliveryTimeout(patience))
	s.ok(err)
	defer producer.Close()
	records := make([]*kgo.Record, keys*partitions)
	for i := range records {
		records[i] = &kgo.Record{Topic: name, Partition: int32(i % partitions), Value: fmt.Appendf(nil, `{"k":%d}`, i/partitions)}
	}
	s.ok(producer.ProduceSync(s.ctx, records...).FirstErr())
	query := fmt.Sprintf("SELECT k, n FROM %s_counts WHERE n >= %d", name, partitions)
	s.healthy.await(patience, "the widest view to count every record", func() bool {
		result := s.healthy.sql.ExecParams(s.ctx, query, nil, nil, nil, nil).Read()
		s.ok(result.Err)
		for _, r := range result.Rows {
			if string(r[1]) != fmt.Sprint(partitions) {
				s.Fatalf("key %s is counted %s times, want %d", r[0], r[1], partitions)
			}
		}
		return len(result.Rows) == keys
	})
	s.healthy.progress()
}
