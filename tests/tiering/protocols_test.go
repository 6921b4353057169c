//go:build integration

package tiering

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/jackc/pgx/v5"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

// scan is one read of a topic from its start.
type scan struct {
	*node
	topic string
	name  string        // unique, for a group, a queue or an application
	last  record.Offset // of each partition
	count int           // of committed records, for readers without an order
	rows  []row
	ended int // partitions

	unordered bool // the last record of a partition may overtake others
}

func (s *scan) add(r row) {
	if s.rows = append(s.rows, r); r.Offset == s.last {
		s.ended++
	}
}

// addValue is add for a reader that shows only values, which begin with their partition and offset.
func (s *scan) addValue(value string) {
	r := row{Value: value}
	_, _ = fmt.Sscanf(value, "%d %d", &r.Partition, &r.Offset) // another value fails the comparison
	s.add(r)
}

func (s *scan) more() bool { return s.ended < partitions || s.unordered && len(s.rows) < s.count }

// sort is for readers that promise no order.
func (s *scan) sort() {
	slices.SortFunc(s.rows, func(a, b row) int { return cmp.Compare(a.Offset, b.Offset) })
}

type protocol struct {
	read        func(*scan, context.Context) error
	uncommitted bool // it returns aborted records too
	codeOnly    bool // its errors have no message
}

var protocols = map[string]protocol{
	"kafka":           {read: kafka(kgo.ReadUncommitted()), uncommitted: true, codeOnly: true},
	"kafka_committed": {read: kafka(kgo.ReadCommitted()), codeOnly: true},
	"share":           {read: (*scan).shareGroup, codeOnly: true},
	"consumer":        {read: (*scan).consumer},
	"subscription":    {read: (*scan).group},
	"queue":           {read: (*scan).queue},
	"http":            {read: (*scan).http},
	"rest":            {read: (*scan).rest, uncommitted: true},
	"jetstream":       {read: (*scan).jetStream},
	"postgres":        {read: (*scan).postgres},
	"bounded":         {read: (*scan).boundedRun, codeOnly: true},
	"sink":            {read: (*scan).sink},
}

var scans atomic.Int64

// read returns the error of a protocol, or the first difference from what was written.
func (h *history) read(ctx context.Context, n *node, protocol, topic string) error {
	p, s := protocols[protocol], &scan{node: n, topic: topic, name: fmt.Sprint("scan", scans.Add(1)), last: h.end - 1, count: len(h.committed)}
	if err := p.read(s, ctx); err != nil {
		return fmt.Errorf("read %s, after %d rows: %w", topic, len(s.rows), err)
	}
	if p.uncommitted {
		return compare(s.rows, h.all)
	}
	return compare(s.rows, h.committed)
}

func kafka(level kgo.IsolationLevel) func(*scan, context.Context) error {
	return func(s *scan, ctx context.Context) error {
		c, err := kgo.NewClient(kgo.SeedBrokers(s.Kafka()), kgo.ConsumeTopics(s.topic), kgo.FetchIsolationLevel(level),
			kgo.ConsumeResetOffset(kgo.NoResetOffset().AtStart()), kgo.KeepRetryableFetchErrors())
		if err != nil {
			return err
		}
		defer c.Close()
		return s.pollKafka(ctx, c)
	}
}

func (s *scan) pollKafka(ctx context.Context, c *kgo.Client) error {
	for s.more() {
		fetches := c.PollFetches(ctx)
		fetches.EachRecord(func(r *kgo.Record) {
			s.add(row{record.Partition(r.Partition), record.Offset(r.Offset), string(r.Value)})
		})
		if err := fetches.Err(); err != nil && (!kerr.IsRetriable(err) || errors.Is(err, kerr.CorruptMessage)) {
			return err
		}
	}
	return nil
}

func (s *scan) shareGroup(ctx context.Context) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(s.Kafka()))
	if err != nil {
		return err
	}
	defer c.Close()
	settings := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: s.name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "share.auto.offset.reset", Value: new("earliest")}, {Name: "share.isolation.level", Value: new("read_committed")},
		},
	}}}
	if _, err := settings.RequestWith(ctx, c); err != nil {
		return err
	}
	member, err := kgo.NewClient(kgo.SeedBrokers(s.Kafka()), kgo.ShareGroup(s.name), kgo.ConsumeTopics(s.topic),
		kgo.KeepRetryableFetchErrors())
	if err != nil {
		return err
	}
	defer member.Close()
	defer s.sort()
	s.unordered = true
	return s.pollKafka(ctx, member)
}

func (s *scan) poll(ctx context.Context, source client.Source) error {
	for s.more() {
		records, err := source.Poll(ctx)
		if err != nil {
			return err
		}
		for _, r := range records {
			s.add(row{r.Partition, r.Offset, string(r.Value)})
		}
	}
	return nil
}

func (s *scan) consumer(ctx context.Context) error {
	c := s.client.Consumer(client.ReadCommitted, client.WithMaxWait(20*time.Millisecond))
	defer c.Close()
	if err := c.Assign(ctx, s.topic, client.FromOffset(0)); err != nil {
		return err
	}
	return s.poll(ctx, c)
}

func (s *scan) group(ctx context.Context) error {
	g, err := s.client.Group(ctx, s.name, []string{s.topic}, client.ReadCommitted, client.WithStart(client.FromEarliest()))
	if err != nil {
		return err
	}
	return errors.Join(s.poll(ctx, g), g.Close())
}

func (s *scan) queue(ctx context.Context) error {
	q := s.client.Queue(s.topic, s.name)
	err := q.Create(ctx, client.QueueConfig{AckWait: limit})
	for err == nil && len(s.rows) < s.count {
		var taken []*client.Taken
		taken, err = q.Take(ctx, 50)
		for _, r := range taken {
			s.add(row{r.Partition, r.Offset, string(r.Value)})
		}
	}
	s.sort()
	return err
}

func (s *scan) http(ctx context.Context) error {
	body, err := s.request(ctx, "GET", "/api/v1/topics/"+s.topic+"/records?contains=key", "")
	for lines := json.NewDecoder(bytes.NewReader(body)); err == nil && lines.More(); {
		var line struct {
			row
			Error json.RawMessage
		}
		if err = lines.Decode(&line); line.Error != nil {
			return errors.New(string(line.Error))
		}
		s.add(line.row)
	}
	return err
}

func (s *scan) rest(ctx context.Context) error {
	instance := "/consumers/" + s.name + "/instances/one"
	_, err := s.request(ctx, "POST", "/consumers/"+s.name, `{"name":"one","format":"binary","auto.offset.reset":"earliest"}`)
	if err == nil {
		_, err = s.request(ctx, "POST", instance+"/subscription", `{"topics":["`+s.topic+`"]}`)
	}
	for err == nil && s.more() {
		var body []byte
		var records []struct {
			row
			Value []byte
		}
		if body, err = s.request(ctx, "GET", instance+"/records?timeout=200", ""); err == nil {
			err = json.Unmarshal(body, &records)
		}
		for _, r := range records {
			s.add(row{r.Partition, r.Offset, string(r.Value)})
		}
	}
	return err
}

func (s *scan) jetStream(ctx context.Context) error {
	connection, err := nats.Connect(s.NATS())
	if err != nil {
		return err
	}
	defer connection.Close()
	js, err := jetstream.New(connection)
	for err == nil && s.more() {
		err = s.pull(ctx, js, s.ended)
	}
	return err
}

// pull reads one partition as a stream.
func (s *scan) pull(ctx context.Context, js jetstream.JetStream, p int) error {
	var c jetstream.Consumer
	err := backoff.Retry(ctx, backoff.Policy{Min: time.Second, Max: time.Second}, func() (indexing bool, err error) {
		c, err = js.CreateConsumer(ctx, fmt.Sprintf("%s~%d", s.topic, p), jetstream.ConsumerConfig{Durable: s.name, AckWait: limit})
		return err != nil && strings.Contains(err.Error(), "it goes on with that"), err
	})
	for err == nil && s.ended == p {
		var batch jetstream.MessageBatch
		if batch, err = c.Fetch(recordsPerRound); err != nil {
			break
		}
		for m := range batch.Messages() {
			meta, err := m.Metadata()
			if err != nil {
				return err
			}
			s.add(row{record.Partition(p), record.Offset(meta.Sequence.Stream - 1), string(m.Data())})
		}
		err = cmp.Or(batch.Error(), ctx.Err())
	}
	return err
}

var postgresAddress = regexp.MustCompile(`"postgres":"(127\.0\.0\.1:\d+)"`)

func (s *scan) postgres(ctx context.Context) error {
	c, err := pgx.Connect(ctx, "postgres://test@"+postgresAddress.FindStringSubmatch(s.Log())[1]+"/test?sslmode=disable")
	if err != nil {
		return err
	}
	defer func() { _ = c.Close(ctx) }()
	if _, err := c.Exec(ctx, "CREATE STREAM "+s.name+" (v text) WITH (KAFKA_TOPIC = '"+s.topic+"', VALUE_FORMAT = 'KAFKA')"); err != nil {
		return err
	}
	rows, _ := c.Query(ctx, "SELECT rowpartition, rowoffset, v FROM "+s.name+" ORDER BY rowoffset") // the rows have its error
	s.rows, err = pgx.CollectRows(rows, pgx.RowToStructByPos[row])
	return err
}

// boundedRun copies the topic with a topology, and reads the copy.
func (s *scan) boundedRun(ctx context.Context) error {
	b := topology.NewBuilder(s.name, topology.UntilEnd())
	topology.From(b, topology.NewTopic(s.topic, serde.String, serde.String)).To(topology.NewTopic(s.name, serde.String, serde.String))
	job, err := b.Build()
	if err == nil {
		err = s.run(ctx, job)
	}
	if err != nil {
		return err
	}
	c := s.client.Consumer(client.ReadCommitted)
	defer c.Close()
	if err := c.Assign(ctx, s.name, client.FromEarliest()); err != nil {
		return err
	}
	ends, err := c.Ends(ctx)
	for err == nil && !c.Reached(ends) {
		var records []client.Record
		records, err = c.Poll(ctx)
		for _, r := range records {
			s.addValue(string(r.Value))
		}
	}
	return err
}

func (s *scan) sink(ctx context.Context) error {
	_, err := s.request(ctx, "PUT", "/connectors/"+s.name+"/config", fmt.Sprintf(
		`{"connector.class":"file-sink","topics":%q,"file":%q,"key.converter":"string","value.converter":"string"}`, s.topic, s.name))
	for ; err == nil && s.more(); err = backoff.Sleep(ctx, 100*time.Millisecond) {
		if status, _ := s.request(ctx, "GET", "/connectors/"+s.name+"/status", ""); bytes.Contains(status, []byte("cannot be read")) {
			return errors.New(string(status))
		}
		text, _ := os.ReadFile(filepath.Join(s.files, s.name)) // it may not exist yet
		s.rows, s.ended = nil, 0
		for line := range strings.Lines(string(text)) {
			if value, whole := strings.CutSuffix(line, "\n"); whole {
				s.addValue(value)
			}
		}
	}
	return err
}
