package main

import (
	"context"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
)

// manyClients makes each connection write single records synchronously. Then as many connections read the tail of one partition.
// Each record is written there when all readers have the previous one.
func (t *trial) manyClients(ctx context.Context) error {
	const partitions, tail = 11, 10 // the last partition stays empty until it is read
	if err := t.start(); err != nil {
		return err
	}
	if err := kafkaload.Create(ctx, t.node.Kafka, topic, partitions, nil); err != nil {
		return err
	}
	wires, hangUp, err := dial(ctx, t.node.Kafka, t.size)
	if err != nil {
		return err
	}
	defer hangUp()
	batch, rounds := batchOf(1, 100), 3*t.rounds
	err = t.step("each writes", func() error {
		return together(ctx, t.size, func(ctx context.Context, i int) (err error) {
			for n := 0; n < rounds && err == nil; n++ {
				err = wires[i].produce(ctx, i%tail, i%tail+1, batch)
			}
			return err
		})
	})
	if err != nil {
		return err
	}
	return t.step("all read one tail", func() (err error) {
		for n := int64(0); n < int64(rounds) && err == nil; n++ {
			err = together(ctx, t.size+1, func(ctx context.Context, i int) error {
				if i == t.size {
					return wires[0].produce(ctx, tail, tail+1, batch)
				}
				return wires[i].scan(ctx, tail, tail+1, cursor{next: n, end: n + 1})
			})
		}
		return err
	})
}
