//go:build integration && linux

package overload

import (
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
)

// viewOfCompressedBatches gives each task of a view a small batch that decompresses to 30 MB, in perBatch records. It must count all.
func viewOfCompressedBatches(s *scene, perBatch int) {
	const partitions, keys = 32, 2
	name := fmt.Sprint("compressed", crowdsStarted.Add(1))
	execute := func(format string) { s.ok(s.healthy.sql.Exec(s.ctx, fmt.Sprintf(format, name)).Close()) }
	_, err := s.admin.CreateTopic(s.ctx, client.NewTopic{Name: name, Partitions: partitions})
	s.ok(err)
	execute("CREATE STREAM %[1]s (k bigint) WITH (KAFKA_TOPIC = '%[1]s', VALUE_FORMAT = 'JSON')")
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.target.Kafka()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ManualFlushing(),
		kgo.ProducerBatchCompression(kgo.ZstdCompression()), kgo.ProducerBatchMaxBytes(inflatedBytes), kgo.RecordDeliveryTimeout(patience))
	s.ok(err)
	defer producer.Close()
	var values [keys][]byte
	for k := range values {
		values[k] = fmt.Appendf(nil, `{"k":%d,"text":"%s"}`, k, strings.Repeat("a", 30_000_000/perBatch))
	}
	for p := range int32(partitions) {
		var written kgo.FirstErrPromise
		for i := range perBatch {
			producer.Produce(s.ctx, &kgo.Record{Topic: name, Partition: p, Value: values[i%keys]}, written.Promise())
		}
		s.ok(producer.Flush(s.ctx))
		s.ok(written.Err())
	}
	execute("CREATE MATERIALIZED VIEW %[1]s_counts AS SELECT k, count(*) AS n FROM %[1]s GROUP BY k")
	query := fmt.Sprintf("SELECT k FROM %s_counts WHERE n = %d", name, partitions*perBatch/keys)
	s.until("the view to count every record", func() []string {
		result := s.healthy.sql.ExecParams(s.ctx, query, nil, nil, nil, nil).Read()
		if s.ok(result.Err); len(result.Rows) < keys {
			return []string{fmt.Sprint(keys-len(result.Rows), " keys")}
		}
		return nil
	})
	execute("DROP MATERIALIZED VIEW %s_counts")
	execute("DROP STREAM %s")
	s.ok(s.admin.DeleteTopic(s.ctx, name))
}
