//go:build integration

package jobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/cluster/host"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
)

type (
	texts = topology.Stream[string, string]
	text  = topology.Record[string, string]
)

// writer writes n equal records.
type writer func(partition int32, n int, value string, age time.Duration)

// slowness is a way to be slow. Its topology reads a topic of three partitions, and may block until ctx ends.
type slowness struct {
	name  string
	build func(ctx context.Context, in texts)
	write func(put writer)
	again func(put writer) // if set: for an application that has read all it can, and is not slow
	holds func(d app.Description) bool
	says  []string // `app describe`
}

func textTopic(name string) topology.Topic[string, string] {
	return topology.NewTopic(name, serde.String, serde.String)
}

func found(d app.Description, kind, task string) bool {
	return slices.ContainsFunc(d.Findings, func(f app.Finding) bool { return f.Kind == kind && slices.Contains(f.Tasks, task) })
}

// blockedBy holds if the first task has backpressure for a cause.
func blockedBy(cause string) func(app.Description) bool {
	return func(d app.Description) bool { return d.Tasks[0].Load.Cause == cause && found(d, "backpressure", "0_0") }
}

func intoFirst(n int, value string) func(writer) {
	return func(put writer) { put(0, n, value, 0) }
}

// failing fails at the values "skip", "dead", "retry" and "", each in its way.
func failing(in texts) texts {
	decisions := map[string]topology.Decision{"skip": topology.Skip, "dead": topology.DeadLetter, "retry": topology.RetryAfter(time.Hour)}
	return topology.TryMapValues(in, func(_ context.Context, r text) (string, error) {
		if _, fails := decisions[r.Value]; fails {
			return "", errors.New(r.Value)
		}
		return r.Value[:1], nil
	}, topology.OnError(func(_ context.Context, e *topology.RecordError) topology.Decision { return decisions[e.Err.Error()] }))
}

func slowly(ctx context.Context, in texts) {
	topology.MapValues(in, func(string) string { return fmt.Sprint(backoff.Sleep(ctx, 50*time.Millisecond)) }).To(textTopic("out"))
}

func onlyFailing(_ context.Context, in texts) { failing(in).To(textTopic("out")) }

var slownesses = []slowness{{
	name: "healthy", build: onlyFailing, says: []string{"BACKPRESSURE"},
	write: func(put writer) {
		for p := range int32(partitions) {
			put(p, 200, "fine", 0)
		}
	},
	holds: func(d app.Description) bool {
		return d.Findings == nil && !slices.ContainsFunc(d.Tasks, func(t app.TaskDetail) bool {
			return t.Skew != 1 || t.Load.Records != 200 || t.Load.WindowMs < 1000
		})
	},
}, {
	name: "hot", build: slowly, write: intoFirst(5000, "fine"), says: []string{"busy 0_0 operators are busy", "skew 0_0 far more", "3.00"},
	holds: func(d app.Description) bool {
		return d.Tasks[0].Load.Busy > 0.8 && d.Tasks[0].Skew == 3 && d.Tasks[1].Load.Busy < 0.2
	},
}, {
	name: "cpu", build: slowly, holds: blockedBy(app.CauseCPU), says: []string{"all task workers are occupied"},
	write: func(put writer) {
		for p := range int32(partitions) {
			put(p, 2000, "fine", 0)
		}
	},
}, {
	name: "calls", write: intoFirst(100, "fine"), holds: blockedBy(app.CauseCalls), says: []string{"calls or actors are at their limit"},
	build: func(ctx context.Context, in texts) {
		topology.Async(in, "service", 2, func(context.Context, text) (string, error) {
			<-ctx.Done()
			return "", nil
		}, topology.Backlog(4)).To(textTopic("out"))
	},
}, {
	name: "errors", build: onlyFailing,
	write: func(put writer) {
		put(0, 7, "skip", 0)
		put(0, 1, "dead", 0)
		put(0, 1, "retry", 0)
		put(1, 1, "", 0)
	},
	holds: func(d app.Description) bool { return blockedBy(app.CauseRetry)(d) && found(d, "failed", "0_1") },
	says:  []string{"skipped 7 in/0@6", "dead letter 1 in/0@7", "retried 1 in/0@8", "restarted", "in/1@0", "waits for its retry (topic in)"},
}, {
	name: "watermark",
	build: func(_ context.Context, in texts) {
		byValue := topology.GroupBy(failing(in), serde.String, func(_, value string) string { return value })
		topology.CountWindowed(byValue, topology.Tumbling(time.Minute), topology.WindowKV("per-minute", serde.String, serde.Int64))
	},
	write: func(put writer) {
		put(1, 1, "old", time.Hour)
		put(1, 1, "retry", time.Hour)
		runAhead(put)
	},
	again: runAhead, // a source reads freely until it has learnt of the other partition's time
	holds: blockedBy(app.CauseAlignment), says: []string{"the watermark is held back by in/1", "too far ahead of other partitions"},
}}

// runAhead writes more than a source may read ahead.
func runAhead(put writer) { put(0, 50, strings.Repeat("new", 170_000), 0) }

// Goal: a description says why an application is slow, wherever that runs, and finds nothing in a healthy one. Method: each cause is
// provoked with one task worker, on a node and in a job, and is read over gRPC and on the command line.
func TestApplicationIsSlow(t *testing.T) {
	takesLong(t)
	for _, s := range slownesses {
		t.Run(s.name, func(t *testing.T) {
			for _, where := range []string{"node", "job"} {
				t.Run(where, func(t *testing.T) {
					t.Parallel()
					s.provoke(t, where == "job")
				})
			}
		})
	}
}

func (s slowness) provoke(t *testing.T, asJob bool) {
	ctx := t.Context()
	m := clustertest.Start(t, cluster.Config{Kafka: "127.0.0.1:0", GRPC: "127.0.0.1:0", TaskWorkers: 1})
	o := look(t, m.KafkaAddr(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	o.create(partitions, "in", "out")
	put := func(partition int32, n int, value string, age time.Duration) {
		records := make([]*kgo.Record, n)
		for i := range records {
			records[i] = &kgo.Record{Topic: "in", Partition: partition, Key: []byte("k"), Value: []byte(value), Timestamp: time.Now().Add(-age)}
		}
		ok(t, o.client.ProduceSync(ctx, records...).FirstErr())
	}
	s.write(put)
	b, dir := topology.NewBuilder("slow"), t.TempDir()
	s.build(ctx, topology.From(b, textTopic("in")))
	topo, err := b.Build()
	ok(t, err)
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		if asJob {
			t.Log("the run ends:", host.Run(ctx, host.Config{Address: m.KafkaAddr(), Dir: dir, Workers: 1}, topo))
		} else {
			t.Log("the run ends:", m.Run(ctx, topo))
		}
	})
	awaitApp(t, dial(t, m.GRPCAddr()), "slow", func(d app.Description) bool {
		holds := len(d.Tasks) >= partitions && s.holds(d)
		if hasOnlyRetry := d.LagRecords == 1; !holds && hasOnlyRetry && s.again != nil {
			s.again(put)
		}
		return holds
	})
	says(t, m.GRPCAddr(), "app describe slow", s.says...)
}
