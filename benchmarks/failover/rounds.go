package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/client/remote"
)

const topic = "failover"

// failure is a fault that is injected into the leader. Injecting it returns a function that undoes it.
type failure struct {
	name string
	hit  func(context.Context, *trio, int) (repair func() error, err error)
}

var failures = []failure{
	{"killed", func(_ context.Context, t *trio, i int) (func() error, error) {
		t.Processes[i].Kill()
		return func() error { return t.Start(i) }, nil
	}},
	{"stopped", func(_ context.Context, t *trio, i int) (func() error, error) {
		return func() error { return t.Start(i) }, t.Processes[i].Stop()
	}},
	{"frozen", func(_ context.Context, t *trio, i int) (func() error, error) {
		pid := t.Processes[i].Pid()
		return func() error { return syscall.Kill(pid, syscall.SIGCONT) }, syscall.Kill(pid, syscall.SIGSTOP)
	}},
	{"handed on", func(ctx context.Context, t *trio, _ int) (func() error, error) {
		c, err := remote.Dial(ctx, strings.Join(t.GRPC[:], ","))
		if err != nil {
			return nil, err
		}
		defer c.Close()
		return func() error { return nil }, c.TransferLeader(ctx, topic, 0, 0)
	}},
}

// writing produces one record at a time, and tracks the gaps between acknowledgements.
type writing struct {
	to      writer
	acks    atomic.Int64
	longest atomic.Int64 // ns between two acknowledgements
	stop    context.CancelFunc
	done    chan struct{}
}

func write(ctx context.Context, to writer) *writing {
	w := &writing{to: to, done: make(chan struct{})}
	ctx, w.stop = context.WithCancel(ctx)
	go func() {
		defer close(w.done)
		for last := time.Now(); ctx.Err() == nil; {
			if w.to.Put(ctx, make([]byte, 100)) != nil {
				continue
			}
			w.acks.Add(1)
			if now := time.Now(); now.Sub(last) > time.Duration(w.longest.Load()) {
				w.longest.Store(int64(now.Sub(last)))
			}
			last = time.Now()
		}
	}()
	return w
}

// more waits for n more acknowledgements.
func (w *writing) more(n int64) error {
	limit := time.After(timeLimit)
	for from := w.acks.Load(); w.acks.Load() < from+n; {
		select {
		case <-time.After(time.Millisecond):
		case <-limit:
			return fmt.Errorf("no %d records were acknowledged within %s", n, timeLimit)
		}
	}
	return nil
}

func (w *writing) close() {
	w.stop()
	<-w.done
}

// after is the delay between injecting a failure and checking its effect.
const after = 300 * time.Millisecond

// round injects a failure into the leader while clients write, and returns how long each client stalled.
func (t *trio) round(ctx context.Context, b failure, clients []writer) (stood []time.Duration, err error) {
	at, err := t.leader(ctx, topic)
	if err != nil {
		return nil, err
	}
	all := make([]*writing, len(clients))
	for i, to := range clients {
		all[i] = write(ctx, to)
		defer all[i].close()
		if err := all[i].more(50); err != nil {
			return nil, err
		}
	}
	for _, w := range all {
		w.longest.Store(0)
	}
	repair, err := b.hit(ctx, t, at)
	if err != nil {
		return nil, err
	}
	<-time.After(after) // earlier acknowledgements may still be in flight
	for _, w := range all {
		err = errors.Join(err, w.more(50))
		stood = append(stood, time.Duration(w.longest.Load()))
	}
	return stood, errors.Join(err, repair())
}

// idle returns the share of one CPU that all nodes together use without load.
func (t *trio) idle(long time.Duration) (map[string]float64, error) {
	<-time.After(long / 4)
	from, err1 := t.cpu()
	<-time.After(long)
	to, err2 := t.cpu()
	return map[string]float64{"cpu_percent": 100 * (to - from).Seconds() / long.Seconds()}, errors.Join(err1, err2)
}

// figures returns the metrics of one subject; all rounds form one repetition.
func figures(took []time.Duration) map[string]float64 {
	f := map[string]float64{"rounds": float64(len(took))}
	measure.Latencies(f, took)
	f["p90_ms"], f["most_ms"] = measure.Quantile(took, 0.9), measure.Quantile(took, 1)
	delete(f, "p999_ms")
	return f
}
