package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/harness"
)

const topic = "log"

// trial is one part at one size, once, on a data directory of its own.
type trial struct {
	settings
	growth           *growth
	part             string
	size, repetition int

	data string
	node *harness.Process // nil while none runs
}

// within runs a part and cleans up after it.
func (t *trial) within(dir string, run func(*trial, context.Context) error) (err error) {
	if t.data, err = os.MkdirTemp(dir, "data-"); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeLimit)
	defer cancel()
	err = run(t, ctx)
	t.kill()
	return errors.Join(err, os.RemoveAll(t.data))
}

func (t *trial) start() (err error) {
	t.node, err = harness.Start(harness.NodeCommand(t.binary, t.data))
	return err
}

func (t *trial) kill() {
	if t.node != nil {
		t.node.Kill()
		t.node = nil
	}
}

// add records the figures of a step: costs, which are compared with the work, and others.
func (t *trial) add(step string, w work, costs, others map[string]float64) {
	k := cost{part: t.part, step: step, work: w}
	for _, k.figure = range slices.Sorted(maps.Keys(costs)) {
		t.growth.know(k)
	}
	maps.Copy(costs, others)
	t.growth.out.Add(k.subject(t.size), t.repetition, costs)
}

// spent runs do, and returns how long it took and how much CPU time a process used meanwhile.
func spent(pid int, do func() error) (map[string]float64, error) {
	before, err1 := measure.CPU(pid)
	begin := time.Now()
	err := do()
	took := time.Since(begin)
	after, err2 := measure.CPU(pid)
	return map[string]float64{"took_ms": ms(took), "server_cpu_ms": ms(after - before)}, errors.Join(err, err1, err2)
}

// step measures work that grows with the size.
func (t *trial) step(name string, do func() error) error {
	costs, err := spent(t.node.Pid(), do)
	anonymous, err1 := measure.AnonymousMemory(t.node.Pid())
	if err = errors.Join(err, err1); err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	costs["anon_mb"] = megabytes(anonymous)
	t.add(name, moreWork, costs, nil)
	return nil
}

// each measures work that is the same at every size: it calls one repeatedly for the duration t.tail.
func (t *trial) each(name string, one func(i int) error) error {
	var took []time.Duration
	all, err := spent(t.node.Pid(), func() error {
		for begin := time.Now(); len(took) == 0 || time.Since(begin) < t.tail; {
			at := time.Now()
			if err := one(len(took)); err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			took = append(took, time.Since(at))
		}
		return nil
	})
	if err != nil {
		return err
	}
	n := float64(len(took))
	t.add(name, sameWork, map[string]float64{"p50_ms": measure.Quantile(took, 0.5), "server_cpu_ms": all["server_cpu_ms"] / n},
		map[string]float64{"count": n})
	return nil
}

// starts measures a restart after a kill and a restart after a clean stop, both with a cold page cache.
func (t *trial) starts(ctx context.Context, acked int64) error {
	t.kill()
	if err := t.startCold(ctx, "start after kill -9", acked); err != nil {
		return err
	}
	if err := t.node.Stop(); err != nil {
		return err
	}
	return t.startCold(ctx, "start after a clean stop", acked)
}

func (t *trial) startCold(ctx context.Context, name string, acked int64) error {
	if _, err := measure.Cool(t.data, false); err != nil {
		return err
	}
	if err := t.start(); err != nil {
		return err
	}
	cpu, err1 := measure.CPU(t.node.Pid())
	io, err2 := measure.ProcessIO(t.node.Pid())
	anonymous, err3 := measure.AnonymousMemory(t.node.Pid())
	there, err4 := kafkaload.Ends(ctx, t.node.Kafka, topic)
	if err := errors.Join(err1, err2, err3, err4); err != nil {
		return err
	}
	if there != acked {
		return fmt.Errorf("INVALID %s: %d records were acknowledged, %d are there", name, acked, there)
	}
	t.add(name, moreWork, map[string]float64{
		"ready_ms": ms(t.node.Ready), "server_cpu_ms": ms(cpu), "read_mb": megabytes(io.Read), "anon_mb": megabytes(anonymous),
	}, nil)
	return nil
}

// together runs n calls concurrently, and waits for all. The first failure cancels the context of the others.
func together(ctx context.Context, n int, one func(ctx context.Context, i int) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() {
			if err := one(ctx, i); err != nil {
				fail(err)
			}
		})
	}
	all.Wait()
	return context.Cause(ctx)
}

// await polls until there reports true.
func await(ctx context.Context, there func() (bool, error)) error {
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for ; ctx.Err() == nil; <-tick.C {
		if ok, err := there(); ok || err != nil {
			return err
		}
	}
	return ctx.Err()
}

func ms(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

func megabytes(n int64) float64 { return float64(n) / (1 << 20) }
