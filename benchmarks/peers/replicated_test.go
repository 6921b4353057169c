package main

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// Goal: three nodes are measured and profiled, and Kafka is not started where no subject needs it. Method: tiny sizes; a Kafka that
// runs would show in the figure of its idle CPU.
func TestQuickReplicated(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "profiles")
	out := quick(t, replicatedSet, "(produce/1KB/8p|consume).*millstream", func(c *settings) { c.profiles = dir })
	if !strings.Contains(out, `"subject":"replicated/consume/1KB/8p/fsync/millstream-kafka"`) || strings.Contains(out, "idle_kafka_cores") {
		t.Error(out)
	}
	paths, err := filepath.Glob(filepath.Join(dir, "replicated-*-turn0-node?.pprof"))
	if err != nil || len(paths) != 2*nodeCount {
		t.Fatalf("profiles %v: %v", paths, err)
	}
	for _, path := range paths {
		packed, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		r, err := gzip.NewReader(bytes.NewReader(packed))
		if err != nil {
			t.Fatal(err)
		}
		if profile, err := io.ReadAll(r); err != nil || !bytes.Contains(profile, []byte("nanoseconds")) {
			t.Errorf("%s is no whole CPU profile: %v", path, err)
		}
	}
}

// Goal: records are read back after a restart, also from a baseline. Method: tiny sizes, and this program as both binaries.
func TestQuickCatchUp(t *testing.T) {
	out := quick(t, replicatedSet, "catch-up/cold/8p.*millstream", func(c *settings) { c.baseline = os.Args[0] })
	if !strings.Contains(out, "millstream-kafka / replicated/catch-up/cold/8p/fsync/millstream-baseline = ") {
		t.Error(out)
	}
}

// Goal: the same compared with three brokers, with both clients. Method: tiny sizes; skipped without Java or the jars.
func TestQuickReplicatedKafka(t *testing.T) {
	if why := cmp.Or(noApache(), noPerfTool()); why != "" {
		t.Skip(why)
	}
	out := quick(t, replicatedSet, "(produce|perf-test)/1KB/8p|end-to-end.*(millstream|default)")
	for _, want := range []string{
		"server_cpu_s_per_m replicated/produce/1KB/8p/fsync/millstream-kafka / replicated/produce/1KB/8p/fsync/apache-kafka-flush = ",
		"rate_per_s replicated/perf-test/1KB/8p/fsync/millstream-kafka / replicated/perf-test/1KB/8p/page-cache/apache-kafka-default = ",
		"# ratio p99_ms replicated/end-to-end/1KB/100p/fsync/millstream-kafka / ", "idle_kafka_cores", "jit_share",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
}

// Goal: the check of what kafka-producer-perf-test wrote finds other values and another count. Method: after a valid run, it is
// given runs that did not take place.
func TestPerfToolFindsFaults(t *testing.T) {
	if why := noPerfTool(); why != "" {
		t.Skip(why)
	}
	c := settings{Settings: measure.Settings{Dir: t.TempDir()}, binary: os.Args[0], children: &children{}}
	defer c.children.endAll()
	tool, l := &perfTool{settings: c}, drive.Load{Partitions: 2, ValueBytes: 100, Records: 80}
	if err := c.serveNodes(func(s drive.Server) error {
		_, err := tool.produce(context.Background(), s, l) // runs of 10, 80, 10 and 80 records
		for want, runs := range map[string][]int64{"checksums": {180}, "the topic has 180": {10, 80, 80}} {
			var invalid *drive.Invalid
			if err := tool.readBack(t.Context(), s.Door.(spreadDoor), l, runs); !errors.As(err, &invalid) || !strings.Contains(err.Error(), want) {
				t.Errorf("runs of %v: %v, want %q", runs, err, want)
			}
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
}

// Goal: order is demanded within a partition, and only there. Method: made-up records.
func TestPartitionOrder(t *testing.T) {
	order := partitionOrder{}
	for _, r := range []struct {
		partition int32
		sequence  int64
		valid     bool
	}{{1, 1, true}, {1, 3, true}, {0, 0, true}, {0, 4, true}, {0, 2, false}, {1, 3, false}} {
		if err := order.take(r.partition, load.Mark{Sequence: r.sequence}); (err == nil) != r.valid {
			t.Errorf("%+v: %v", r, err)
		}
	}
}

// Goal: the compilers' share is taken out of the CPU figure of the measured part, and of no other. Method: made-up figures.
func TestWithoutCompilers(t *testing.T) {
	wrote, read := map[string]float64{"server_cpu_s_per_m": 8, "consume_cpu_s_per_m": 4}, map[string]float64{"consume_cpu_s_per_m": 4}
	withoutCompilers(wrote, 0.25)
	withoutCompilers(read, 0.25)
	if wrote["server_cpu_s_per_m"] != 6 || wrote["consume_cpu_s_per_m"] != 4 || read["consume_cpu_s_per_m"] != 3 || len(read) != 2 {
		t.Error(wrote, read)
	}
}
