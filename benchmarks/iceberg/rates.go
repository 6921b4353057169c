package main

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"os"
	"strconv"
	"sync"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/tests/connectworker"
)

// The subjects.
const (
	ourAppends       = "append/millstream"
	apacheWorker     = "append/apache worker"
	apacheWithBroker = "append/apache worker and broker"
	smallTable       = "upsert/small"
	largeTable       = "upsert/large"
	limitedTable     = "upsert/limited"
	loadingPhase     = "/loading" // follows the name of an upserted table
)

const (
	rate        = "records_per_cpu_s"
	keyInterval = "iceberg.control.commit.interval-ms"
	pollTime    = 250 * time.Millisecond
	// A node is idle if it has used less than idleCPU in idleTime.
	idleTime, idleCPU = time.Second, 50 * time.Millisecond
)

func millis(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

func (b *bench) appends(ctx context.Context) {
	for i := range b.Repetitions {
		n := b.startNode()
		t := n.newTopic(ctx, "orders", false)
		n.produce(ctx, t, b.records, added)
		n.restart()
		b.out.Add(ourAppends, i, n.drain(ctx, t, b.records, 0, func() { n.connect(t, b.interval) }))
		n.close()
	}
}

func (b *bench) upsertInto(ctx context.Context, subject string, keys int) {
	for i := range b.Repetitions {
		n := b.startNode()
		t := n.newTopic(ctx, "orders", true)
		n.produce(ctx, t, keys, added)
		n.restart()
		loading := b.newCost(n.Pid())
		n.connect(t, b.interval)
		n.settle(ctx, t, loading)
		b.out.Add(subject+loadingPhase, i, loading.figures(keys))
		n.command(t, "stop")
		n.restart() // no task is left to see the next records
		n.produce(ctx, t, b.upserts, changed)
		n.restart()
		figures := n.drain(ctx, t, b.upserts, n.load(t).Sequence, func() { n.command(t, "resume") })
		figures["keys"] = float64(keys)
		b.out.Add(subject, i, figures)
		n.close()
	}
}

// drain measures how a connector takes the last records of a topic into a table that has had some snapshots, and checks the table.
func (n *node) drain(ctx context.Context, t *topic, records, snapshots int, start func()) map[string]float64 {
	c := n.b.newCost(n.Pid())
	start()
	var profiled sync.WaitGroup
	if n.b.profile > 0 {
		profiled.Go(n.saveProfile)
	}
	n.settle(ctx, t, c)
	profiled.Wait()
	n.b.check(n, tableOf(t), t)
	figures, m := c.figures(records), n.load(t)
	var added, rewritten float64 // by the snapshots that have not expired
	for _, s := range m.Snapshots {
		switch {
		case s.Sequence <= snapshots:
		case s.Summary.Operation == "replace":
			rewritten += s.Summary.Added
		default:
			added += s.Summary.Added
		}
	}
	figures["rewritten_per_row"], figures["snapshots"] = rewritten/added, float64(m.Sequence-snapshots)
	figures["record_bytes"], figures["table_mb"] = float64(t.bytes)/float64(t.records), m.lastSummary().Bytes/1e6
	return figures
}

func (n *node) saveProfile() {
	profile, err := connectworker.Call(n.HTTP, http.MethodGet, fmt.Sprint("/debug/pprof/profile?seconds=", n.b.profile.Seconds()), nil)
	if err = cmp.Or(err, os.WriteFile("cpu.pprof", profile, 0o644)); err != nil {
		n.b.out.Note("no profile: %v", err)
	}
}

// settle waits until a table has all records, and its maintenance has ended.
func (n *node) settle(ctx context.Context, t *topic, c *cost) {
	n.b.await(ctx, pollTime, "the table has all records", func() bool { c.sample(); return n.hasAll(t) })
	busyAt, before := time.Now(), c.cpu
	n.b.await(ctx, pollTime, "the node is idle", func() bool {
		if c.sample(); c.cpu-before >= idleCPU {
			busyAt, before = time.Now(), c.cpu
		}
		return time.Since(busyAt) >= idleTime
	})
}

// cost is the resource use of some processes, from its creation to the last sample.
type cost struct {
	b              *bench
	pids           []int
	before, cpu    time.Duration
	resident, anon int64 // peak, in bytes
}

func (b *bench) newCost(pids ...int) *cost {
	c := &cost{b: b, pids: pids}
	c.sample()
	c.before = c.cpu
	return c
}

func (c *cost) sample() {
	var resident, anon int64
	c.cpu = 0
	for _, pid := range c.pids {
		cpu, err := measure.CPU(pid)
		c.b.must(err)
		all, err := measure.ResidentMemory(pid)
		c.b.must(err)
		own, err := measure.AnonymousMemory(pid)
		c.b.must(err)
		c.cpu, resident, anon = c.cpu+cpu, resident+all, anon+own
	}
	c.resident, c.anon = max(c.resident, resident), max(c.anon, anon)
}

func (c *cost) figures(records int) map[string]float64 {
	cpu := max(c.cpu-c.before, 10*time.Millisecond) // the resolution of the kernel's counter
	return map[string]float64{
		rate: float64(records) / cpu.Seconds(), "resident_mb": float64(c.resident) / 1e6, "anon_mb": float64(c.anon) / 1e6,
	}
}
