package kafka

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	maxResponseBytes = 8 << 20 // of one fetch request, over all its partitions
	readCommitted    = 1
)

// Fetch implements host.Records. If there are no records, it may respond up to half a second before the deadline.
func (p *Port) Fetch(who caller.Who, f host.Fetch, deadline time.Time, done func(host.Fetched)) {
	began := time.Now()
	if deadline.Before(began) {
		deadline = began
	}
	p.start(deadline.Add(requestTime), func(ctx context.Context) {
		w := &waiter{Fetch: f, deadline: deadline, answered: make(chan struct{}, 1)}
		err := retry(ctx, func() error {
			return p.withLeader(ctx, f.Partition, func(broker int32) error {
				p.poller(broker).add(w)
				<-w.answered
				return w.got.Err
			})
		})
		if fault.CodeOf(err) == fault.OffsetOutOfRange { // the topic may have been created again, which TopicID must show first
			_ = p.refresh(ctx, false) // the next refresh shows it otherwise
		}
		if err != nil {
			w.got = host.Fetched{Err: err}
		} else if f.Changelog && f.From <= w.start {
			p.noteEnd(who, f.Partition, endSample{began, 0})
		}
		w.got.Release = func() {} // the garbage collector frees the bytes
		done(w.got)
	})
}

// waiter is a pending fetch.
type waiter struct {
	host.Fetch
	deadline time.Time
	answered chan struct{}

	got     host.Fetched
	start   record.Offset // of the log
	crowded bool          // the partition has records, but others filled the response
}

// pollRequest builds one fetch for the waiters, in their order as far as grouping by topic allows. Waiters of the same partition
// have the same offset.
func pollRequest(waiters []*waiter, wait time.Duration) *kmsg.FetchRequest {
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32((wait+time.Millisecond-1)/time.Millisecond), 1, maxResponseBytes
	if waiters[0].Committed {
		req.IsolationLevel = readCommitted
	}
	topics, asked := map[string]int{}, map[host.Partition]bool{}
	for _, w := range waiters {
		if asked[w.Partition] {
			continue
		}
		asked[w.Partition] = true
		i, ok := topics[w.Topic]
		if !ok {
			i, topics[w.Topic] = len(req.Topics), len(req.Topics)
			req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: w.Topic})
		}
		part := kmsg.NewFetchRequestTopicPartition()
		part.Partition, part.FetchOffset = int32(w.Number), int64(w.From)
		part.PartitionMaxBytes = int32(min(max(w.MaxBytes, 1), maxResponseBytes))
		req.Topics[i].Partitions = append(req.Topics[i].Partitions, part)
	}
	return req
}

// distribute gives each waiter its partition of a response, and reports whether any got records.
//
// Only the first partition with records is guaranteed a complete batch (KIP-74). A waiter that got none although its log has more
// is marked crowded, and goes first in the next request.
func distribute(waiters []*waiter, resp *kmsg.FetchResponse) (records bool) {
	said := make(map[host.Partition]*kmsg.FetchResponseTopicPartition, len(waiters))
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			said[host.Partition{Topic: t.Topic, Number: record.Partition(t.Partitions[i].Partition)}] = &t.Partitions[i]
			records = records || len(t.Partitions[i].RecordBatches) > 0
		}
	}
	for i, w := range waiters {
		a := said[w.Partition]
		switch w.crowded = false; {
		case a == nil:
			w.got = host.Fetched{Err: missingInResponse("partition " + nameOf(w.Partition))}
		case a.ErrorCode != 0:
			w.got = host.Fetched{Err: brokerError(a.ErrorCode, nil, "fetch %s at offset %d", nameOf(w.Partition), w.From)}
		default:
			w.take(a)
			w.crowded = w.empty() && w.behind() && records && i > 0
		}
	}
	return records
}

func (w *waiter) take(a *kmsg.FetchResponseTopicPartition) {
	w.start = record.Offset(a.LogStartOffset)
	w.got = host.Fetched{HighWatermark: record.Offset(a.HighWatermark), LastStable: record.Offset(a.LastStableOffset)}
	if a.LastStableOffset < 0 {
		w.got.LastStable = w.got.HighWatermark
	}
	var err error
	if w.got.Batches, err = readable(a.RecordBatches, a.AbortedTransactions); err != nil {
		w.got.Err = fmt.Errorf("fetch %s: %w", nameOf(w.Partition), err)
	}
}

func (w *waiter) empty() bool { return w.got.Err == nil && len(w.got.Batches) == 0 }

// behind reports whether the log has records at the waiter's offset.
func (w *waiter) behind() bool {
	if w.Committed {
		return w.From < w.got.LastStable
	}
	return w.From < w.got.HighWatermark
}

// Damage implements host.Records. The Kafka protocol does not report corrupt ranges.
func (p *Port) Damage(caller.Who, host.Partition, record.Offset) (to record.Offset, found bool) {
	return 0, false
}
