package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

const (
	parallelGets = 10
	getBytes     = 8 << 20
)

func (b *bench) scan(ctx context.Context) {
	records := b.mb * recordsPerMB
	read := func(n *node) map[string]float64 { return n.timed(b.mb, func() { n.consume(ctx, records) }) }
	local := b.newNode(ctx, b.weed.NewURL())
	local.create(ctx, b.partitions, nil)
	local.write(ctx, b.partitions, records)
	for repetition := range b.Repetitions {
		b.out.Add("scan/local", repetition, read(local))
	}
	local.remove()

	n := b.newNode(ctx, b.weed.NewURL())
	n.create(ctx, b.partitions, tiered(b.segmentBytes, "local.retention.ms", "1"))
	n.write(ctx, b.partitions, records)
	b.await(ctx, func() bool { return n.sizes(ctx).localRecords == 0 })
	n.stop()
	slow := b.weed.Proxy(b.t)
	slow.SetDelay(30 * time.Millisecond)
	narrow := b.weed.Proxy(b.t)
	narrow.SetDelay(30 * time.Millisecond)
	narrow.SetFaults(sharedLink(125 * megabyte))
	for _, way := range []struct {
		name string
		seaweedfs.S3
	}{{"direct", b.weed.S3}, {"30ms", slow.S3}, {"30ms-1gbit", narrow.S3}} {
		store := way.Open(b.t, n.url)
		b.plainGets(ctx, store) // warms the store for both
		for repetition := range b.Repetitions {
			b.out.Add("gets/"+way.name, repetition, map[string]float64{"rate_mb_s": b.plainGets(ctx, store)})
			b.check(os.RemoveAll(filepath.Join(n.data, "remote-cache")))
			n.start(ctx, way.S3)
			b.out.Add("scan/"+way.name, repetition, read(n))
			n.stop()
		}
		b.out.Ratio("rate_mb_s", "scan/"+way.name, "gets/"+way.name, "≥ 0.8")
	}
}

// sharedLink delays each range request until a link of limited bandwidth would have carried it. On loopback the limit is otherwise the
// CPUs, which the store, the node and the consumer share.
func sharedLink(bytesPerSecond int64) func(*http.Request) seaweedfs.Fault {
	var mu sync.Mutex
	var free time.Time
	return func(r *http.Request) seaweedfs.Fault {
		var first, last int64
		_, _ = fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &first, &last) // other requests are small
		mu.Lock()
		wait := max(time.Until(free), 0) + time.Duration(last+1-first)*time.Second/time.Duration(bytesPerSecond)
		free = time.Now().Add(wait)
		mu.Unlock()
		_ = backoff.Sleep(r.Context(), wait)
		return seaweedfs.NoFault
	}
}

// consume reads records from offset 0 with the client's default settings. It checks their offsets, and the client their checksums.
func (n *node) consume(ctx context.Context, records int64) {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(n.Kafka), kgo.ConsumeTopics(topic))
	n.check(err)
	defer consumer.Close()
	next := map[int32]int64{}
	for records > 0 {
		fetches := consumer.PollFetches(ctx)
		n.check(fetches.Err())
		for r := range fetches.RecordsAll() {
			if r.Offset != next[r.Partition] || len(r.Value) != valueBytes {
				n.t.Fatalf("INVALID: partition %d has %d bytes at offset %d, where %d is next", r.Partition, len(r.Value), r.Offset, next[r.Partition])
			}
			next[r.Partition]++
			records--
		}
	}
}

// plainGets downloads all objects, and returns the rate in MB/s.
func (b *bench) plainGets(ctx context.Context, store objectstore.Store) float64 {
	type byteRange struct {
		key          string
		offset, size int64
	}
	var ranges []byteRange
	var total int64
	for object, err := range store.List(ctx, "") {
		b.check(err)
		total += object.Size
		for offset := int64(0); offset < object.Size; offset += getBytes {
			ranges = append(ranges, byteRange{object.Key, offset, min(getBytes, object.Size-offset)})
		}
	}
	if total < b.mb*megabyte {
		b.t.Fatalf("INVALID: the store lists %d bytes of %d MB", total, b.mb)
	}
	var workers sync.WaitGroup
	var taken atomic.Int64
	errs, began := make([]error, parallelGets), time.Now()
	for w := range errs {
		workers.Go(func() {
			buffer := make([]byte, getBytes)
			for i := taken.Add(1) - 1; i < int64(len(ranges)) && errs[w] == nil; i = taken.Add(1) - 1 {
				errs[w] = store.Get(ctx, ranges[i].key, ranges[i].offset, buffer[:ranges[i].size])
			}
		})
	}
	workers.Wait()
	b.check(errors.Join(errs...))
	return float64(total) / megabyte / time.Since(began).Seconds()
}
