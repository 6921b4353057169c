//go:build integration && linux

package overload

import (
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"testing"
	"time"

	"github.com/millstream-io/millstream/tests/harness"
)

var (
	binaryFlag     = flag.String("binary", "", "the millstream binary to test; empty is that of this checkout")
	cgroupFlag     = flag.Bool("cgroup", true, "run each node in a cgroup, where the machine allows it")
	goMemLimitFlag = flag.Bool("gomemlimit", false, "set GOMEMLIMIT in a cgroup too, for a binary that does not read its limit")
	cutOffFlag     = flag.Bool("cut-off", false, "each PROTOCOL/WAY whose clients stall waits until the node cuts them off")
	profilesFlag   = flag.String("profiles", "", "a folder for heap profiles near the limit, and for the goroutines and logs of failures")
)

const (
	mib = 1 << 20

	// clientTimeout is the default request.timeout.ms of Kafka's clients. It bounds what a healthy client waits for.
	clientTimeout = 30 * time.Second
	// patience bounds every other wait; it is generous, because the machine may be busy.
	patience = 2 * time.Minute
)

// interrupts makes the running scenario fail and no other begin, so that an interrupted run removes its cgroups.
var interrupts = make(chan os.Signal, 1)

func interrupted() bool { return len(interrupts) > 0 }

func TestMain(m *testing.M) {
	flag.Parse()
	if *consumeFlag != "" {
		if err := consumeInChild(*consumeFlag); err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
		return
	}
	defer harness.Remove()
	signal.Notify(interrupts, os.Interrupt, syscall.SIGTERM)
	m.Run()
}

// Goal: no client stops or kills a node of 512 MiB. Method: every scenario beside healthy clients; see the package's comment.
func TestNode512MiB(t *testing.T) { runScenarios(t, setup{limit: 512 * mib, nodes: 1}) }

// Goal and method: as in TestNode512MiB, with four times the memory and four times the crowds.
func TestNode2GiB(t *testing.T) { runScenarios(t, setup{limit: 2048 * mib, nodes: 1}) }

// Goal: as in TestNode512MiB, for three nodes. Method: the crowds use one node, which forwards to the others.
func TestCluster512MiB(t *testing.T) { runScenarios(t, setup{limit: 512 * mib, nodes: 3}) }

// Goal and method: as in TestCluster512MiB, with four times the memory and four times the crowds.
func TestCluster2GiB(t *testing.T) { runScenarios(t, setup{limit: 2048 * mib, nodes: 3}) }

// runScenarios runs the scenarios one after the other. They share their nodes until one fails. One that reads the log gets new
// nodes, because a listener logs only so many clients in a minute.
func runScenarios(t *testing.T, with setup) {
	var w *world
	closeWorld := func(t *testing.T) {
		if w != nil {
			w.close(t)
			w = nil
		}
	}
	defer closeWorld(t)
	run := func(t *testing.T, name string, readsLog bool, play func(*scene)) {
		if interrupted() {
			t.Fatal("interrupted")
		}
		t.Run(name, func(t *testing.T) {
			defer func() {
				if t.Failed() {
					closeWorld(t)
				}
			}()
			if readsLog {
				closeWorld(t)
			}
			if w == nil {
				w = &world{setup: with}
				w.start(t)
			}
			w.play(t, play)
		})
	}
	for _, p := range protocols {
		t.Run(p.name, func(t *testing.T) {
			for i, way := range ways {
				untilCutOff := *cutOffFlag && i < len(stallingWays)
				run(t, way.name, untilCutOff, func(s *scene) { s.endure(untilCutOff, way.start(s, p, with.alone())) })
			}
		})
	}
	t.Run("together", func(t *testing.T) {
		run(t, "stalled", true, func(s *scene) { s.endure(true, s.startOnEveryProtocol(stallingWays, allLogged)) })
		run(t, "consumers", true, slowAndFrozenConsumers)
		run(t, "partitions", false, manyPartitions)
		run(t, "compressed", false, func(s *scene) {
			viewOfCompressedBatches(s, 3000)
			viewOfCompressedBatches(s, 2)
		})
		run(t, "everything", false, func(s *scene) { s.endure(false, s.startOnEveryProtocol(ways, with.amongOthers())) })
	})
}
