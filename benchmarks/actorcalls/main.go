package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"runtime/pprof"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

const (
	app, topic = "counting", "plain"
	partitions = 3
	keys       = 1000
	callers    = 256
	rounds     = 10
)

var counter = actor.NewType[int64, int64, int64]("counter")

type settings struct {
	measure.Settings
	nodes    int
	duration time.Duration // of each load
	profile  string
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.nodes, "nodes", 1, "how many nodes the cluster has")
	flag.DurationVar(&c.duration, "for", 2*time.Second, "how long each load is measured")
	flag.StringVar(&c.profile, "cpuprofile", "", "write a CPU profile to this `file`")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) (err error) {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.duration = 50 * time.Millisecond
	}
	dir, err := os.MkdirTemp(c.Dir, "actorcalls-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	addresses, err := harness.FreeAddresses(c.nodes)
	if err != nil {
		return err
	}
	configs := make([]cluster.Config, c.nodes)
	for i, link := range addresses {
		configs[i] = cluster.Config{DataDir: filepath.Join(dir, fmt.Sprint(i)), GRPC: "127.0.0.1:0"}
		if c.nodes > 1 {
			configs[i].Link, configs[i].Join = link, addresses
		}
	}
	nodes, err := clustertest.Launch(configs...)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, clustertest.Close(nodes...)) }()
	ctx, stop := context.WithCancelCause(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	for _, m := range nodes {
		running.Go(func() { stop(runCounters(ctx, m)) })
	}
	err = c.measure(ctx, nodes[0].GRPCAddr(), w)
	return errors.Join(err, context.Cause(ctx))
}

func runCounters(ctx context.Context, m *cluster.Member) error {
	b := topology.NewBuilder(app)
	actor.Define(b, counter, func(ctx *actor.Context[int64, int64, int64], n int64) error {
		ctx.State += n
		ctx.Reply(ctx.State)
		return nil
	}, actor.Partitions(partitions))
	topo, err := b.Build()
	if err != nil {
		return err
	}
	return m.Run(ctx, topo)
}

func (c settings) measure(ctx context.Context, address string, w io.Writer) error {
	cl, err := remote.Dial(ctx, address)
	if err != nil {
		return err
	}
	defer func() { _ = cl.Close() }() // every request has returned
	if _, err := cl.CreateTopic(ctx, client.NewTopic{Name: topic, Partitions: partitions}); err != nil {
		return err
	}
	if c.profile != "" {
		f, err := os.Create(c.profile)
		if err != nil {
			return err
		}
		defer func() { _ = f.Close() }()
		if err := pprof.StartCPUProfile(f); err != nil {
			return err
		}
		defer pprof.StopCPUProfile()
	}
	out := measure.NewResults(w, fmt.Sprintf("calls of virtual actors on %d nodes, fsync before acknowledge", c.nodes), c.Dir)
	for n := -1; n < c.Repetitions; n++ { // the first is a warm-up
		produce, call, many := newLoad(1, producing(ctx, cl)), newLoad(1, calling(ctx, cl)), newLoad(callers, calling(ctx, cl))
		for range rounds {
			if err := errors.Join(produce.run(c.duration/rounds), call.run(c.duration/rounds)); err != nil {
				return err
			}
		}
		if err := many.run(c.duration); err != nil {
			return err
		}
		if n >= 0 {
			out.Add("produce", n, produce.figures())
			out.Add("call", n, call.figures())
			out.Add(fmt.Sprint(callers, " callers"), n, many.figures())
		}
	}
	out.Table()
	out.Ratio("p50_ms", "call", "produce", "≤ 4")
	return nil
}

// request is what a load repeats. No two requests with one key are concurrent.
type request func(key int) error

func producing(ctx context.Context, cl *client.Client) request {
	return func(key int) error {
		_, err := cl.Produce(ctx, client.Record{Topic: topic, Key: fmt.Append(nil, key), Value: make([]byte, 8)})
		return err
	}
}

func calling(ctx context.Context, cl *client.Client) request {
	prefix, counts := rand.Uint64(), make([]int64, keys)
	return func(key int) error {
		got, err := actor.Call(ctx, cl, app, counter, fmt.Sprint(prefix, key), 1, actor.WaitRunning())
		if counts[key]++; err == nil && got != counts[key] {
			return fmt.Errorf("actor %d has counted %d of %d calls", key, got, counts[key])
		}
		return err
	}
}

// load is a closed loop.
type load struct {
	request   request
	latencies [][]time.Duration // by caller
	elapsed   time.Duration
}

func newLoad(callers int, r request) *load {
	return &load{request: r, latencies: make([][]time.Duration, callers)}
}

func (l *load) run(d time.Duration) error {
	n, start := len(l.latencies), time.Now()
	errs := make([]error, n)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			for more := true; more; more = errs[i] == nil && time.Since(start) < d {
				sent := time.Now()
				errs[i] = l.request(i + n*rand.IntN(keys/n))
				l.latencies[i] = append(l.latencies[i], time.Since(sent))
			}
		})
	}
	all.Wait()
	l.elapsed += time.Since(start)
	return errors.Join(errs...)
}

func (l *load) figures() map[string]float64 {
	all := slices.Concat(l.latencies...)
	figures := map[string]float64{"rate_per_s": float64(len(all)) / l.elapsed.Seconds()}
	measure.Latencies(figures, all)
	return figures
}
