package load

import (
	"context"
	"errors"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"
)

func fakeKafka(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	c, err := kfake.NewCluster(append(opts, kfake.NumBrokers(3))...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// numbered is a value of 1,000 bytes that no other number has.
func numbered(n int) []byte {
	return []byte(strings.Repeat(string([]byte{'a' + byte(n%26), 'a' + byte(n/26%26), 'a' + byte(n/676%26), 'a' + byte(n/17576)}), 250))
}

// write sends the values 0 to n-1.
func write(t *testing.T, d Kafka, topic string, n int) {
	t.Helper()
	w, err := d.Writer(patient(t), topic)
	check(t, err)
	defer w.Close()
	var all sync.WaitGroup
	for i := range n {
		all.Add(1)
		w.Send(t.Context(), numbered(i), func(err error) {
			if err != nil {
				t.Errorf("value %d: %v", i, err)
			}
			all.Done()
		})
	}
	all.Wait()
}

// expect has read give the values 0 to n-1, each once.
func expect(t *testing.T, n int, read func(context.Context, func([]byte) error) error) {
	t.Helper()
	ctx, missing := patient(t), map[string]bool{}
	for i := range n {
		missing[string(numbered(i))] = true
	}
	for len(missing) > 0 {
		check(t, read(ctx, func(value []byte) error {
			if !missing[string(value)] {
				return errors.New("twice, or never written: " + string(value[:4]))
			}
			delete(missing, string(value))
			return nil
		}))
	}
}

// Goal: what the Kafka listener writes, another client reads, and the listener itself, with every codec and acknowledgement.
// Method: three brokers of kfake, of today and of 2.4; more than a fetch brings of a partition, so that Kafka cuts batches off.
func TestKafkaDoor(t *testing.T) {
	t.Run("kfake", func(t *testing.T) { kafkaDoor(t, fakeKafka(t).ListenAddrs()...) })
	t.Run("old", func(t *testing.T) { kafkaDoor(t, fakeKafka(t, kfake.MaxVersions(kversion.V2_4_0())).ListenAddrs()...) })
}

func kafkaDoor(t *testing.T, addresses ...string) {
	const n = 6000
	codec := func(c kgo.CompressionCodec) []kgo.Opt { return []kgo.Opt{kgo.ProducerBatchCompression(c)} }
	for topic, options := range map[string][]kgo.Opt{
		"all":    nil,
		"leader": {kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite()},
		"none":   {kgo.RequiredAcks(kgo.NoAck()), kgo.DisableIdempotentWrite()},
		"gzip":   codec(kgo.GzipCompression()), "snappy": codec(kgo.SnappyCompression()),
		"lz4": codec(kgo.Lz4Compression()), "zstd": codec(kgo.ZstdCompression()),
	} {
		t.Run(topic, func(t *testing.T) {
			ctx, d := patient(t), Kafka{Brokers: addresses, Options: options}
			check(t, d.Create(ctx, 3, topic))
			if err := d.Create(ctx, 3, topic); !errors.Is(err, kerr.TopicAlreadyExists) {
				t.Errorf("made twice: %v", err)
			}
			r, err := d.ReaderFromEnd(ctx, topic)
			check(t, err)
			defer r.Close()
			write(t, d, topic, n)
			expect(t, n, r.Read)
			other, err := kgo.NewClient(kgo.SeedBrokers(addresses...), kgo.ConsumeTopics(topic))
			check(t, err)
			defer other.Close()
			expect(t, n, func(ctx context.Context, each func([]byte) error) error {
				f := other.PollFetches(ctx)
				err := f.Err()
				f.EachRecord(func(r *kgo.Record) { err = errors.Join(err, each(r.Value)) })
				return err
			})
			if length, err := d.Length(ctx, topic); length != n || err != nil {
				t.Errorf("length %d: %v", length, err)
			}
			check(t, d.Delete(ctx, topic))
		})
	}
	if _, err := (Kafka{Brokers: addresses}).Length(patient(t), "never"); !errors.Is(err, kerr.UnknownTopicOrPartition) {
		t.Errorf("a topic that is not there: %v", err)
	}
}
