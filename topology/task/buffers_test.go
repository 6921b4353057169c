package task_test

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/task"
)

// summing is a processor whose buffer has the sum of the successful records, and takes all memory that it may.
type summing struct {
	staged, sum int64
	mostBytes   int
}

func (s *summing) Init(ctx *topology.ProcessorContext[string, int64]) error {
	ctx.AddBuffer(s.Fit, s.Held, s.Settle)
	s.staged = 10 // no rollback takes back what Init has done
	return nil
}

func (s *summing) Process(_ *topology.ProcessorContext[string, int64], r topology.Record[string, int64]) error {
	s.staged += r.Value
	return nil
}

func (s *summing) Close() error      { return nil }
func (s *summing) Fit(mostBytes int) { s.mostBytes = mostBytes }
func (s *summing) Held() int         { return s.mostBytes }

func (s *summing) Settle(succeeded bool) {
	if succeeded {
		s.sum += s.staged
	}
	s.staged = 0
}

// Goal: the buffers of processors share a part of the task's memory, count in it, and learn of each rollback. Method: a record that
// fails once after two such processors have returned.
func TestProcessorBuffers(t *testing.T) {
	buffers, failures, memory := []*summing{{}, {}}, 1, &allowance{most: 64 << 20}
	w := newStateWorld(t, nil, func(b *topology.Builder) {
		in := topology.From(b, numbers)
		for _, s := range buffers {
			topology.Process(in, func() topology.Processor[string, int64, string, int64] { return s })
		}
		counted := in.GroupByKey().Count(counts).ToStream()
		topology.TryMapValues(counted, func(_ context.Context, r topology.Record[string, int64]) (int64, error) {
			if failures--; failures >= 0 {
				return 0, errors.New("not yet")
			}
			return r.Value, nil
		}, topology.OnError(topology.RetryAfter(time.Millisecond).Always)).To(results)
	})
	w.tune = func(cfg *task.Config) { *cfg = task.Common{Memory: memory}.Into(*cfg) }
	w.put("numbers", "k", 1000, 1)
	w.start()
	w.advance(time.Second)
	for _, s := range buffers {
		if *s != (summing{sum: 11, mostBytes: 8 << 20}) || memory.held < 16<<20 || failures >= 0 {
			t.Errorf("buffer %+v after %d attempts; the task holds %d bytes, error %v", *s, 1-failures, memory.held, w.failed)
		}
	}
}
