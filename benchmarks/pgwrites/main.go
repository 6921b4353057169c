package main

import (
	"errors"
	"flag"
	"io"
	"os"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
)

// The systems.
const (
	ours   = "millstream"
	theirs = "postgres"
)

type settings struct {
	measure.Settings
	rows, statements int
	binary           string
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.rows, "rows", 1_000_000, "rows that are copied")
	flag.IntVar(&c.statements, "statements", 2000, "how often UPDATE and INSERT run")
	flag.StringVar(&c.binary, "binary", "", "the program to measure, in place of this checkout's")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.rows, c.statements = 2000, 20
	}
	if c.rows < 1 || c.statements < 1 {
		return errors.New("-rows and -statements must be positive")
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	defer servers.StopAll()
	out := measure.NewResults(w, "writes and COPY through the PostgreSQL listener, compared with PostgreSQL", c.Dir)
	for n := range c.Repetitions {
		if err := c.onNode(out, n, dir); err != nil {
			return err
		}
		err := standalone.Run(func(t *standalone.TB) error {
			db := servers.Postgres(t)
			db.WithFsync(t)
			return (&workload{settings: c, system: theirs, awaitView: "SELECT 1", out: out, repetition: n}).run(db.URL())
		})
		if errors.Is(err, standalone.ErrMissing) {
			out.Note("left out: %v", err)
		} else if err != nil {
			return err
		}
	}
	out.Table()
	out.Ratio("rows_per_s", ours+"/copy from", theirs+"/copy from", "")
	out.Ratio("rows_per_s", ours+"/copy to", theirs+"/copy to", "")
	out.Ratio("rows_per_s", ours+"/copy to again", theirs+"/copy to again", "")
	out.Ratio("p50_ms", ours+"/update", theirs+"/update", "")
	out.Ratio("p50_ms", ours+"/insert", theirs+"/insert", "")
	return nil
}

func (c settings) onNode(out *measure.Results, n int, dir string) error {
	data, err := os.MkdirTemp(dir, "node")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(data) }()
	node, err := harness.Start(harness.NodeCommand(c.binary, data, "--postgres-listen", "127.0.0.1:0"))
	if err != nil {
		return err
	}
	defer node.Kill()
	w := workload{settings: c, system: ours, tableOptions: " WITH (PARTITIONS = 3)", awaitView: "FLUSH", out: out, repetition: n}
	return w.run("postgres://bench@" + node.Postgres + "/millstream?sslmode=disable")
}
