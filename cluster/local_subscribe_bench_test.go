//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// BenchmarkSubscribe measures an in-process subscriber that reads a backlog record by record: in full responses, and in responses
// of one small batch each, where event delivery is the whole cost.
func BenchmarkSubscribe(b *testing.B) {
	m, err := Start(context.Background(), Config{DataDir: b.TempDir(), GroupRebalanceDelay: time.Millisecond})
	if err != nil {
		b.Fatal(err)
	}
	defer m.Close()
	const partitions, each = 4, 5000
	if _, err := m.Client().CreateTopic(b.Context(), client.NewTopic{Name: "t", Partitions: partitions}); err != nil {
		b.Fatal(err)
	}
	var writers sync.WaitGroup
	for i := range 64 { // each record is a batch of its own
		writers.Go(func() {
			for n := i; n < partitions*each; n += 64 {
				r := client.Record{Topic: "t", Value: make([]byte, 100)}.At(record.Partition(n % partitions))
				if _, err := m.Client().Produce(b.Context(), r); err != nil {
					b.Error(err)
					return
				}
			}
		})
	}
	writers.Wait()
	for _, most := range []int{1 << 20, 1} {
		b.Run(fmt.Sprintf("bytes=%d", most), func(b *testing.B) {
			b.ReportAllocs()
			for round := 0; b.Loop(); round++ {
				takeAll(b, m, fmt.Sprint(b.Name(), b.N, round), most, partitions*each)
			}
			b.ReportMetric(float64(b.N*partitions*each)/b.Elapsed().Seconds(), "records/s")
		})
	}
}

// takeAll joins a new group and reads until it has n records.
func takeAll(b *testing.B, m *Member, group string, most, n int) {
	b.Helper()
	r := client.SubscribeRequest{
		Group: group, Topics: []string{"t"}, Start: client.TimestampEarliest, Credit: 1 << 20, MaxPartitionBytes: most,
	}
	sub, err := m.local.Transport("").Subscribe(b.Context(), r)
	if err != nil {
		b.Fatal(err)
	}
	for got := 0; got < n; {
		e, err := sub.Receive(b.Context())
		if err != nil {
			b.Fatal(err)
		}
		if e, ok := e.(client.GroupRecords); ok {
			got += int(e.Next - e.From)
			e.Free()
			sub.Credit(e.Bytes)
		}
	}
	if err := sub.Close(b.Context()); err != nil {
		b.Fatal(err)
	}
}
