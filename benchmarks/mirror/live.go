package main

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/proto/backoff"
)

// writeAtRate sends records when they are due, whatever has been acknowledged. Each has that time as its timestamp.
func (b bench) writeAtRate(ctx context.Context, w *kafkaload.Writer, records int) error {
	var failure error
	var once sync.Once
	began, interval := time.Now(), time.Second*valueBytes/time.Duration(b.mbPerS*megabyte)
	for n := range records {
		r := w.Record()
		if r.Timestamp = began.Add(time.Duration(n) * interval); time.Until(r.Timestamp) > 0 {
			if err := backoff.Sleep(ctx, max(time.Until(r.Timestamp), 5*time.Millisecond)); err != nil { // like a producer's linger
				return err
			}
		}
		w.Client.Produce(ctx, r, func(_ *kgo.Record, err error) {
			if err != nil {
				once.Do(func() { failure = err })
			}
		})
	}
	if err := w.Client.Flush(ctx); err != nil {
		return err
	}
	return failure
}

func (b bench) recordsIn(period time.Duration) int {
	return int(period.Seconds() * float64(b.mbPerS) * megabyte / valueBytes)
}

func (b bench) lag(ctx context.Context) {
	b.repeat(func(b bench, repetition int) {
		topic, n, records := b.newTopic(ctx, fmt.Sprint("lag-", repetition), 0), b.startNode(), b.recordsIn(b.period)
		n.add(ctx, "old", topic)
		n.awaitCaughtUp(ctx, "old")
		consumer, w := b.client(n.Kafka, kgo.ConsumeTopics(topic)), b.writer(b.source.Address, topic)
		ctx, cancel := context.WithCancelCause(ctx)
		var writing sync.WaitGroup
		defer writing.Wait()
		defer cancel(nil)
		writing.Go(func() {
			if err := b.writeAtRate(ctx, w, records); err != nil {
				cancel(err)
			}
		})
		lags, next := make([]time.Duration, 0, records), [partitions]int64{}
		for len(lags) < records {
			fetches, now := consumer.PollFetches(ctx), time.Now()
			b.check(context.Cause(ctx))
			b.check(fetches.Err())
			for r := range fetches.RecordsAll() {
				if r.Offset != next[r.Partition] {
					b.t.Fatalf("INVALID: offset %d in the place of %d", r.Offset, next[r.Partition])
				}
				lags, next[r.Partition] = append(lags, now.Sub(r.Timestamp)), r.Offset+1
			}
		}
		figures := map[string]float64{"max_ms": measure.Quantile(lags, 1)}
		measure.Latencies(figures, lags)
		b.out.Add("lag", repetition, figures)
	})
	b.out.Bar("p99_ms", "lag", "< 1000")
}

func (b bench) promotion(ctx context.Context) {
	b.repeat(func(b bench, repetition int) {
		topic, n, records := b.newTopic(ctx, fmt.Sprint("promotion-", repetition), 0), b.startNode(), b.recordsIn(b.period/4)
		n.add(ctx, "old", topic)
		n.awaitCaughtUp(ctx, "old")
		b.check(b.writeAtRate(ctx, b.writer(b.source.Address, topic), records))
		stopped := time.Now()
		n.mirror(ctx, "promote", "old")
		b.check(b.writer(n.Kafka, topic).Write(ctx, partitions))
		b.out.Add("promotion", repetition, map[string]float64{"stall_s": time.Since(stopped).Seconds()})

		if got := total(ctx, b.client(n.Kafka), topic); got != records+partitions {
			b.t.Fatalf("INVALID: the promoted topic has %d of %d records", got, records+partitions)
		}
		n.mirror(ctx, "verify", "old")
	})
	b.out.Bar("stall_s", "promotion", "< 5")
}
