package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"runtime"
	"runtime/pprof"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/proto/backoff"
)

const allParts = "int64,json,send,timer,concurrent,memory"

type settings struct {
	measure.Settings
	parts, profile   string
	actors, messages int
	idle             time.Duration
	out              *measure.Results
}

func main() {
	c := settings{idle: 15 * time.Second}
	c.Register(flag.CommandLine)
	flag.StringVar(&c.parts, "parts", allParts, "what to measure")
	flag.StringVar(&c.profile, "cpuprofile", "", "a file for the profile of the last repetition")
	flag.IntVar(&c.actors, "actors", 1_000_000, "actors with state")
	flag.IntVar(&c.messages, "messages", 2_000_000, "input records of a repetition")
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
		work := c.throughput
		if part == "memory" {
			work = c.memory
		}
		if err := withApp(ctx, c.Dir, part, work); err != nil {
			return fmt.Errorf("%s: %w", part, err)
		}
	}
	c.out.Table()
	c.out.Bar("messages_per_cpu_s", "int64", "≥ 200000")
	c.out.Ratio("idle_anon_mb", "memory x10", "memory x1", "about 1")
	return nil
}

// throughput gives every actor a state, and then sends to them uniformly at random.
func (c settings) throughput(ctx context.Context, a *application) error {
	if err := a.create(ctx, 0, c.actors); err != nil {
		return err
	}
	random := rand.New(rand.NewPCG(1, 1))
	for n := range c.Repetitions {
		err := errors.Join(a.node.PauseApp(ctx, appName), a.produce(ctx, c.messages, func(int) int { return random.IntN(c.actors) }))
		if err != nil {
			return err
		}
		start, before := time.Now(), a.handled.Load()
		cpu, err := c.cpuOf(func() error { return errors.Join(a.node.ResumeApp(ctx, appName), a.await(ctx)) })
		if err != nil {
			return err
		}
		messages := float64(a.handled.Load() - before)
		c.out.Add(a.part, n, map[string]float64{
			"messages_per_cpu_s": messages / max(cpu, time.Millisecond).Seconds(), "messages_per_s": messages / time.Since(start).Seconds(),
		})
	}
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
