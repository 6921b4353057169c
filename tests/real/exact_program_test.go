//go:build integration

package real

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"os"
	"os/exec"
	"os/signal"
	"strconv"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
)

// summingVariable makes this test binary a node that sums up. It holds a summing as JSON.
const summingVariable = "MILLSTREAM_TEST_SUMMING"

// What such a node reads, keeps and writes. An entry is words, each of which adds to its sum: "river" adds 1, "a7=-25" takes 25
// from a7. So a line of text is counted, and a transfer is booked.
var (
	entries = topology.NewTopic("entries", serde.String, serde.String)
	sums    = topology.KV("sums", serde.String, serde.Int64)
	updates = topology.NewTopic("updates", serde.String, serde.Int64)
)

// summing is the configuration of such a node.
type summing struct {
	Dir         string
	Idle        bool // it runs no topology
	ExactlyOnce bool

	// It kills itself so long after it has summed the given number of words: wherever the machine has got to, that is in the
	// middle.
	KillAfter int64
	KillDelay time.Duration
}

func (s summing) start(t *testing.T) *harness.Server {
	t.Helper()
	told, err := json.Marshal(s)
	if err != nil {
		t.Fatal(err)
	}
	cmd := exec.Command(os.Args[0])
	cmd.Env = append(os.Environ(), summingVariable+"="+string(told))
	server, err := harness.TryProgram(t, cmd)
	if err != nil && s.KillAfter == 0 { // else it may be quicker than the look at it
		t.Fatal(err)
	}
	return server
}

// summingChild does not return where this process is such a node.
func summingChild() {
	told := os.Getenv(summingVariable)
	if told == "" {
		return
	}
	var s summing
	err := json.Unmarshal([]byte(told), &s)
	if err == nil {
		err = s.serve()
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
	os.Exit(0)
}

func (s *summing) serve() error {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()
	topo, err := s.build()
	if err != nil {
		return err
	}
	m, err := cluster.Start(ctx, cluster.Config{
		DataDir: s.Dir, Kafka: "127.0.0.1:0", GRPC: "127.0.0.1:0", AutoCreateTopics: true, DefaultPartitions: partitions,
		CommitInterval: 10 * time.Millisecond, Logger: slog.New(slog.NewJSONHandler(os.Stderr, nil)),
	})
	if err != nil {
		return err
	}
	if s.Idle {
		<-ctx.Done()
	} else {
		err = m.Run(ctx, topo)
	}
	return errors.Join(err, m.Close())
}

func (s *summing) build() (*topology.Topology, error) {
	var opts []topology.BuilderOption
	if s.ExactlyOnce {
		opts = append(opts, topology.ExactlyOnce())
	}
	b := topology.NewBuilder("summing", opts...)
	var summed atomic.Int64
	topology.FlatMap(topology.From(b, entries), func(_, entry string) iter.Seq2[string, int64] { return amountsOf(entry) }).
		GroupByKey().Reduce(func(sum, amount int64) int64 { return sum + amount }, sums).ToStream().
		Peek(func(string, int64) {
			if summed.Add(1) == s.KillAfter {
				time.AfterFunc(s.KillDelay, killSelf)
			}
		}).To(updates)
	return b.Build()
}

func killSelf() {
	if p, err := os.FindProcess(os.Getpid()); err == nil {
		_ = p.Kill() // the test waits for it
	}
}

func amountsOf(entry string) iter.Seq2[string, int64] {
	return func(yield func(string, int64) bool) {
		for word := range strings.FieldsSeq(entry) {
			key, digits, _ := strings.Cut(word, "=")
			amount := int64(1)
			if digits != "" {
				amount, _ = strconv.ParseInt(digits, 10, 64)
			}
			if !yield(key, amount) {
				return
			}
		}
	}
}
