//go:build integration && linux

package mirror

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/backoff"
)

const partitions = 3

// side is either cluster, as Kafka's clients see it.
type side struct {
	t       *testing.T
	brokers string
	login   []kgo.Opt
	admin   *kadm.Client
}

func newSide(t *testing.T, brokers string, login ...kgo.Opt) *side {
	s := &side{t: t, brokers: brokers, login: login}
	s.admin = kadm.NewClient(s.client())
	return s
}

// client is closed at the end of the test at the latest.
func (s *side) client(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(slices.Concat([]kgo.Opt{
		kgo.SeedBrokers(strings.Split(s.brokers, ",")...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.DialTimeout(2 * time.Second), kgo.FetchMaxWait(200 * time.Millisecond),
	}, s.login, options)...)
	check(s.t, err)
	s.t.Cleanup(c.Close)
	return c
}

// create takes settings as KEY=VALUE, and returns the name when all partitions have leaders.
func (s *side) create(topic string, settings ...string) string {
	s.t.Helper()
	configs := map[string]*string{}
	for _, setting := range settings {
		key, value, _ := strings.Cut(setting, "=")
		configs[key] = &value
	}
	_, err := s.admin.CreateTopic(inTime(s.t), partitions, -1, configs, topic)
	if !errors.Is(err, kerr.TopicAlreadyExists) { // the client repeats a request that has timed out
		check(s.t, err)
	}
	s.spans(topic)
	return topic
}

func (s *side) alter(topic, key, value string) {
	s.t.Helper()
	altered, err := s.admin.AlterTopicConfigs(inTime(s.t), []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
	check(s.t, err)
	check(s.t, altered[0].Err)
	s.awaitSetting(topic, key, value)
}

func (s *side) awaitSetting(topic, key, want string) {
	s.t.Helper()
	eventually(s.t, func() error {
		described, err := s.admin.DescribeTopicConfigs(inTime(s.t), topic)
		for _, d := range described {
			if i := slices.IndexFunc(d.Configs, func(c kadm.Config) bool { return c.Key == key }); i >= 0 {
				return differ(key, d.Configs[i].MaybeValue(), want)
			}
		}
		return errors.Join(err, fmt.Errorf("%s has no %s", topic, key))
	})
}

func (s *side) delete(topic string) {
	s.t.Helper()
	_, err := s.admin.DeleteTopic(inTime(s.t), topic)
	check(s.t, err)
}

// trim deletes the records before an offset in each partition.
func (s *side) trim(topic string, before int64) error {
	trimmed, err := s.admin.DeleteRecords(inTime(s.t), offsetsAt(topic, before, ""))
	return cmp.Or(err, trimmed.Error())
}

func offsetsAt(topic string, at int64, metadata string) (all kadm.Offsets) {
	for p := range int32(partitions) {
		all.Add(kadm.Offset{Topic: topic, Partition: p, At: at, Metadata: metadata})
	}
	return all
}

// span has a partition's first offset, and its last stable one.
type span struct{ start, end int64 }

func (s *side) trySpans(topic string) ([]span, error) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 10*time.Second)
	defer cancel()
	starts, err := s.admin.ListStartOffsets(ctx, topic)
	ends, endErr := s.admin.ListCommittedOffsets(ctx, topic)
	if err := cmp.Or(err, endErr, starts.Error(), ends.Error()); err != nil || len(ends[topic]) == 0 {
		return nil, fmt.Errorf("list the offsets of %s at %s: %w", topic, s.brokers, cmp.Or[error](err, kerr.UnknownTopicOrPartition))
	}
	spans := make([]span, len(ends[topic]))
	for p := range spans {
		spans[p] = span{starts[topic][int32(p)].Offset, ends[topic][int32(p)].Offset}
	}
	return spans, nil
}

func (s *side) spans(topic string) (spans []span) {
	s.t.Helper()
	eventually(s.t, func() (err error) { spans, err = s.trySpans(topic); return err })
	return spans
}

func (s *side) ends(topic string) (ends []int64) {
	s.t.Helper()
	for _, p := range s.spans(topic) {
		ends = append(ends, p.end)
	}
	return ends
}

// awaitSettled waits until no transaction is open. Kafka confirms a commit before it writes the markers.
func (s *side) awaitSettled(topic string) {
	s.t.Helper()
	eventually(s.t, func() error {
		ends, err := s.admin.ListEndOffsets(inTime(s.t), topic)
		for p, stable := range s.ends(topic) {
			err = errors.Join(err, differ("the last stable offset", stable, ends[topic][int32(p)].Offset))
		}
		return err
	})
}

var (
	numbered  atomic.Int64
	yesterday = time.Now().Add(-24 * time.Hour)
)

// records returns n records for each partition. All values differ, and have bytes that are no text. Their times are not the present.
func records(topic string, n int) (all []*kgo.Record) {
	for i := range n * partitions {
		id := numbered.Add(1)
		r := &kgo.Record{
			Topic: topic, Partition: int32(i % partitions), Timestamp: yesterday.Add(time.Duration(id) * 7 * time.Millisecond),
			Key: fmt.Append(nil, "key-", i/partitions%10), Value: fmt.Appendf(nil, "value-%d \x01\xfe %s", id, strings.Repeat("ab", i%40)),
		}
		if id%4 == 0 {
			r.Headers = []kgo.RecordHeader{{Key: "trace", Value: fmt.Append(nil, id)}, {Key: "null"}, {Key: "trace", Value: []byte{}}}
		}
		all = append(all, r)
	}
	return all
}

func (s *side) tryProduce(all []*kgo.Record, options ...kgo.Opt) error {
	c := s.client(options...)
	defer c.Close()
	ctx := inTime(s.t)
	defer context.AfterFunc(ctx, c.Close)() // an idempotent producer never gives up a record that it has sent
	return c.ProduceSync(ctx, all...).FirstErr()
}

func (s *side) produce(all []*kgo.Record, options ...kgo.Opt) {
	s.t.Helper()
	check(s.t, s.tryProduce(all, options...))
}

// write adds n records to each partition of the topics.
func (s *side) write(n int, topics ...string) {
	s.t.Helper()
	for _, topic := range topics {
		s.produce(records(topic, n))
	}
}

// begin leaves a transaction with some records open, and returns what ends it.
func (s *side) begin(all []*kgo.Record) (end func(kgo.TransactionEndTry)) {
	s.t.Helper()
	c := s.client(kgo.TransactionalID(fmt.Sprint("writer-", numbered.Add(1))), kgo.TransactionTimeout(10*time.Minute))
	check(s.t, c.BeginTransaction())
	check(s.t, c.ProduceSync(inTime(s.t), all...).FirstErr())
	return func(how kgo.TransactionEndTry) {
		s.t.Helper()
		check(s.t, c.EndTransaction(inTime(s.t), how))
		c.Close()
	}
}

// keepWriting writes until stop is called, which returns the number of acknowledged records. With a transactional id among the options,
// it aborts every third transaction.
func (s *side) keepWriting(topic string, options ...kgo.Opt) (stop func() int) {
	c, acked := s.client(options...), 0
	transacts := c.OptValue(kgo.TransactionalID) != (*string)(nil) && c.OptValue(kgo.TransactionalID) != ""
	running, cancel := context.WithCancel(s.t.Context())
	var done sync.WaitGroup
	done.Go(func() {
		ctx := s.t.Context()
		for round := 0; backoff.Sleep(running, 20*time.Millisecond) == nil; round++ {
			batch, commits := records(topic, 4), !transacts || round%3 != 2
			var err error
			if transacts {
				err = c.BeginTransaction()
			}
			if err = cmp.Or(err, c.ProduceSync(ctx, batch...).FirstErr()); transacts {
				err = cmp.Or(err, c.EndTransaction(ctx, kgo.TransactionEndTry(commits && err == nil)))
			}
			if err == nil && commits {
				acked += len(batch)
			}
		}
	})
	s.t.Cleanup(func() { c.Close(); done.Wait() })
	return func() int {
		s.t.Helper()
		cancel()
		abandon := context.AfterFunc(inTime(s.t), c.Close) // an idempotent producer never gives up a record that it has sent
		if done.Wait(); !abandon() {
			s.t.Fatalf("the last write to %s at %s has taken over %s", topic, s.brokers, limit)
		}
		return acked
	}
}

func (s *side) commit(group string, offsets kadm.Offsets) {
	s.t.Helper()
	eventually(s.t, func() error { return s.admin.CommitAllOffsets(inTime(s.t), group, offsets) })
}

// committed returns a group's offsets, each with its metadata.
func (s *side) committed(group string) (all []string, _ error) {
	fetched, err := s.admin.FetchOffsets(inTime(s.t), group)
	for _, o := range fetched.Sorted() {
		all = append(all, fmt.Sprintf("%s/%d@%d %q", o.Topic, o.Partition, o.At, o.Metadata))
	}
	return all, cmp.Or(err, fetched.Error())
}

// awaitGroup waits until a group has the same offsets as on another side, where it must have some.
func (s *side) awaitGroup(group string, from *side) {
	s.t.Helper()
	eventually(s.t, func() error {
		got, err := s.committed(group)
		want, wantErr := from.committed(group)
		if len(want) == 0 {
			wantErr = cmp.Or(wantErr, errors.New("the group has no offsets"))
		}
		return cmp.Or(err, wantErr, differ("the offsets of "+group, got, want))
	})
}

// consume lets a member of a group read the expected records, commit and leave. It must get those and no others.
func (s *side) consume(group string, want []*kgo.Record) {
	s.t.Helper()
	c := s.client(kgo.ConsumerGroup(group), kgo.ConsumeTopics(want[0].Topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.DisableAutoCommit())
	defer c.Close()
	check(s.t, differ("what "+group+" reads", valuesOf(poll(s.t, c, len(want))), valuesOf(want)))
	check(s.t, c.CommitUncommittedOffsets(inTime(s.t)))
}

// poll returns at least n records.
func poll(t *testing.T, c *kgo.Client, n int) (all []*kgo.Record) {
	t.Helper()
	for ctx := inTime(t); len(all) < n; {
		fetches := c.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("after %d of %d records: %v", len(all), n, err)
		}
		all = append(all, fetches.Records()...)
	}
	return all
}

// valuesOf returns the first word of each value, sorted.
func valuesOf(all []*kgo.Record) (values []string) {
	for _, r := range all {
		word, _, _ := strings.Cut(string(r.Value), " ")
		values = append(values, word)
	}
	return slices.Sorted(slices.Values(values))
}
