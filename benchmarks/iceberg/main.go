package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

const (
	produceBatch = 20_000
	leastMemory  = 512 << 20 // that a node should get
)

type settings struct {
	measure.Settings
	records, upserts, keys int
	commits, commitRecords int
	interval, profile      time.Duration
	parts, binary, memory  string
}

// bench is what the parts share. Its methods end the part at an error.
type bench struct {
	settings
	*standalone.TB
	out *measure.Results
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.records, "records", 3_000_000, "records that are appended")
	flag.IntVar(&c.keys, "keys", 10_000_000, "keys of the larger upserted table; the smaller one has a tenth")
	flag.IntVar(&c.upserts, "upserts", 4_000_000, "records that are upserted into each")
	flag.IntVar(&c.commits, "commits", 1000, "commits before a scan")
	flag.IntVar(&c.commitRecords, "commit-records", 1000, "records of each")
	flag.DurationVar(&c.interval, "interval", 10*time.Second, "the commit interval of appends and upserts")
	flag.DurationVar(&c.profile, "profile", 0, "write cpu.pprof for this long from the start of each measurement; under three minutes")
	flag.StringVar(&c.memory, "memory", "2GiB", "the node's GOMEMLIMIT, except in the part limited; if empty, it has the machine's memory")
	flag.StringVar(&c.parts, "parts", allParts, "the parts to run")
	flag.StringVar(&c.binary, "binary", "", "the program to measure, in place of this checkout's")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

const allParts = "appends,small,large,limited,scans,apache"

var parts = map[string]func(*bench, context.Context){
	"appends": (*bench).appends, "apache": (*bench).apache, "scans": (*bench).scans,
	"small": func(b *bench, ctx context.Context) { b.upsertInto(ctx, smallTable, b.keys/10) },
	"large": func(b *bench, ctx context.Context) { b.upsertInto(ctx, largeTable, b.keys) },
	"limited": func(b *bench, ctx context.Context) {
		b.memory = fmt.Sprint(leastMemory)
		b.upsertInto(ctx, limitedTable, b.keys)
	},
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.records, c.keys, c.upserts, c.commits, c.commitRecords, c.interval = 2000, 2000, 1000, 12, 50, 500*time.Millisecond
	}
	if min(c.records, c.keys/10, c.upserts, c.commits, c.commitRecords) < 1 {
		return errors.New("-keys must be 10 at least, and the other counts positive")
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	defer servers.StopAll()
	out := measure.NewResults(w, "topics as Iceberg tables", c.Dir)
	c.Dir = dir
	if err := standalone.RunParts(c.parts, parts, out, func(t *standalone.TB) *bench { return &bench{c, t, out} }); err != nil {
		return err
	}
	compare(out, c.parts)
	return nil
}

func compare(out *measure.Results, parts string) {
	has := func(part string) bool { return strings.Contains(parts, part) }
	if has("appends") {
		out.Bar(rate, ourAppends, "≥ 300000")
	}
	if has("appends") && has("apache") {
		out.Ratio(rate, ourAppends, apacheWorker, "≥ 2")
		out.Ratio(rate, ourAppends, apacheWithBroker, "")
	}
	if has("large") {
		out.Bar(rate, largeTable, "≥ 50000")
	}
	if has("large") && has("small") {
		out.Ratio("anon_mb", largeTable, smallTable, "about 1")
	}
	if has("limited") {
		for _, subject := range []string{limitedTable + loadingPhase, limitedTable} {
			out.Bar("anon_mb", subject, fmt.Sprintf("≤ %.0f", leastMemory/1e6))
		}
	}
	for _, mode := range modes {
		for _, s := range scanQueries {
			if has("scans") {
				out.Ratio(s.figure, fmt.Sprintf("scan/%s/aged", mode), fmt.Sprintf("scan/%s/fresh", mode), "≤ 2")
			}
		}
	}
}

func (b *bench) must(err error) {
	if err != nil {
		b.Fatal(err)
	}
}

// await polls until a fact holds.
func (b *bench) await(ctx context.Context, every time.Duration, what string, fact func() bool) {
	tick := time.NewTicker(every)
	defer tick.Stop()
	for !fact() {
		select {
		case <-tick.C:
		case <-ctx.Done():
			b.Fatalf("wait until %s: %v", what, ctx.Err())
		}
	}
}
