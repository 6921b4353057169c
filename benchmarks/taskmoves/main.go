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
)

type settings struct {
	measure.Settings
	parts  string
	keys   int // of a large state
	lines  int // that are counted
	many   int // tasks
	asking time.Duration
}

var parts = map[string]func(settings, context.Context, *measure.Results) error{
	"moves": settings.moves, "restore": settings.restore, "queries": settings.queries, "scale": settings.scale,
}

func main() {
	runAsNode()
	c := settings{keys: 1_000_000, lines: 1_000_000, many: 100, asking: 2 * time.Second}
	c.Register(flag.CommandLine)
	flag.StringVar(&c.parts, "parts", "moves,restore,queries,scale", "which parts run; scale needs root, for control groups")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.keys, c.lines, c.many, c.asking = 1000, 1000, 9, 50*time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Duration(c.Repetitions)*5*time.Minute)
	defer cancel()
	out := measure.NewResults(w, "tasks on three nodes", c.Dir)
	for name := range strings.SplitSeq(c.parts, ",") {
		if parts[name] == nil {
			return fmt.Errorf("-parts: %q is none of %v", name, slices.Sorted(maps.Keys(parts)))
		}
		if err := parts[name](c, ctx, out); err != nil {
			return fmt.Errorf("%s: %w", name, err)
		}
	}
	out.Table()
	return nil
}
