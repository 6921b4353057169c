package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

const timeLimit = 30 * time.Minute // of the whole program

type settings struct {
	measure.Settings
	binary  string
	history int           // records of the shorter replay
	orders  int           // live records of a join
	idle    time.Duration // how long an idle node is watched
	stored  int           // records for the comparison with Kafka Streams

	dir string // of this run
	out *measure.Results
}

func main() {
	c := settings{orders: 200, idle: 20 * time.Second, stored: 30_000}
	c.Register(flag.CommandLine)
	flag.StringVar(&c.binary, "binary", "", "the server; without it this checkout is built")
	flag.IntVar(&c.history, "history", 2_000_000, "records of the shorter replay")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.history, c.orders, c.idle, c.stored = 600, 5, 100*time.Millisecond, 600
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	ctx, cancel := context.WithTimeout(context.Background(), timeLimit)
	defer cancel()
	c.dir, c.out = dir, measure.NewResults(w, "event time", c.Dir)
	for n := range c.Repetitions {
		err := errors.Join(c.joinLatency(ctx, n), c.replay(ctx, n, 1), c.replay(ctx, n, 10), c.idleTasks(ctx, n))
		if err != nil {
			return err
		}
	}
	if err := c.besideStreams(ctx); err != nil {
		return fmt.Errorf("beside Kafka Streams: %w", err)
	}
	c.out.Table()
	c.out.Note("the join adds %.0f ms at p50 (has to be ≤ 200, two commit intervals)",
		c.out.MedianOf("join", "p50_ms")-c.out.MedianOf("copy", "p50_ms"))
	c.out.Ratio("most_anon_mb", "replay x10", "replay x1", "≤ 2")
	c.out.Bar("added_cpu_percent", "100 idle tasks", "< 3")
	return nil
}
