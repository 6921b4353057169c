package main

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
)

// TestMain lets the test's own binary be the program and the servers: nothing needs to be built.
func TestMain(m *testing.M) {
	if len(os.Args) > 1 && !strings.HasPrefix(os.Args[1], "-test.") {
		main()
		return
	}
	os.Exit(m.Run())
}

// quick runs the program with tiny sizes and returns what it printed.
func quick(t *testing.T, set, only string, changes ...func(*settings)) string {
	t.Helper()
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	c := settings{Settings: measure.Settings{Dir: t.TempDir(), Quick: true}, set: set, self: self, only: regexp.MustCompile(only)}
	for _, change := range changes {
		change(&c)
	}
	var out strings.Builder
	if err := run(c, &out); err != nil {
		t.Fatalf("%v\n%s", err, &out)
	}
	if s := out.String(); strings.Contains(s, invalidFigure) || strings.Contains(s, failedFigure) {
		t.Fatal(s)
	}
	return out.String()
}

// Goal: every trial runs through with every server that needs nothing beside this module, finds its records
// again, and prints the lines that it is there for. Method: tiny sizes.
func TestQuick(t *testing.T) {
	out := quick(t, allSet, "millstream|kfake|jetstream|raw|member|loop")
	for _, want := range []string{
		"# ratio rate_per_s produce/1KB/1x1/fsync/millstream-kafka / produce/1KB/1x1/fsync/kfake-sync = ",
		`"subject":"produce/1KB/8x8/fsync/jetstream-sync-always"`,
		"# ratio rate_per_s produce/100B/8x8/fsync/millstream-grpc / produce/100B/8x8/fsync/millstream-kafka = ",
		"# ratio p50_ms publish-one/100B/fsync/millstream-kafka / publish-one/100B/fsync/raw-fdatasync = ",
		"# ratio consume_per_s consume/1KB/1x1/fsync/millstream-kafka / consume/1KB/1x1/page-cache/jetstream-default = ",
		"# ratio p99_ms end-to-end/1KB/fsync/millstream-kafka / end-to-end/1KB/fsync/kfake-sync = ",
		"# ratio rate_per_s three/1KB/8x8/fsync/millstream-kafka-3 / three/1KB/8x8/fsync/jetstream-r3-sync-always = ",
		"# ratio p50_ms three/publish-one/100B/fsync/millstream-kafka-3 / three/publish-one/100B/fsync/jetstream-r3-sync-always = ",
		"# ratio batches_per_s three/atomic/100x1KB/9/fsync/millstream-nats-3 / three/atomic/100x1KB/9/fsync/jetstream-r3-sync-always = ",
		`"subject":"text-transformer/fsync/topology-on-member"`, `"subject":"text-transformer/fsync/franz-go-loop"`,
		"# ratio consume_per_s pull-acks/1KB/1x1/fsync/millstream-nats / pull-acks/1KB/1x1/page-cache/jetstream-default = ",
		"# ratio mb_per_s produce/1KB/8x8/fsync/millstream-kafka / produce/1KB/8x8/fsync/raw-fdatasync-1MB = ",
		"# ratio ready_ms start/fsync/millstream-kafka / start/page-cache/jetstream-default = ",
		"# ratio lines_per_s word-count/fsync/topology-on-member / word-count/fsync/franz-go-loop = ",
		" bars hold",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
}

// Goal: the same with Redis. Method: as above; skipped without redis-server.
func TestQuickRedis(t *testing.T) {
	if _, err := exec.LookPath("redis-server"); err != nil {
		t.Skip("redis-server is not in the path")
	}
	out := quick(t, allSet, "redis|(publish|end).*millstream-kafka")
	for _, want := range []string{
		"# ratio p50_ms end-to-end/1KB/fsync/millstream-kafka / end-to-end/1KB/fsync/redis-always = ",
		`"subject":"consume/1KB/1x1/page-cache/redis-everysec"`, `"subject":"produce/100B/8x8/fsync/redis-always"`,
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
}

// Goal: the same with Apache Kafka, whose one broker serves trial after trial. Method: as above, with one trial of each kind; skipped
// without Java or the jars.
func TestQuickKafka(t *testing.T) {
	if why := noStreams(); why != "" {
		t.Skip(why)
	}
	out := quick(t, kafkaSet, "^(start|produce/1KB/8x8|publish|consume|end).*(apache|millstream-kafka$)|word-count.*(streams|topology)")
	for _, want := range []string{
		"# ratio ready_ms start/fsync/millstream-kafka / start/page-cache/apache-kafka-default = ",
		"# ratio rate_per_s produce/1KB/8x8/fsync/millstream-kafka / produce/1KB/8x8/fsync/apache-kafka-flush = ",
		"# ratio p50_ms publish-one/100B/fsync/millstream-kafka / publish-one/100B/page-cache/apache-kafka-default = ",
		"# ratio consume_per_s consume/1KB/1x1/fsync/millstream-kafka / consume/1KB/1x1/page-cache/apache-kafka-default = ",
		"# ratio p99_ms end-to-end/1KB/fsync/millstream-kafka / end-to-end/1KB/page-cache/apache-kafka-default = ",
		"# ratio lines_per_s word-count/fsync/topology-on-member / word-count/page-cache/kafka-streams = ",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("%q is missing in\n%s", want, out)
		}
	}
}

// Goal: without its jars Kafka is left out with the reason, and no bar that needs it is counted. Method: an empty folder for them.
func TestKafkaIsLeftOut(t *testing.T) {
	t.Setenv("FOREIGN_CLIENTS", t.TempDir())
	t.Setenv("KAFKA_ADDRESS", "")
	out := quick(t, kafkaSet, "^consume.*(apache|millstream-kafka)")
	if !strings.Contains(out, "left out: no Apache Kafka here: ") || !strings.Contains(out, "# 0 of 0 bars hold") ||
		!strings.Contains(out, `"subject":"consume/1KB/1x1/fsync/millstream-kafka"`) {
		t.Error(out)
	}
}

// Goal: a program that is told to end leaves neither a server nor a file. Method: the signal goes to it alone, while a server runs.
// Servers are known by their command lines, which name the directory.
func TestInterrupt(t *testing.T) {
	dir := t.TempDir()
	servers := func() (n int) {
		all, _ := filepath.Glob("/proc/[0-9]*/cmdline")
		for _, path := range all {
			if words, _ := os.ReadFile(path); strings.Contains(string(words), dir+"/peers-") {
				n++
			}
		}
		return n
	}
	program := exec.CommandContext(t.Context(), os.Args[0], "-touch=0", "-dir", dir, "-for=1m", "-only=^end-to-end.*kfake")
	if err := program.Start(); err != nil {
		t.Fatal(err)
	}
	err := eventually(time.Minute, 10*time.Millisecond, func() error {
		if servers() == 0 {
			return errors.New("no server runs")
		}
		return nil
	})
	if err = errors.Join(err, program.Process.Signal(syscall.SIGTERM)); err != nil {
		t.Error(err)
	}
	if program.Wait() == nil {
		t.Error("it ended as if it had done its work")
	}
	if left, err := os.ReadDir(dir); servers() > 0 || len(left) > 0 || err != nil {
		t.Errorf("%d servers and the files %v are left: %v", servers(), left, err)
	}
}

// Goal: a ratio is printed with its verdict, and one of a subject that is left out is not. Method: made-up figures.
func TestVerdicts(t *testing.T) {
	for want, b := range map[string]bar{
		"# ratio f a / b = 1.50 (has to be ≥ 1.2: holds)\n":  {figure: "f", of: "a", to: "b", least: 1.2},
		"# ratio f a / b = 1.50 (has to be ≤ 0.7: missed)\n": {figure: "f", of: "a", to: "b", most: 0.7},
		"# ratio f a / b = 1.50\n":                           {figure: "f", of: "a", to: "b"},
		"# f of a = 3 (has to be ≤ 2: missed)\n":             atMost("f", "a", 2),
		"": {figure: "f", of: "a", to: "c", least: 1},
	} {
		var said strings.Builder
		out := measure.NewResults(&said, "", "")
		out.Add("a", 0, map[string]float64{"f": 3})
		out.Add("b", 0, map[string]float64{"f": 2})
		said.Reset()
		judged, holds := b.tell(out, map[string]string{"a": "a", "b": "b"})
		if said.String() != want || judged != strings.Contains(want, "has to be") || holds != strings.Contains(want, "holds") {
			t.Errorf("%+v: %q, judged %v, holds %v; want %q", b, &said, judged, holds, want)
		}
	}
}

// Goal: a bar is judged on the right side of it. Method: values on both sides, and one that is not there.
func TestBars(t *testing.T) {
	least, most := bar{least: 2}, bar{most: 2}
	for v, want := range map[float64][2]bool{0: {false, false}, 1.9: {false, true}, 2: {true, true}, 2.1: {true, false}} {
		if got := [2]bool{least.holds(v), most.holds(v)}; got != want {
			t.Errorf("%v: %v, want %v", v, got, want)
		}
	}
	for _, tr := range slices.Concat(trials, replicatedTrials) {
		for _, b := range tr.barsOf(allSet) {
			if b.least > 0 && b.most > 0 || b.figure == "" || b.of == b.to {
				t.Errorf("%s: a bar that cannot be read: %+v", tr.name, b)
			}
		}
	}
}
