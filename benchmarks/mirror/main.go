package main

import (
	"context"
	"errors"
	"flag"
	"io"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

const allParts = "backfill,lag,many,promotion"

type settings struct {
	measure.Settings
	parts, binary      string
	mb, mbPerS, topics int
	period             time.Duration
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.StringVar(&c.parts, "parts", allParts, "what is measured")
	flag.StringVar(&c.binary, "binary", "", "the program to measure, in place of this checkout's")
	flag.IntVar(&c.mb, "mb", 1000, "megabytes of a backfill")
	flag.IntVar(&c.mbPerS, "rate", 20, "megabytes per second while the lag is measured")
	flag.IntVar(&c.topics, "topics", 1000, "topics of the part many, with five partitions each")
	flag.DurationVar(&c.period, "for", 20*time.Second, "how long the lag and an idle node are watched")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.mb, c.mbPerS, c.topics, c.period = 2, 1, 5, 300*time.Millisecond
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	out := measure.NewResults(w, "a mirror of Apache Kafka, compared with MirrorMaker 2", c.Dir)
	b := bench{settings: c, out: out, dir: dir}
	if b.source, err = kafkaserver.Launch(b.kafkaOptions()); errors.Is(err, kafkaserver.ErrMissing) {
		out.Note("left out: %v", err)
		return nil
	} else if err != nil {
		return err
	}
	defer b.source.Stop()
	parts := map[string]func(bench, context.Context){
		"backfill": bench.backfill, "lag": bench.lag, "many": bench.many, "promotion": bench.promotion,
	}
	return standalone.RunParts(c.parts, parts, out, func(t *standalone.TB) bench { b.t = t; return b })
}
