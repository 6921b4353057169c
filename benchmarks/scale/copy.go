package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

const (
	copyTopic      = "kept"
	copyStep       = "filtered copy"
	copyPartitions = 4
	copyBatch      = 1000 // records
	copySenders    = 32   // batches in flight
	keepsOneOf     = 10

	// mostBehind is how long after the last record was due the copy may finish, and still count as keeping up.
	mostBehind = 250 * time.Millisecond
)

// copier is a node in this process, and what it has acknowledged.
type copier struct {
	node  *cluster.Member
	acked atomic.Int64
}

// filteredCopy runs the topology while t.size records a second come in through the Kafka listener.
func (t *trial) filteredCopy(ctx context.Context) (err error) {
	m, err := cluster.Start(ctx, cluster.Config{DataDir: t.data, Kafka: "127.0.0.1:0"})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	for _, name := range []string{topic, copyTopic} {
		if err := kafkaload.Create(ctx, m.KafkaAddr(), name, copyPartitions, nil); err != nil {
			return err
		}
	}
	b := topology.NewBuilder("copy")
	topology.From(b, topology.NewTopic(topic, serde.Bytes, serde.Bytes)).
		Filter(func(_, value []byte) bool { return value[0] == 0 }).
		To(topology.NewTopic(copyTopic, serde.Bytes, serde.Bytes))
	topo, err := b.Build()
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	defer stop()
	return together(ctx, 2, func(ctx context.Context, i int) error {
		if i == 0 {
			return m.Run(running, topo)
		}
		defer stop()
		return t.feed(ctx, &copier{node: m})
	})
}

// feed sends at the rate, and meanwhile samples how far the copy lags the records that are due.
func (t *trial) feed(ctx context.Context, c *copier) error {
	wires, hangUp, err := dial(ctx, c.node.KafkaAddr(), copyPartitions)
	if err != nil {
		return err
	}
	defer hangUp()
	batch := batchOf(copyBatch, 100)
	const before = copyPartitions * copyBatch // show that all tasks run
	if err := wires[0].produce(ctx, 0, copyPartitions, batch); err != nil {
		return err
	}
	if err := await(ctx, func() (bool, error) { n, err := c.passed(ctx); return n >= before, err }); err != nil {
		return err
	}
	every := time.Second * copyBatch / time.Duration(t.size)
	batches := max(1, int64(t.flow/every))
	var lags []time.Duration
	begin := time.Now()
	all, err := spent(os.Getpid(), func() error {
		return together(ctx, copySenders+1, func(ctx context.Context, i int) error {
			if i < copySenders {
				return c.send(ctx, wires[i%copyPartitions], int64(i), batches, begin, every, batch)
			}
			return await(ctx, func() (bool, error) {
				n, err := c.passed(ctx)
				done := (n - before) / copyBatch
				lags = append(lags, max(0, time.Since(begin)-time.Duration(min(done, batches-1))*every))
				return done >= batches && c.acked.Load() == batches, err
			})
		})
	})
	if err != nil {
		return err
	}
	if n, err := c.passed(ctx); err != nil || n != before+batches*copyBatch {
		return errors.Join(err, fmt.Errorf("INVALID: the copy is that of %d records, and %d came in", n, before+batches*copyBatch))
	}
	t.add(copyStep, moreWork, map[string]float64{"cpu_ms": all["server_cpu_ms"]}, map[string]float64{
		"cores": all["server_cpu_ms"] / all["took_ms"], "records_per_s": float64(batches*copyBatch) / all["took_ms"] * 1000,
		"lag_p50_ms": measure.Quantile(lags, 0.5), "lag_most_ms": measure.Quantile(lags, 1), "lag_last_ms": ms(lags[len(lags)-1]),
	})
	return nil
}

// send is one of the senders, which take the batches in turn: each when it is due, or at once if it is overdue.
func (c *copier) send(ctx context.Context, w rawClient, first, batches int64, begin time.Time, every time.Duration, batch []byte) error {
	for n := first; n < batches; n += copySenders {
		<-time.After(time.Until(begin.Add(time.Duration(n) * every)))
		p := int(n % copyPartitions)
		if err := w.produce(ctx, p, p+1, batch); err != nil {
			return err
		}
		c.acked.Add(1)
	}
	return nil
}

// passed returns how many input records the copy has processed.
func (c *copier) passed(ctx context.Context) (n int64, err error) {
	queries := make([]client.OffsetQuery, copyPartitions)
	for p := range queries {
		queries[p] = client.OffsetQuery{Topic: copyTopic, Partition: record.Partition(p), TimestampMs: client.TimestampLatest}
	}
	ends, err := c.node.Client().Offsets(ctx, queries...)
	for _, end := range ends {
		n, err = n+int64(end.Offset)*keepsOneOf, errors.Join(err, end.Err)
	}
	return n, err
}

func (g *growth) concludeCopy(c settings) {
	subject := cost{part: "copy", step: copyStep}.subject(c.rate)
	verdict, last := "keeps up", g.out.MedianOf(subject, "lag_last_ms")
	if last > ms(mostBehind) {
		verdict = "does NOT keep up"
	}
	g.out.Note("the copy %s with %d records a second: %.0f ms behind in the middle and %.0f at the end, on %.2f cores with the senders",
		verdict, c.rate, g.out.MedianOf(subject, "lag_p50_ms"), last, g.out.MedianOf(subject, "cores"))
}
