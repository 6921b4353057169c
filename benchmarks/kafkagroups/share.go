package main

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	sharePartitions = 4
	shareWorkers    = 4
	valueBytes      = 1000
)

// share writes a backlog in batches of a size, and drains it with a new share group in each round.
func (c settings) share(batchBytes int32, workerOptions ...kgo.Opt) trial {
	return func(ctx context.Context, b broker, add func(int, map[string]float64)) error {
		client, err := b.producer(ctx, sharePartitions, kgo.ProducerBatchMaxBytes(batchBytes))
		if err != nil {
			return err
		}
		defer client.Close()
		rounds := c.warmRounds + c.Repetitions
		for n := range rounds {
			if err := startAtEarliest(ctx, client, fmt.Sprint("workers-", n)); err != nil {
				return err
			}
		}
		if err := fill(ctx, client, c.records); err != nil {
			return err
		}
		for n := range rounds {
			d := &drain{broker: b, group: fmt.Sprint("workers-", n), seen: make([]atomic.Bool, c.records)}
			figures, err := d.run(ctx, workerOptions)
			if err != nil {
				return err
			}
			if n >= c.warmRounds {
				add(n-c.warmRounds, figures)
			}
		}
		return nil
	}
}

func fill(ctx context.Context, client *kgo.Client, records int) error {
	written := kgo.AbortingFirstErrPromise(client)
	for n := range records {
		value := make([]byte, valueBytes)
		_, _ = rand.Read(value) // it never fails
		client.Produce(ctx, &kgo.Record{Partition: int32(n % sharePartitions), Value: value}, written.Promise())
	}
	return errors.Join(client.Flush(ctx), written.Err())
}

func startAtEarliest(ctx context.Context, client *kgo.Client, group string) error {
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}

// drain is one share group's pass over the backlog.
type drain struct {
	broker
	group    string
	seen     []atomic.Bool // in the order of fill
	accepted atomic.Int64

	first     sync.Once // takes the next two at the first delivery
	begin     time.Time
	cpuBefore time.Duration
}

func (d *drain) run(ctx context.Context, options []kgo.Opt) (map[string]float64, error) {
	ctx, fail := context.WithCancelCause(ctx)
	var working sync.WaitGroup
	defer working.Wait()
	defer fail(nil)
	var workers []*kgo.Client
	for range shareWorkers {
		// An acknowledgement waits for the fetch in progress. With franz-go's 5 s, the last ones would measure an idle server.
		worker, err := kgo.NewClient(append(options, kgo.SeedBrokers(d.address), kgo.ShareGroup(d.group), kgo.ConsumeTopics(topic),
			kgo.FetchMaxWait(100*time.Millisecond), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
				if err := results.Error(); err != nil {
					fail(fmt.Errorf("acknowledge: %w", err))
				}
			}))...)
		if err != nil {
			return nil, err
		}
		workers = append(workers, worker)
		working.Go(func() {
			defer worker.Close()
			fail(d.work(ctx, worker))
		})
	}
	if err := await(ctx, "all records", func() bool { return d.accepted.Load() == int64(len(d.seen)) }); err != nil {
		return nil, err
	}
	for _, worker := range workers {
		if err := worker.FlushAcks(ctx); err != nil {
			fail(err)
		}
	}
	cpu, err := d.cpu()
	const tick = 10 * time.Millisecond // the resolution of CPU time
	return map[string]float64{
		"records_per_cpu_s": float64(len(d.seen)) / max(cpu-d.cpuBefore, tick).Seconds(),
		"records_per_s":     float64(len(d.seen)) / time.Since(d.begin).Seconds(),
	}, cmp.Or(context.Cause(ctx), err)
}

func (d *drain) work(ctx context.Context, worker *kgo.Client) error {
	for {
		fetches := worker.PollFetches(ctx)
		err := fetches.Err()
		if fetches.NumRecords() > 0 && err == nil {
			d.first.Do(func() {
				d.begin = time.Now()
				d.cpuBefore, err = d.cpu()
			})
		}
		if err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			if d.seen[r.Offset*sharePartitions+int64(r.Partition)].Swap(true) {
				return fmt.Errorf("offset %d of partition %d was delivered twice", r.Offset, r.Partition)
			}
			r.Ack(kgo.AckAccept)
		}
		d.accepted.Add(int64(fetches.NumRecords()))
	}
}
