package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/fnv"
	"os"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/sql/row"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// bench is the node with its topic.
type bench struct {
	*cluster.Member
	out     *measure.Results
	records int
	results map[string]int // how many each query has
}

// side is a way to run a query into a topic, which it creates. A run that fails reports its error to failed.
type side struct {
	name  string
	start func(b *bench, ctx context.Context, q query, topic string, failed func(error)) (stop func() error, err error)
}

var sides = []side{{"sql", (*bench).startStatement}, {"go", (*bench).startTopology}}

func (b *bench) execute(ctx context.Context, text string) ([]statements.Result, error) {
	like := map[string]string{"processing.guarantee": "at_least_once"} // as the topologies that the statements are compared with
	return b.SQL().Execute(ctx, statements.Request{Who: caller.Local("benchmark"), Text: text, Properties: like})
}

func (b *bench) startStatement(ctx context.Context, q query, topic string, _ func(error)) (stop func() error, err error) {
	made, err := b.execute(ctx, fmt.Sprintf("CREATE STREAM %s WITH (PARTITIONS = %d) AS %s", topic, partitions, q.text))
	return func() error {
		_, err := b.execute(ctx, "TERMINATE "+syntax.QuoteName(made[0].QueryID))
		return err
	}, err
}

func (b *bench) startTopology(ctx context.Context, q query, topic string, failed func(error)) (stop func() error, err error) {
	builder := topology.NewBuilder(topic)
	q.byHand(builder, topic)
	t, err := builder.Build()
	if err != nil {
		return nil, err
	}
	if _, err := b.Client().CreateTopic(ctx, client.NewTopic{Name: topic, Partitions: partitions}); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() {
		err := b.Run(ctx, t)
		if err != nil {
			failed(err)
		}
		ended <- err
	}()
	return func() error { cancel(); return <-ended }, nil
}

// measure runs a query until all its results are in the topic.
func (b *bench) measure(ctx context.Context, q query, s side, topic string) (figures map[string]float64, err error) {
	ctx, failed := context.WithCancelCause(ctx)
	defer failed(nil)
	before, err := measure.CPU(os.Getpid())
	if err != nil {
		return nil, err
	}
	begin := time.Now()
	stop, err := s.start(b, ctx, q, topic, failed)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, stop()) }()
	if err := b.await(ctx, topic, b.results[q.name]); err != nil {
		return nil, err
	}
	took := time.Since(begin)
	after, err := measure.CPU(os.Getpid())
	n := float64(b.records)
	return map[string]float64{"records_per_s": n / took.Seconds(), "cpu_us_per_record": (after - before).Seconds() * 1e6 / n}, err
}

// await returns when a topic has the given number of records.
func (b *bench) await(ctx context.Context, topic string, want int) error {
	var ask []client.OffsetQuery
	for p := range record.Partition(partitions) {
		ask = append(ask, client.OffsetQuery{Topic: topic, Partition: p, TimestampMs: client.TimestampLatest})
	}
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		ends, err := b.Client().Offsets(ctx, ask...)
		got := 0
		for _, end := range ends {
			got, err = got+int(end.Offset), errors.Join(err, end.Err)
		}
		switch {
		case err != nil || got == want:
			return err
		case got > want:
			return fmt.Errorf("it has %d results instead of %d", got, want)
		}
	}
	return context.Cause(ctx)
}

// checksum depends on the keys and the fields of all records, but on the order of neither.
func (b *bench) checksum(ctx context.Context, topic string, n int) (sum uint64, err error) {
	all, err := client.Read(ctx, b.Client(), topology.NewTopic[string, string](topic, nil, nil), client.FromEarliest(), n)
	for _, r := range all {
		var fields map[string]any
		if err := json.Unmarshal([]byte(r.Value), &fields); err != nil {
			return 0, err
		}
		h := fnv.New64a()
		_, _ = fmt.Fprint(h, r.Key, fields) // a hash never fails; maps are printed in key order
		sum += h.Sum64()
	}
	return sum, err
}

// errFlushed ends a push query at its first row.
var errFlushed = errors.New("the first row is there")

// firstRowSink is a client that disconnects after its first row.
type firstRowSink struct{ at time.Time }

func (*firstRowSink) Begin(statements.Header) error { return nil }
func (*firstRowSink) Row(row.Row, bool) error       { return nil }

func (c *firstRowSink) Flush() error {
	c.at = time.Now()
	return errFlushed
}

func (b *bench) firstRow(ctx context.Context) (time.Duration, error) {
	var c firstRowSink
	begin := time.Now()
	_, err := b.SQL().Query(ctx, statements.Request{
		Who: caller.Local("benchmark"), Text: queries[0].text + " EMIT CHANGES", Properties: map[string]string{"auto.offset.reset": "earliest"},
	}, &c)
	if c.at.IsZero() {
		return 0, errors.Join(errors.New("no row has come"), err)
	}
	return c.at.Sub(begin), nil
}
