package main

import (
	"context"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
)

const (
	producePlain  = "produce/idempotent"
	produceWithin = "produce/transactions"
	roundPlain    = "round/acks=all"
	roundWithin   = "round/transaction"
	roundInTurn   = "round/transaction/in turn"

	name = "bench" // of the transactional id, and of the group
)

// load is one way to drive a node.
type load struct {
	name       string
	valueBytes int
	transacts  bool
	round      func(*driver, context.Context) error // nil: produce at full speed
}

var loads = []load{
	{producePlain, 1000, false, nil},
	{produceWithin, 1000, true, nil},
	{roundPlain, 100, false, (*driver).one},
	{roundWithin, 100, true, func(d *driver, ctx context.Context) error {
		written := make(chan error, 1)
		go func() { written <- d.one(ctx) }()
		return errors.Join(d.commitOffsets(ctx), <-written)
	}},
	{roundInTurn, 100, true, func(d *driver, ctx context.Context) error {
		if err := d.one(ctx); err != nil {
			return err
		}
		return d.commitOffsets(ctx)
	}},
}

// driver is the client of one load.
type driver struct {
	*kafkaload.Writer
	topicID  [16]byte
	position int64 // that was sent last; 0: none
}

func connect(ctx context.Context, address string, l load) (*driver, error) {
	opts := []kgo.Opt{kgo.RecordRetries(5)} // the first transaction on a node waits for topics to be created
	if l.transacts {
		opts = append(opts, kgo.TransactionalID(name))
	}
	w, err := kafkaload.NewWriter(address, topic, partitions, l.valueBytes, opts...)
	if err != nil {
		return nil, err
	}
	topics, err := kadm.NewClient(w.Client).ListTopics(ctx, topic)
	if err != nil {
		w.Client.Close()
		return nil, err
	}
	return &driver{Writer: w, topicID: topics[topic].ID}, nil
}

// run drives for a time, and at least one transaction or round.
func (l load) run(ctx context.Context, d *driver, span, every time.Duration) (map[string]float64, error) {
	if !l.transacts {
		every = span
	}
	var took []time.Duration
	begin, before := time.Now(), d.Produced()
	for at := begin; len(took) == 0 || at.Sub(begin) < span; at = time.Now() {
		if err := l.step(ctx, d, every); err != nil {
			return nil, err
		}
		took = append(took, time.Since(at))
	}
	figures := map[string]float64{}
	if l.round == nil {
		figures["rate_per_s"] = float64(d.Produced()-before) / time.Since(begin).Seconds()
	} else {
		measure.Latencies(figures, took)
	}
	return figures, nil
}

// step runs one round, or produces at full speed for a time; in a transaction, if the load uses them.
func (l load) step(ctx context.Context, d *driver, span time.Duration) (err error) {
	if l.transacts {
		if err := d.Client.BeginTransaction(); err != nil {
			return err
		}
	}
	if l.round != nil {
		err = l.round(d, ctx)
	} else {
		open, cancel := context.WithTimeout(ctx, span)
		defer cancel()
		err = d.Write(open, math.MaxInt64)
	}
	if err != nil || !l.transacts {
		return err
	}
	return d.Client.EndTransaction(ctx, kgo.TryCommit)
}

// one writes a record to each partition.
func (d *driver) one(ctx context.Context) error { return d.Write(ctx, partitions) }

// commitOffsets adds the next offset of each partition to the open transaction, without a group member id.
func (d *driver) commitOffsets(ctx context.Context) (err error) {
	req := kmsg.NewPtrTxnOffsetCommitRequest()
	req.TransactionalID, req.Group, req.Generation = name, name, -1
	if req.ProducerID, req.ProducerEpoch, err = d.Client.ProducerID(ctx); err != nil {
		return err
	}
	d.position++
	t := kmsg.TxnOffsetCommitRequestTopic{Topic: topic, TopicID: d.topicID}
	for p := range int32(partitions) {
		t.Partitions = append(t.Partitions, kmsg.TxnOffsetCommitRequestTopicPartition{Partition: p, Offset: d.position, LeaderEpoch: -1})
	}
	req.Topics = append(req.Topics, t)
	resp, err := req.RequestWith(ctx, d.Client)
	if err != nil {
		return err
	}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
				return fmt.Errorf("commit the offset of partition %d: %w", p.Partition, err)
			}
		}
	}
	return nil
}

// checkOffsets checks that the group's committed offsets are those of the last transaction.
func (d *driver) checkOffsets(ctx context.Context) error {
	if d.position == 0 {
		return nil
	}
	all, err := kadm.NewClient(d.Client).FetchOffsets(kadm.RequireStable(ctx), name)
	if err != nil {
		return err
	}
	for p := range int32(partitions) {
		if o, _ := all.Lookup(topic, p); o.At != d.position {
			return errors.Join(fmt.Errorf("the group is at %d in partition %d, not at %d", o.At, p, d.position), o.Err)
		}
	}
	return nil
}
