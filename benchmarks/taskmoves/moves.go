package main

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/record"
)

// moves measures how long the slowest task produces no output when a host is killed, rejoins, or stops the application.
func (c settings) moves(ctx context.Context, out *measure.Results) error {
	for _, s := range []struct {
		subject, app string
		tasks, keys  int
		bar          string
	}{
		{"no state", copying, 6, 0, "≤ 4000"},
		{"large state, standbys", counting, 6, c.keys, "≤ 1000"},
		{"many tasks, standbys", counting, c.many, c.many, "≤ 6000"},
	} {
		for n := range c.Repetitions {
			err := c.withNodes(ctx, 3, Setup{Partitions: s.tasks}, func(w nodeSet) error {
				w = slices.Concat(w[n%3:], w[:n%3]) // rotate, so that the controller is killed too
				if err := errors.Join(w[:2].run(ctx, s.app), w[0].fill(ctx, s.app, s.keys)); err != nil {
					return err
				}
				figures, err := w.disrupt(ctx, s.app)
				out.Add(s.subject, n, figures)
				return err
			})
			if err != nil || c.Quick {
				return err
			}
		}
		out.Bar("killed_ms", s.subject, s.bar)
		out.Bar("joined_ms", s.subject, "≤ 300")
		out.Bar("left_ms", s.subject, "≤ 300")
	}
	return nil
}

// disrupt adds a third node to two that run an application, kills the second, and stops the application on the third.
func (w nodeSet) disrupt(ctx context.Context, name string) (map[string]float64, error) {
	figures := map[string]float64{}
	for _, b := range []struct {
		figure string
		hosts  int // afterwards
		hit    func() error
	}{
		{"quiet_ms", 2, func() error { <-time.After(time.Second); return nil }},
		{"joined_ms", 3, func() error { return w[2:].order("Run", name) }},
		{"killed_ms", 2, func() error { w[1].kill(); return nil }},
		{"left_ms", 1, func() error { return w[2:].order("Stop", name) }},
	} {
		gap, err := w[0].longestGap(ctx, func() error { return errors.Join(b.hit(), w[0].settled(ctx, name, b.hosts)) })
		if err != nil {
			return figures, fmt.Errorf("%s: %w", b.figure, err)
		}
		figures[b.figure] = gap.Seconds() * 1000
	}
	return figures, nil
}

// longestGap returns the longest time between two outputs of one task, from before an event until each task has produced an
// output after it. An output counts only if its input is newer than all earlier ones, so duplicates do not count.
func (m *node) longestGap(ctx context.Context, happen func() error) (longest time.Duration, err error) {
	k := m.Consumer()
	defer k.Close()
	if err := k.Assign(ctx, output.Name, client.FromLatest()); err != nil {
		return 0, err
	}
	var beside sync.WaitGroup
	defer beside.Wait()
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	beside.Go(func() { cancel(m.probe(ctx)) })
	var over atomic.Bool
	begin := sync.OnceFunc(func() {
		beside.Go(func() {
			if err := happen(); err != nil {
				cancel(err)
			}
			over.Store(true)
		})
	})
	last, newest, after := map[record.Partition]time.Time{}, map[record.Partition]int64{}, map[record.Partition]bool{}
	for len(after) < m.Partitions {
		records, err := k.Poll(ctx)
		if err != nil {
			return 0, errors.Join(err, context.Cause(ctx))
		}
		now := time.Now()
		for _, r := range records {
			if r.TimestampMs <= newest[r.Partition] {
				continue
			}
			if len(last) == m.Partitions {
				begin()
				longest = max(longest, now.Sub(last[r.Partition]))
			}
			if last[r.Partition], newest[r.Partition] = now, r.TimestampMs; over.Load() {
				after[r.Partition] = true
			}
		}
	}
	return longest, context.Cause(ctx)
}

// probe gives each task a record every 10 ms, or a thousand a second to all of them if that is less.
func (m *node) probe(ctx context.Context) error {
	keys := map[record.Partition]string{}
	for n := 0; len(keys) < m.Partitions; n++ {
		keys[record.PartitionFor(fmt.Append(nil, n), m.Partitions)] = fmt.Sprint(n)
	}
	for tick := time.Tick(time.Duration(max(10, m.Partitions)) * time.Millisecond); ; <-tick {
		err := client.SendAll(ctx, m.Client, input, func(yield func(string, string) bool) {
			for _, key := range keys {
				if !yield(key, "x") {
					return
				}
			}
		})
		if err = errors.Join(err, ctx.Err()); err != nil {
			return err
		}
	}
}
