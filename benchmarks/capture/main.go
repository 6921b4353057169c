package main

import (
	"errors"
	"flag"
	"io"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// The subjects.
const (
	ours     = "postgres-cdc"
	snapshot = "postgres-cdc/snapshot"
	alone    = "pg_recvlogical"
	sink     = "sql-sink"
	both     = "table to table"
	native   = "logical replication"
)

type settings struct {
	measure.Settings
	rows      int
	converter string

	binary, baseline string
	build            string // begins the subjects
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.rows, "rows", 1_000_000, "rows that are inserted, a multiple of 100")
	flag.StringVar(&c.converter, "converter", "", "the key and value converter, such as avro; by default the connectors' own")
	flag.StringVar(&c.binary, "binary", "", "the program to measure, in place of this checkout's")
	flag.StringVar(&c.baseline, "baseline", "", "another build, which takes turns with it")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.rows = 2000
	}
	if c.rows < perTransaction || c.rows%perTransaction != 0 {
		return errors.New("-rows takes a multiple of 100")
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	defer servers.StopAll()
	out := measure.NewResults(w, "change data capture into a topic, compared with pg_recvlogical", c.Dir)
	for n := range c.Repetitions {
		err := standalone.Run(func(t *standalone.TB) error { return c.repetition(t, out, n, dir) })
		if other := c; err == nil && c.baseline != "" {
			other.binary, other.build = c.baseline, "baseline/"
			err = standalone.Run(func(t *standalone.TB) error { return other.repetition(t, out, n, dir) })
		}
		if errors.Is(err, standalone.ErrMissing) {
			out.Note("left out: %v", err)
			return nil
		} else if err != nil {
			return err
		}
	}
	out.Table()
	out.Ratio("rows_per_s", ours, alone, "")
	out.Ratio("rows_per_s", both, native, "≥ 0.4")
	if c.baseline != "" {
		out.Ratio("rows_per_s", "baseline/"+both, "baseline/"+native, "")
	}
	return nil
}
