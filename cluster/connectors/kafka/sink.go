package kafka

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// Sink returns the plugin kafka-sink, which writes records to another cluster that speaks Kafka's protocol.
func Sink() connect.Plugin {
	return connect.Plugin{
		Name: "kafka-sink", Doc: "Writes records to another cluster that speaks Kafka's protocol.",
		KeyConverter: "bytes", ValueConverter: "bytes",
		Keys: keys(
			connect.Key{Name: "topic.prefix", Doc: "the prefix of topic names in the other cluster"},
			connect.Key{Name: "keep.partitions", Type: connect.Bool, Default: "false", Doc: "keep the partition number; otherwise partition by key"},
			connect.Key{
				Name: "compression.type", Default: "lz4", Choices: []string{"none", "gzip", "snappy", "lz4", "zstd"}, Doc: "the compression of batches",
			},
			connect.Key{
				Name: "max.request.size", Type: connect.Int, Default: "1000012", Min: 1024, Max: 64 << 20,
				Doc: "the maximum bytes of a batch, and so of a record",
			},
		),
		Validate: func(c connect.Config) []connect.Problem {
			if prefix := c["topic.prefix"]; prefix != "" && !topicName.MatchString(prefix+"x") {
				return connect.Problemf("topic.prefix", "takes letters, digits and . _ -")
			}
			return validateConnection(c)
		},
		Check: func(ctx context.Context, t connect.Task) []connect.Problem {
			return check(ctx, t, func(*connection) []connect.Problem { return nil })
		},
		Sink: func(t connect.Task) connect.Sink {
			return &sink{task: t, known: map[string]bool{}, denied: map[string]*denial{}}
		},
	}
}

type sink struct {
	connection
	task     connect.Task
	known    map[string]bool    // topics whose partitions the client knows
	denied   map[string]*denial // by their names in the other cluster
	returned int64
	queueing responseGate
}

// responseGate keeps the client from handling responses while it is locked. Manual flushing is not enough for that, since the
// client's sender may still be awake from the previous flush.
type responseGate struct{ sync.Mutex }

// OnBrokerRead is called after a response is read and before it is handled.
func (g *responseGate) OnBrokerRead(kgo.BrokerMetadata, int16, int, time.Duration, time.Duration, error) {
	g.Lock()
	defer g.Unlock()
}

func (s *sink) Open(ctx context.Context, _ []connect.Partition) error {
	c := s.task.Config
	codec := map[string]kgo.CompressionCodec{
		"gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(), "lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[c["compression.type"]]
	options := []kgo.Opt{
		kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(int32(c.Int("max.request.size"))),
		kgo.AllowIdempotentProduceCancellation(), kgo.ManualFlushing(), kgo.MaxBufferedRecords(math.MaxInt32), // a Write is bounded
		kgo.WithHooks(&s.queueing),
	}
	if c.Bool("keep.partitions") {
		options = append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	return s.open(ctx, s.task, options...)
}

func (s *sink) Write(ctx context.Context, records []connect.Record) error {
	var refused connect.Refused
	var firsts, others []int
	for i := range records {
		switch r := &records[i]; {
		case s.isOwn(s.task) && s.task.Config["topic.prefix"]+r.Topic == r.Place.Topic:
			return connect.Fatal(fmt.Errorf("bootstrap.servers is this very cluster, and %s would be copied into itself: set topic.prefix", r.Topic))
		case s.task.Config.Bool("drop.returning") && hasLeft(r.Headers, s.clusterID):
			s.returned++
		case !topicName.MatchString(s.task.Config["topic.prefix"] + r.Topic):
			refused = append(refused, connect.Refusal{Index: i, Err: kerr.InvalidTopicException})
		case s.denied[s.task.Config["topic.prefix"]+r.Topic] != nil:
			s.hold(r)
		case !s.known[r.Topic]: // this record goes first: the client would queue the records of a new topic one by one while it sends
			s.known[r.Topic], firsts = true, append(firsts, i)
		default:
			others = append(others, i)
		}
	}
	for _, indexes := range [][]int{firsts, others} {
		if err := s.send(ctx, records, indexes, &refused); err != nil {
			return err
		}
	}
	return messages.Refusals(refused)
}

// send itself bisects what the cluster has rejected as a batch. Bisecting the whole Write would repeat the other partitions.
func (s *sink) send(ctx context.Context, records []connect.Record, indexes []int, refused *connect.Refused) error {
	indexes = slices.DeleteFunc(indexes, func(i int) bool { // denied since the Write began
		denied := len(s.denied) > 0 && s.denied[s.task.Config["topic.prefix"]+records[i].Topic] != nil
		if denied {
			s.hold(&records[i])
		}
		return denied
	})
	if len(indexes) == 0 {
		return nil
	}
	batch := make([]*kgo.Record, len(indexes))
	for i, index := range indexes {
		batch[i] = s.record(&records[index])
	}
	failures, err := s.produce(ctx, batch)
	if err != nil {
		return fmt.Errorf("write to the other cluster: %w", err)
	}
	var again []int
	for i, r := range batch {
		switch err := failures[i]; {
		case err == nil:
		case errors.Is(err, kerr.TopicAuthorizationFailed):
			s.hold(&records[indexes[i]])
		case !slices.ContainsFunc(ofRecords, func(kind error) bool { return errors.Is(err, kind) }):
			return fmt.Errorf("write %s of the other cluster: %w", r.Topic, err)
		case len(batch) == 1:
			*refused = append(*refused, connect.Refusal{Index: indexes[i], Err: err})
		default:
			again = append(again, indexes[i])
		}
	}
	for half := range slices.Chunk(again, max(1, (len(again)+1)/2)) {
		if err := s.send(ctx, records, half, refused); err != nil {
			return err
		}
	}
	return nil
}

// produce queues all records before it handles any response. An error fails everything queued for its partition, and a record
// queued later would overtake those. Its timeout covers the whole batch.
func (s *sink) produce(ctx context.Context, batch []*kgo.Record) ([]error, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, 2*messages.Timeout, errors.New("it has not taken the records within a minute"))
	defer cancel()
	defer context.AfterFunc(ctx, s.end)() // the client waits for a request in flight regardless of the context
	failures := make([]error, len(batch))
	var answers sync.WaitGroup
	answers.Add(len(batch))
	s.queueing.Lock()
	for i, r := range batch {
		s.client.Produce(ctx, r, func(_ *kgo.Record, err error) {
			failures[i] = err
			answers.Done()
		})
	}
	s.queueing.Unlock()
	if s.client.Flush(ctx) == nil {
		answers.Wait()
	}
	return failures, context.Cause(ctx)
}

// ofRecords lists the errors that a record causes.
var ofRecords = []error{kerr.MessageTooLarge, kerr.RecordListTooLarge, kerr.InvalidRecord, kerr.InvalidTimestamp}

func (s *sink) record(r *connect.Record) *kgo.Record {
	out := &kgo.Record{
		Topic: s.task.Config["topic.prefix"] + r.Topic, Partition: int32(r.Place.Number), Timestamp: r.Time,
		Key: messages.Bytes(r.Key), Value: messages.Bytes(r.Value), Headers: make([]kgo.RecordHeader, 0, len(r.Headers)+1),
	}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, kgo.RecordHeader(h))
	}
	out.Headers = append(out.Headers, kgo.RecordHeader{Key: viaHeader, Value: []byte(s.task.ClusterID)})
	return out
}

func (s *sink) Figures() map[string]int64 { return map[string]int64{"returned_records": s.returned} }
