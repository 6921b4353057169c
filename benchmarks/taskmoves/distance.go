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

// restore measures the restore of one task from a changelog with one replica, on the node that has the replica and on another.
func (c settings) restore(ctx context.Context, out *measure.Results) error {
	const near, far = "restore/here", "restore/over the link"
	return c.withNodes(ctx, 3, Setup{Partitions: 1, Replicas: 1}, func(w nodeSet) error {
		if err := errors.Join(w[:1].run(ctx, counting), w[0].fill(ctx, counting, c.keys), w[:1].order("Stop", counting)); err != nil {
			return err
		}
		topics, err := w[0].Topics(ctx, counting+"-counts-changelog")
		if err != nil {
			return err
		}
		at := slices.IndexFunc(w, func(m *node) bool { return m.id == topics[0].Partitions[0].Leader })
		for n := range c.Repetitions {
			for subject, one := range map[string]nodeSet{near: {w[at]}, far: {w[(at+1)%3]}} {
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

// askedKeys is the number of rows in the queried state store.
const askedKeys = 10_000

// queries looks up rows over one gRPC connection, 1, 128 and 512 at a time: on the node that has them, and on another.
func (c settings) queries(ctx context.Context, out *measure.Results) error {
	subjects := []string{"query/here", "query/through another"}
	return c.withNodes(ctx, 3, Setup{Partitions: 1}, func(w nodeSet) error {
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

// ask runs concurrent lookups, and returns the latency of each.
func (m *node) ask(ctx context.Context, callers int, long time.Duration) ([]time.Duration, error) {
	took, errs, end := make([][]time.Duration, callers), make([]error, callers), time.Now().Add(long)
	var asking sync.WaitGroup
	for i := range callers {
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
