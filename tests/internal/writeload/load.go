package writeload

import (
	"context"
	"fmt"
	"hash/crc32"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// limit bounds each wait; it is generous, because the machine may be busy.
const limit = 2 * time.Minute

// The topic of the load, and its number of partitions.
const (
	Topic      = "load"
	Partitions = 3
)

// CreateTopic creates the topic of the load.
func CreateTopic(t *testing.T, address string, replicas int16, opts ...kgo.Opt) {
	t.Helper()
	c := Connect(t, address, opts...)
	defer c.Close()
	ctx, cancel := context.WithTimeout(context.Background(), limit)
	defer cancel()
	if _, err := kadm.NewClient(c).CreateTopic(ctx, Partitions, replicas, nil, Topic); err != nil {
		t.Fatal(err)
	}
}

// Connect makes a client of one node, or of several with commas.
func Connect(t *testing.T, address string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	usual := []kgo.Opt{kgo.SeedBrokers(strings.Split(address, ",")...), kgo.MetadataMinAge(100 * time.Millisecond)}
	c, err := kgo.NewClient(append(usual, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	return c
}

// Start writes until it is stopped. What is acknowledged goes into the journal.
func Start(t *testing.T, address string, round int, acked *Journal, opts ...kgo.Opt) (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	c := Connect(t, address, append([]kgo.Opt{
		kgo.DefaultProduceTopic(Topic), kgo.RequiredAcks(kgo.AllISRAcks()),
		kgo.ProducerLinger(time.Millisecond), kgo.MaxBufferedRecords(2000), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
	}, opts...)...)
	var running sync.WaitGroup
	running.Add(1)
	go func() {
		defer running.Done()
		for i := 0; ctx.Err() == nil; i++ {
			c.Produce(ctx, &kgo.Record{Value: Value(round, i)}, func(r *kgo.Record, err error) {
				if err == nil {
					acked.Add(At{Partition: r.Partition, Offset: r.Offset}, crc32.ChecksumIEEE(r.Value))
				}
			})
		}
	}()
	return func() {
		cancel()
		running.Wait()
		c.Close()
	}
}

// Value is what the producer of a round writes as its record i: checksummed, and of any length.
func Value(round, i int) []byte {
	value := fmt.Appendf(nil, "%d/%d %0*d", round, i, i%900, i)
	return fmt.Appendf(value, " %08x", crc32.ChecksumIEEE(value))
}
