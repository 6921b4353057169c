package main

import (
	"context"
	"flag"
	"fmt"
	"io"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

const allParts = "local,tiered,resume,memory"

type settings struct {
	measure.Settings
	parts, profiles  string
	mb               int64
	binary, baseline string
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.StringVar(&c.parts, "parts", allParts, "what is measured")
	flag.Int64Var(&c.mb, "mb", 500, "megabytes of a backup")
	flag.StringVar(&c.binary, "binary", "", "the program to measure, in place of this checkout's")
	flag.StringVar(&c.baseline, "baseline", "", "a second program, such as release 0.3.0, which is measured in turns and without encryption")
	flag.StringVar(&c.profiles, "profiles", "", "a directory for CPU profiles of the encrypting node during backups")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.mb = 4
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	out := measure.NewResults(w, fmt.Sprintf("backups of %d MB on SeaweedFS", c.mb), c.Dir)
	parts := map[string]func(*bench, context.Context){
		"local": (*bench).localRate, "tiered": (*bench).tieredRate, "resume": (*bench).resume, "memory": (*bench).memory,
	}
	defer servers.StopAll()
	return standalone.RunParts(c.parts, parts, out, func(t *standalone.TB) *bench {
		if !c.Quick {
			t.Cleanup(servers.StopAll) // frees the disk for the next part
		}
		return &bench{settings: c, t: t, out: out, dir: dir, weed: seaweedfs.Shared(t)}
	})
}
