package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

// settings hold the larger size of each part; the smaller one is a tenth of it.
type settings struct {
	measure.Settings
	parts      string
	partitions int
	clients    int
	records    int           // stored, of the part bytes
	large      int           // the same of the part large
	rate       int           // records a second that come in for the copy
	flow       time.Duration // how long they come in
	rounds     int           // how often each partition or client is written to
	tail       time.Duration // how long single records are sent to a reader that waits
	binary     string        // of the node
}

// part is one experiment. run measures one size, once.
type part struct {
	size func(settings) int
	run  func(*trial, context.Context) error
	once bool // it has one size and one repetition
}

var parts = map[string]part{
	"partitions": {size: func(c settings) int { return c.partitions }, run: (*trial).manyPartitions},
	"clients":    {size: func(c settings) int { return c.clients }, run: (*trial).manyClients},
	"bytes":      {size: func(c settings) int { return c.records }, run: (*trial).stored},
	"copy":       {size: func(c settings) int { return c.rate }, run: (*trial).filteredCopy},
	"large":      {size: func(c settings) int { return c.large }, run: (*trial).stored, once: true},
}

// timeLimit bounds each trial.
const timeLimit = 30 * time.Minute

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.StringVar(&c.parts, "parts", "partitions,clients,bytes,copy", "which parts run; large is one more, and needs 35 GB")
	flag.IntVar(&c.partitions, "partitions", 10_000, "partitions, compared with a tenth of them")
	flag.IntVar(&c.clients, "clients", 1000, "connections, compared with a tenth of them")
	flag.IntVar(&c.records, "records", 10_000_000, "stored records of 200 B, compared with a tenth of them")
	flag.IntVar(&c.large, "large", 150_000_000, "stored records of the part large, which runs once")
	flag.IntVar(&c.rate, "rate", 1_000_000, "records of 100 B a second to copy, compared with a tenth of them")
	flag.DurationVar(&c.flow, "flow", 3*time.Second, "how long they come in")
	flag.IntVar(&c.rounds, "rounds", 10, "how often each partition and each client is written to")
	flag.DurationVar(&c.tail, "tail", time.Second, "how long single records are sent to a reader that waits")
	flag.StringVar(&c.binary, "binary", "", "the binary to measure; empty builds it")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	names := strings.Split(c.parts, ",")
	for _, name := range names {
		if p, ok := parts[name]; !ok {
			return fmt.Errorf("-parts: %q is none of %v", name, slices.Sorted(maps.Keys(parts)))
		} else if !c.Quick && (p.size(c) < times || c.rounds < 1) {
			return fmt.Errorf("%s: a size of %d in %d rounds, and it takes at least %d in 1", name, p.size(c), c.rounds, times)
		}
	}
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.partitions, c.clients, c.records, c.large, c.rate, c.rounds = 20, 10, 2000, 2000, 20_000, 2
		c.flow, c.tail = 50*time.Millisecond, 10*time.Millisecond
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	g := &growth{out: measure.NewResults(w, "whether costs grow faster than the work", c.Dir)}
	for _, name := range names {
		if err := c.repeat(g, dir, name); err != nil {
			return err
		}
	}
	g.out.Table()
	g.conclude(c)
	return nil
}

// repeat runs a part at its sizes, in alternating order.
func (c settings) repeat(g *growth, dir, name string) error {
	p := parts[name]
	sizes, repetitions := []int{p.size(c) / times, p.size(c)}, c.Repetitions
	if p.once {
		sizes, repetitions = sizes[1:], 1
	}
	for n := range repetitions {
		for i := range sizes {
			t := &trial{settings: c, growth: g, part: name, size: sizes[(i+n)%len(sizes)], repetition: n}
			if err := t.within(dir, p.run); err != nil {
				return fmt.Errorf("%s at %d: %w", name, t.size, err)
			}
		}
	}
	return nil
}
