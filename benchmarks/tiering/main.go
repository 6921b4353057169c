package main

import (
	"context"
	"flag"
	"io"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/standalone"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

const allParts = "scan,produce,move,memory,partitions"

type settings struct {
	measure.Settings
	parts               string
	mb, moveMB, localMB int64
	segmentBytes        int64
	segments            int64
	partitions          int
	idlePartitions      int
	idleFor             time.Duration
	binary, baseline    string
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.StringVar(&c.parts, "parts", allParts, "what is measured")
	flag.Int64Var(&c.mb, "mb", 1000, "megabytes that are scanned, and produced")
	flag.IntVar(&c.partitions, "partitions", 4, "partitions of those topics")
	flag.Int64Var(&c.moveMB, "move-mb", 20_000, "megabytes of the partition that moves")
	flag.Int64Var(&c.localMB, "local-mb", 200, "its local retention in megabytes")
	flag.Int64Var(&c.segmentBytes, "segment-bytes", 64<<20, "size of a segment")
	flag.Int64Var(&c.segments, "segments", 2000, "remote segments at the first measurement of memory")
	flag.StringVar(&c.binary, "binary", "", "the program to measure, in place of this checkout's")
	flag.StringVar(&c.baseline, "baseline", "", "another build, which takes turns with it in the part produce")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.idlePartitions, c.idleFor = 10_000, 5*time.Second; c.Quick {
		c.idlePartitions, c.idleFor = 20, 100*time.Millisecond
		c.mb, c.partitions, c.moveMB, c.localMB, c.segmentBytes, c.segments = 8, 2, 8, 2, 1<<20, 8
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	out := measure.NewResults(w, "tiered storage on SeaweedFS", c.Dir)
	parts := map[string]func(*bench, context.Context){
		"scan": (*bench).scan, "produce": (*bench).produce, "move": (*bench).move, "memory": (*bench).memory,
		"partitions": (*bench).manyPartitions,
	}
	return standalone.RunParts(c.parts, parts, out, func(t *standalone.TB) *bench {
		t.Cleanup(servers.StopAll)
		return &bench{settings: c, t: t, out: out, dir: dir, weed: seaweedfs.Shared(t)}
	})
}
