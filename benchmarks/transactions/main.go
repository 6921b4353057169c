package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	topic      = "load"
	partitions = 3
	timeLimit  = 2 * time.Minute // of a run, beyond what is measured
)

// settings say how long each load lasts.
type settings struct {
	measure.Settings
	warmUp  time.Duration
	seconds time.Duration // measured
	every   time.Duration // how long a transaction of produce stays open

	binary string
}

func main() {
	c := settings{warmUp: time.Second}
	c.Register(flag.CommandLine)
	flag.DurationVar(&c.seconds, "for", 5*time.Second, "how long each load is measured")
	flag.DurationVar(&c.every, "every", 100*time.Millisecond, "how long a transaction of the full load stays open")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.warmUp, c.seconds, c.every = time.Millisecond, 30*time.Millisecond, 10*time.Millisecond
	}
	_, remove, err := harness.Scratch("", &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	out := measure.NewResults(w, "Kafka's protocol with and without transactions, fsync before acknowledge", c.Dir)
	for n := range c.Repetitions {
		for i := range loads {
			l := loads[(i+n)%len(loads)]
			if err := c.measure(out, l, n); err != nil {
				return fmt.Errorf("%s: %w", l.name, err)
			}
		}
	}
	out.Table()
	out.Ratio("rate_per_s", produceWithin, producePlain, "≥ 0.9")
	out.Ratio("p50_ms", roundWithin, roundPlain, "≤ 4")
	out.Ratio("p50_ms", roundInTurn, roundPlain, "≤ 4")
	return nil
}

// measure runs one load on a node of its own.
func (c settings) measure(out *measure.Results, l load, n int) error {
	data, err := os.MkdirTemp(c.Dir, "transactions-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(data) }()
	p, err := harness.Start(harness.NodeCommand(c.binary, data))
	if err != nil {
		return err
	}
	defer p.Kill() // its directory goes with it
	ctx, cancel := context.WithTimeout(context.Background(), c.warmUp+c.seconds+timeLimit)
	defer cancel()
	if err := kafkaload.Create(ctx, p.Kafka, topic, partitions, nil); err != nil {
		return err
	}
	d, err := connect(ctx, p.Kafka, l)
	if err != nil {
		return err
	}
	defer d.Client.Close()
	if _, err := l.run(ctx, d, c.warmUp, c.every); err != nil {
		return err
	}
	figures, err := l.run(ctx, d, c.seconds, c.every)
	if err != nil {
		return err
	}
	if err := errors.Join(readBack(ctx, p.Kafka, d.Produced()), d.checkOffsets(ctx)); err != nil {
		figures["INVALID"] = 1
		out.Note("%s: INVALID: %v", l.name, err)
	}
	out.Add(l.name, n, figures)
	return nil
}

// readBack reads until it has the given number of committed records.
func readBack(ctx context.Context, address string, want int64) error {
	c, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	if err != nil {
		return err
	}
	defer c.Close()
	got := int64(0)
	for got < want && err == nil {
		f := c.PollFetches(ctx)
		got, err = got+int64(f.NumRecords()), f.Err()
	}
	if got != want {
		return errors.Join(fmt.Errorf("%d of %d records were read", got, want), err)
	}
	return nil
}
