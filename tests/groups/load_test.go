//go:build integration

package groups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// load writes to every partition of a topic until it is stopped.
type load struct {
	partitions int32
	stop       func()

	mu      sync.Mutex
	written map[position]content
	err     error
}

func (r *run) createTopic(topic string, partitions int32, settings map[string]*string) {
	r.Helper()
	_, err := r.admin.CreateTopic(r.Context(), partitions, 3, settings, topic)
	r.must(err)
}

// startLoad creates a topic, and writes a batch of three records to each partition ten times a second.
func (r *run) startLoad(topic string, partitions int32) {
	r.Helper()
	r.createTopic(topic, partitions, nil)
	ctx, cancel := context.WithCancel(r.Context())
	var writing sync.WaitGroup
	l := &load{partitions: partitions, written: map[position]content{}, stop: func() { cancel(); writing.Wait() }}
	r.loads = append(r.loads, l)
	r.Cleanup(l.stop)
	writing.Go(func() {
		for n, tick := int32(0), time.Tick(100*time.Millisecond); ctx.Err() == nil; <-tick {
			for range 3 * partitions {
				key := cmp.Or(map[int32]string{10: "reject", 20: "release", 30: "retry"}[n%101], "accept")
				r.client.Produce(r.Context(), &kgo.Record{Topic: topic, Partition: n % partitions, Key: []byte(key), Value: fmt.Append(nil, n)}, l.note)
				n++
			}
		}
	})
}

func (l *load) note(record *kgo.Record, err error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.written[position{partition{record.Topic, record.Partition}, record.Offset}] = contentOf(record)
	l.err = cmp.Or(l.err, err)
}

func contentOf(record *kgo.Record) content { return content{string(record.Key), string(record.Value)} }

func (r *run) partitionCount() (n int) {
	for _, l := range r.loads {
		n += int(l.partitions)
	}
	return n
}

// stopLoads returns the records that were written. All of them must have been acknowledged.
func (r *run) stopLoads() map[position]content {
	r.Helper()
	for _, l := range r.loads {
		l.stop()
	}
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	r.must(r.client.Flush(ctx))
	written := map[position]content{}
	for _, l := range r.loads {
		r.must(l.err)
		maps.Copy(written, l.written)
	}
	return written
}

// readAll returns the committed records of a topic, up to its present end.
func (r *run) readAll(topic string) (records []*kgo.Record) {
	r.Helper()
	var ends kadm.ListedOffsets
	r.await("the end offsets of "+topic, func() (err error) {
		ends, err = r.admin.ListEndOffsets(r.Context(), topic)
		return cmp.Or(err, ends.Error())
	})
	client := r.newClient(kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	defer client.Close()
	ctx, cancel := context.WithTimeout(r.Context(), limit)
	defer cancel()
	next := map[int32]int64{}
	for p, end := range ends[topic] {
		for next[p] < end.Offset {
			fetches := client.PollFetches(ctx)
			r.must(fetches.Err())
			for _, record := range fetches.Records() {
				if next[record.Partition] = record.Offset + 1; !record.Attrs.IsControl() {
					records = append(records, record)
				}
			}
		}
	}
	return records
}
