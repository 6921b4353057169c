package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/jackc/pgx/v5"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	pollEvery = 50 * time.Millisecond
	timeLimit = 10 * time.Minute // of one query
	// idlePolls is how many polls in a row must see no lag. Records that are not committed yet are in nobody's lag.
	idlePolls = 10
)

func (b *bench) startNode() {
	var err error
	b.addresses, err = harness.FreeAddresses(2)
	b.check(err)
	b.t.Cleanup(b.stopNode)
	b.restartNode()
}

func (b *bench) restartNode() {
	b.stopNode()
	var err error
	b.node, err = harness.Start(harness.NodeCommand(b.binary, filepath.Join(b.dir, b.name+"-data"),
		"--kafka-listen", b.addresses[0], "--postgres-listen", b.addresses[1], "--topics-default-partitions", "2",
		"--sql-scan-rows", "100000000"))
	b.check(err)
	b.conn = b.connect("postgres://millstream@" + b.addresses[1] + "/millstream?sslmode=disable")
}

func (b *bench) stopNode() {
	if b.node != nil {
		_ = b.node.Stop() // the next start shows any damage
	}
}

func (b *bench) connect(url string) *pgx.Conn {
	conn, err := pgx.Connect(b.ctx, url)
	b.check(err)
	b.t.Cleanup(func() { _ = conn.Close(b.ctx) })
	return conn
}

func (b *bench) exec(text string) {
	if _, err := b.conn.Exec(b.ctx, text); err != nil {
		b.t.Fatalf("%s: %v", text, err)
	}
}

// number runs a query with one value.
func (b *bench) number(text string) (n int) {
	if err := b.conn.QueryRow(b.ctx, text).Scan(&n); err != nil {
		b.t.Fatalf("%s: %v", text, err)
	}
	return n
}

func (b *bench) await(what string, fact func() bool) {
	deadline := time.Now().Add(timeLimit)
	for tick := time.Tick(pollEvery); !fact(); <-tick {
		if time.Now().After(deadline) {
			b.t.Fatalf("waited %s for %s", timeLimit, what)
		}
	}
}

// caughtUp reports whether the node runs tasks, and none of them has lag.
func (b *bench) caughtUp() bool {
	var all struct{ Apps []app.Listing }
	b.getJSON("/api/v1/apps", &all)
	for _, a := range all.Apps {
		var d app.Description
		if b.getJSON("/api/v1/apps/"+a.Name, &d); a.Failed > 0 {
			b.t.Fatalf("%s has failed: %+v", a.Name, d.Tasks)
		}
		if a.Tasks == 0 || a.Running < a.Tasks || d.LagRecords != 0 {
			return false
		}
	}
	return len(all.Apps) > 0
}

func (b *bench) getJSON(path string, into any) {
	text, err := b.get(path)
	b.check(errors.Join(err, json.Unmarshal(text, into)))
}

func (b *bench) get(path string) ([]byte, error) {
	response, err := http.Get("http://" + b.node.HTTP + path)
	if err != nil {
		return nil, err
	}
	defer func() { _ = response.Body.Close() }()
	return io.ReadAll(response.Body)
}

// profile takes one CPU profile after another until wait is called, if -profiles is set. pprof merges the files that it is given.
func (b *bench) profile(name string) (wait func()) {
	if b.profiles == "" {
		return func() {}
	}
	done := make(chan error, 1)
	running, stop := context.WithCancel(b.ctx)
	go func() {
		var err error
		for n := 1; err == nil && running.Err() == nil; n++ {
			var profile []byte
			if profile, err = b.get("/debug/pprof/profile?seconds=2"); err == nil {
				err = os.WriteFile(filepath.Join(b.profiles, fmt.Sprintf("%s-%d.pprof", name, n)), profile, 0o600)
			}
		}
		done <- err
	}()
	return func() {
		stop()
		b.check(<-done)
	}
}

func (b *bench) cpu(pids ...int) (sum time.Duration) {
	for _, pid := range pids {
		used, err := measure.CPU(pid)
		b.check(err)
		sum += used
	}
	return sum
}

// perCPUSecond allows for the resolution of the kernel's counter.
func perCPUSecond(n int, cpu time.Duration) float64 {
	return float64(n) / max(cpu, 10*time.Millisecond).Seconds()
}

// peakMegabytes samples the memory of a process until done reports true.
func (b *bench) peakMegabytes(pid int, what string, done func() bool) (peak float64) {
	b.await(what, func() bool {
		bytes, _ := measure.AnonymousMemory(pid) // done reports the end of the process
		peak = max(peak, float64(bytes)/1e6)
		return done()
	})
	return peak
}
