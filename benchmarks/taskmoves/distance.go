package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/topology"
)

// restore has one task come back from a changelog of one replica, on the member that has it and on another.
func (c settings) restore(ctx context.Context, out *measure.Results) error {
	const near, far = "restore/here", "restore/over the link"
	return c.withCrew(ctx, 3, Setup{Partitions: 1, Replicas: 1}, func(w crew) error {
		if err := errors.Join(w[:1].run(ctx, counting), w[0].fill(ctx, counting, c.keys), w[:1].order("Stop", counting)); err != nil {
			return err
		}
		topics, err := w[0].Topics(ctx, counting+"-counts-changelog")
		if err != nil {
			return err
		}
		at := slices.IndexFunc(w, func(m *member) bool { return m.id == topics[0].Partitions[0].Leader })
		for n := range c.Repetitions {
			for subject, one := range map[string]crew{near: {w[at]}, far: {w[(at+1)%3]}} {
				rows := filepath.Join(one[0].Dir, "state")
				if err := errors.Join(os.RemoveAll(rows), os.Mkdir(rows, 0o700)); err != nil {
					return err
				}
				began := time.Now()
				err := one.run(ctx, counting)
				out.Add(subject, n, map[string]float64{"records_per_s": float64(c.keys) / time.Since(began).Seconds()})
				if err := errors.Join(err, one.order("Stop", counting)); err != nil {
					return err
				}
			}
		}
		out.Ratio("records_per_s", far, near, "≥ 0.8")
		return nil
	})
}

// askedKeys is how many rows the store has that is asked.
const askedKeys = 10_000

// queries asks for rows over one gRPC connection, 1, 128 and 512 at a time: at the member that has them, and at another.
func (c settings) queries(ctx context.Context, out *measure.Results) error {
	subjects := []string{"query/here", "query/through another"}
	return c.withCrew(ctx, 3, Setup{Partitions: 1}, func(w crew) error {
		if err := errors.Join(w[:1].run(ctx, counting), w[0].fill(ctx, counting, askedKeys)); err != nil {
			return err
		}
		for n := range c.Repetitions {
			for i, subject := range subjects {
				single, err1 := w[i].ask(ctx, 1, c.asking)
				many, err2 := w[i].ask(ctx, 128, c.asking)
				more, err3 := w[i].ask(ctx, 512, c.asking)
				if err := errors.Join(err1, err2, err3); err != nil {
					return err
				}
				figures := map[string]float64{
					"queries_per_s_128": float64(len(many)) / c.asking.Seconds(), "queries_per_s_512": float64(len(more)) / c.asking.Seconds(),
				}
				measure.Latencies(figures, single)
				out.Add(subject, n, figures)
			}
		}
		out.Ratio("p50_ms", subjects[1], subjects[0], "≤ 3")
		out.Bar("queries_per_s_128", subjects[1], "≥ 50000")
		out.Bar("queries_per_s_512", subjects[1], "≥ 50000")
		return nil
	})
}

// ask has so many ask at a time, and returns what each question took.
func (m *member) ask(ctx context.Context, askers int, long time.Duration) ([]time.Duration, error) {
	took, errs, end := make([][]time.Duration, askers), make([]error, askers), time.Now().Add(long)
	var asking sync.WaitGroup
	for i := range askers {
		asking.Go(func() {
			for errs[i] == nil && (took[i] == nil || time.Now().Before(end)) {
				key, began := fmt.Sprint("key", rand.IntN(askedKeys)), time.Now()
				if n, _, err := topology.Get(ctx, m, counting, counts, key); n != 1 {
					errs[i] = errors.Join(fmt.Errorf("%s was counted %d times", key, n), err)
				}
				took[i] = append(took[i], time.Since(began))
			}
		})
	}
	asking.Wait()
	return slices.Concat(took...), errors.Join(errs...)
}
