package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"runtime/pprof"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/statements"
)

const (
	timeLimit = 10 * time.Minute // of the whole program
	pushes    = 5                // push queries in a repetition
)

type settings struct {
	measure.Settings
	records int
	profile string
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.records, "records", 1_000_000, "records in the topic that is read")
	flag.StringVar(&c.profile, "cpuprofile", "", "file for a profile of all runs")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) (err error) {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.records = 2000
	}
	dir, err := os.MkdirTemp(c.Dir, "sql-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	ctx, cancel := context.WithTimeout(context.Background(), timeLimit)
	defer cancel()
	m, err := cluster.Start(ctx, cluster.Config{DataDir: dir, SQL: &statements.Config{}, Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, m.Close()) }()
	b := &bench{Member: m, records: c.records, out: measure.NewResults(w, "SQL statements compared with topologies in Go", c.Dir)}
	if err := b.fill(ctx); err != nil {
		return fmt.Errorf("fill the topic: %w", err)
	}
	if c.profile != "" {
		f, err := os.Create(c.profile)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	for n := range c.Repetitions {
		if err := b.repeat(ctx, n); err != nil {
			return err
		}
	}
	b.out.Table()
	for _, q := range queries {
		b.out.Ratio("records_per_s", q.name+"/sql", q.name+"/go", q.bar)
	}
	b.out.Bar("first_row_ms", "push", "< 100")
	return nil
}

// repeat runs everything once. The two sides alternate in going first.
func (b *bench) repeat(ctx context.Context, n int) error {
	for _, q := range queries {
		var sums [2]uint64
		for i := range sides {
			s := sides[(i+n)%len(sides)]
			topic := fmt.Sprintf("%s_%s_%d", q.name, s.name, n)
			runtime.GC()
			figures, err := b.measure(ctx, q, s, topic)
			if err == nil && n == 0 {
				sums[i], err = b.checksum(ctx, topic, b.results[q.name])
			}
			if err != nil {
				return fmt.Errorf("%s: %w", topic, err)
			}
			b.out.Add(q.name+"/"+s.name, n, figures)
		}
		if sums[0] != sums[1] {
			b.out.Note("%s: INVALID: the statement and the topology have other results", q.name)
		}
	}
	for range pushes {
		took, err := b.firstRow(ctx)
		if err != nil {
			return fmt.Errorf("push: %w", err)
		}
		b.out.Add("push", n, map[string]float64{"first_row_ms": took.Seconds() * 1000})
	}
	return nil
}
