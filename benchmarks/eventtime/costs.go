package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/proto/backoff"
)

// joinLatency writes a customer, then its order, and waits for the order's result. Random delays spread the writes over the
// commit interval.
func (c settings) joinLatency(ctx context.Context, repetition int) error {
	for _, q := range [][2]string{
		{"copy", "SELECT * FROM orders"}, {"join", "SELECT c.name FROM orders o JOIN customers c ON o.customer = c.id"},
	} {
		err := c.withNode(func(n node) error {
			err := n.execute(ctx, `CREATE TABLE customers (id VARCHAR PRIMARY KEY, name VARCHAR) WITH (PARTITIONS = 3);
				CREATE STREAM orders (customer VARCHAR) WITH (PARTITIONS = 3); CREATE STREAM result AS `+q[1])
			n.kafka.AddConsumeTopics("result")
			var took []time.Duration
			for i := 0; i < c.orders && err == nil; i++ {
				customer := &kgo.Record{Topic: "customers", Key: fmt.Append(nil, i), Value: []byte(`{"name":"n"}`)}
				err = errors.Join(backoff.Sleep(ctx, rand.N(100*time.Millisecond)), n.kafka.ProduceSync(ctx, customer).FirstErr())
				began := time.Now()
				order := &kgo.Record{Topic: "orders", Value: fmt.Appendf(nil, `{"customer":"%d"}`, i)}
				for err = errors.Join(err, n.kafka.ProduceSync(ctx, order).FirstErr()); err == nil && n.kafka.PollFetches(ctx).NumRecords() == 0; {
					err = ctx.Err()
				}
				took = append(took, time.Since(began))
			}
			if err == nil {
				c.out.Add(q[0], repetition, map[string]float64{"p50_ms": measure.Quantile(took, 0.5), "p99_ms": measure.Quantile(took, 0.99)})
			}
			return err
		})
		if err != nil {
			return fmt.Errorf("%s: %w", q[0], err)
		}
	}
	return nil
}

const hourly = ` AS SELECT page, count(*) AS n FROM visits WINDOW TUMBLING (SIZE 1 HOUR, GRACE PERIOD 1 MINUTE) GROUP BY page EMIT FINAL`

// replay counts stored visits on a node that has just started.
func (c settings) replay(ctx context.Context, repetition, times int) error {
	visits := times * c.history
	return c.withNode(func(n node) error {
		if err := n.execute(ctx, "CREATE STREAM visits (page INT) WITH (PARTITIONS = 6)"); err != nil {
			return err
		}
		return writeVisits(ctx, n.kafka, "visits", visits)
	}, func(n node) error {
		began, most := time.Now(), int64(0)
		err := n.execute(ctx, "CREATE TABLE hourly"+hourly)
		// One description is not a consistent snapshot, so two in a row must show no lag.
		for done := 0; done < 2 && err == nil; err = errors.Join(err, backoff.Sleep(ctx, 100*time.Millisecond)) {
			anon, memoryErr := measure.AnonymousMemory(n.Pid())
			e, explainErr := n.sql.Execute(ctx, "EXPLAIN hourly", nil)
			if most, err = max(most, anon), errors.Join(memoryErr, explainErr); err != nil {
				break
			}
			done++
			if e[0].Query.LagRecords > 0 {
				done = 0
			}
			if d := e[0].Query.Degraded; d.Records > 0 {
				err = fmt.Errorf("INVALID: the query has dropped %s", d)
			}
		}
		c.out.Add(fmt.Sprint("replay x", times), repetition, map[string]float64{
			"most_anon_mb": float64(most) / (1 << 20), "records_per_s": float64(visits) / time.Since(began).Seconds(),
		})
		return err
	})
}

// idleTasks measures the idle CPU use of five queries of 20 tasks each, whose last windows stay open.
func (c settings) idleTasks(ctx context.Context, repetition int) error {
	return c.withNode(func(n node) error {
		percent := func() (float64, error) {
			err1 := backoff.Sleep(ctx, c.idle) // until the inputs are idle, and the state databases closed
			before, err2 := measure.CPU(n.Pid())
			err3 := backoff.Sleep(ctx, c.idle)
			after, err4 := measure.CPU(n.Pid())
			return 100 * (after - before).Seconds() / c.idle.Seconds(), errors.Join(err1, err2, err3, err4)
		}
		err := n.execute(ctx, "CREATE STREAM visits (page INT) WITH (PARTITIONS = 10)")
		if err == nil {
			err = writeVisits(ctx, n.kafka, "visits", 1000)
		}
		without, err1 := percent()
		for i := 0; i < 5 && err == nil; i++ {
			err = n.execute(ctx, fmt.Sprint("CREATE TABLE hourly", i, hourly))
		}
		with, err2 := percent()
		c.out.Add("100 idle tasks", repetition, map[string]float64{"cpu_percent": with, "added_cpu_percent": with - without})
		return errors.Join(err, err1, err2)
	})
}
