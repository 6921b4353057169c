package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"os/exec"
	"runtime"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/proto/backoff"
)

const (
	tenfold  = "tenfold" // int64 with ten times the actors
	allParts = "int64,tenfold,json,send,timer,concurrent,memory"
)

// producedAtOnce takes less time than an unused database keeps its memory.
const producedAtOnce = 500_000

type settings struct {
	measure.Settings
	parts, profile, baseline string
	budgetMB                 int64
	actors, messages         int
	idle                     time.Duration
	out                      *measure.Results
}

func main() {
	c := settings{idle: 40 * time.Second}
	c.Register(flag.CommandLine)
	flag.StringVar(&c.parts, "parts", allParts, "what to measure")
	flag.StringVar(&c.profile, "cpuprofile", "", "a file for the profile of the last repetition")
	flag.IntVar(&c.actors, "actors", 1_000_000, "actors with state")
	flag.IntVar(&c.messages, "messages", 10_000_000, "input records of a repetition")
	flag.Int64Var(&c.budgetMB, "budget-mb", 12<<10, "the node's Config.MemoryBytes; 0: none, so that state gets 128 MiB")
	flag.StringVar(&c.baseline, "baseline", "", "this program as another commit builds it")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.actors, c.messages, c.idle = 200, 1000, time.Millisecond
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	c.out = measure.NewResults(w, fmt.Sprint(c.actors, " actors"), c.Dir)
	for part := range strings.SplitSeq(c.parts, ",") {
		if err := c.measure(ctx, part); err != nil {
			return fmt.Errorf("%s: %w", part, err)
		}
	}
	c.out.Table()
	c.out.Ratio("messages_per_cpu_s", "int64", "baseline/int64", "≥ 2 for 0.3.0")
	c.out.Ratio("messages_per_cpu_s", "int64", tenfold, "≤ 1.5")
	c.out.Ratio("idle_anon_mb", "memory x10", "memory x1", "about 1")
	return nil
}

// measure gives each repetition a new node, and lets the baseline take turns.
func (c settings) measure(ctx context.Context, part string) error {
	node, handler := cluster.Config{DataDir: c.Dir, MemoryBytes: c.budgetMB << 20}, part
	switch part {
	case "memory":
		return withApp(ctx, node, part, c.memory)
	case tenfold:
		c.actors, handler = 10*c.actors, "int64"
	}
	for n := range c.Repetitions {
		err := withApp(ctx, node, handler, func(ctx context.Context, a *application) error { return c.throughput(ctx, a, part, n) })
		if err == nil && c.baseline != "" {
			err = c.runBaseline(ctx, handler, "baseline/"+part, n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c settings) runBaseline(ctx context.Context, part, subject string, repetition int) error {
	text, err := exec.CommandContext(ctx, c.baseline, "-n=1", "-dir", c.Dir, "-parts", part,
		fmt.Sprint("-actors=", c.actors), fmt.Sprint("-messages=", c.messages)).CombinedOutput()
	for line := range bytes.Lines(text) {
		var figures struct {
			Rate float64 `json:"messages_per_cpu_s"`
		}
		if err == nil && json.Unmarshal(line, &figures) == nil && figures.Rate > 0 {
			c.out.Add(subject, repetition, map[string]float64{"messages_per_cpu_s": figures.Rate})
			return nil
		}
	}
	return errors.Join(fmt.Errorf("the baseline has no result: %s", text), err)
}

// throughput gives every actor a state, and then sends to them uniformly at random.
func (c settings) throughput(ctx context.Context, a *application, subject string, repetition int) error {
	if err := a.create(ctx, 0, c.actors); err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(1, 1))
	err := a.node.PauseApp(ctx, appName)
	for left := c.messages; left > 0 && err == nil; left -= producedAtOnce {
		err = errors.Join(a.produce(ctx, min(left, producedAtOnce), func(int) int { return random.IntN(c.actors) }), a.touchStates(ctx))
	}
	if err != nil {
		return err
	}
	start, before := time.Now(), a.handled.Load()
	cpu, err := c.cpuOf(func() error { return errors.Join(a.node.ResumeApp(ctx, appName), a.await(ctx), a.writeStates(ctx)) })
	if err != nil {
		return err
	}
	messages := float64(a.handled.Load() - before)
	c.out.Add(subject, repetition, map[string]float64{
		"messages_per_cpu_s": messages / max(cpu, time.Millisecond).Seconds(), "messages_per_s": messages / time.Since(start).Seconds(),
	})
	return nil
}

func (c settings) cpuOf(work func() error) (_ time.Duration, err error) {
	if c.profile != "" {
		file, createErr := os.Create(c.profile)
		if createErr != nil {
			return 0, createErr
		}
		defer func() { err = errors.Join(err, file.Close()) }()
		if err := pprof.StartCPUProfile(file); err != nil {
			return 0, err
		}
		defer pprof.StopCPUProfile()
	}
	before, beforeErr := measure.CPU(os.Getpid())
	workErr := work()
	after, afterErr := measure.CPU(os.Getpid())
	return after - before, errors.Join(beforeErr, workErr, afterErr)
}

// memory creates actors with a timer each, leaves them idle, and repeats that with ten times as many.
func (c settings) memory(ctx context.Context, a *application) error {
	for _, factor := range []int{1, 10} {
		if err := errors.Join(a.create(ctx, int(a.sent), factor*c.actors), backoff.Sleep(ctx, c.idle)); err != nil {
			return err
		}
		anonymous, err := measure.AnonymousMemory(os.Getpid())
		if err != nil {
			return err
		}
		var heap runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&heap)
		c.out.Add(fmt.Sprint("memory x", factor), 0, map[string]float64{
			"idle_anon_mb": float64(anonymous) / (1 << 20), "live_heap_mb": float64(heap.HeapAlloc) / (1 << 20),
		})
	}
	return nil
}
