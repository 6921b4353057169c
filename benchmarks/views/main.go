package main

import (
	"context"
	"flag"
	"io"
	"os"
	"path/filepath"
	"regexp"

	"github.com/jackc/pgx/v5"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

type settings struct {
	measure.Settings
	events                                  int
	only, binary, baseline, flink, profiles string
}

// bench is one run of the program.
type bench struct {
	settings
	t        *standalone.TB
	ctx      context.Context
	out      *measure.Results
	dir      string
	selected *regexp.Regexp

	name      string   // of the build, in subjects
	addresses []string // of the Kafka and the PostgreSQL listener
	node      *harness.Process
	conn      *pgx.Conn
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.events, "events", 1_000_000, "Nexmark events")
	flag.StringVar(&c.only, "only", ".*", "a regular expression for the subjects, such as millstream/q7, flink/.*, eight/.* or lookup")
	flag.StringVar(&c.binary, "binary", "", "the program to measure, in place of this checkout's")
	flag.StringVar(&c.baseline, "baseline", "", "another build, which takes turns with it in Nexmark and the eight queries")
	flag.StringVar(&c.flink, "flink", filepath.Join(os.Getenv("FOREIGN_CLIENTS"), "flink", "2.2.0"), "the folder with Flink's jars")
	flag.StringVar(&c.profiles, "profiles", "", "a folder for CPU profiles of each query")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	selected, err := regexp.Compile("^(" + c.only + ")$")
	if err != nil {
		return err
	}
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.events = 5000
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	defer servers.StopAll()
	b := &bench{settings: c, ctx: context.Background(), out: measure.NewResults(w, "materialized views", c.Dir), dir: dir, selected: selected}
	return standalone.Run(func(t *standalone.TB) error {
		b.t, b.name = t, "millstream"
		b.startNode()
		b.nexmark()
		b.captured()
		b.tables()
		b.flush()
		b.tpch()
		b.out.Table()
		b.out.Ratio("select_cpu_s", "tpch/q19", "tpch/q3", "at most 3")
		b.out.Ratio("view_cpu_s", "tpch/q19", "tpch/q3", "at most 3")
		b.nexmarkRatios()
		b.out.Ratio("p50_ms", "lookup", "lookup/postgres", "at most 2")
		b.out.Ratio("p50_ms", "table-lookup", "table-lookup/postgres", "at most 2")
		b.out.Ratio("p50_ms", "table-updated", "table-updated/postgres", "at most 2")
		return nil
	})
}

// check ends the run after an error.
func (b *bench) check(err error) {
	if err != nil {
		b.t.Fatal(err)
	}
}
