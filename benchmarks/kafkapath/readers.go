package main

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	crowdTopic = "crowd"
	crowdValue = 1000 // bytes
	tailRate   = 2000 // records a second
)

// crowd is a set of concurrent consumers. Each has its own connection, and reads all of the same partition.
type crowd struct {
	readers int
	stored  int64 // records written before the consumers start; 0: they follow a producer
	grpc    bool
}

var crowds = []crowd{
	{readers: 1, stored: 1_000_000}, {readers: 10, stored: 200_000}, {readers: 100, stored: 30_000},
	{readers: 1, stored: 1_000_000, grpc: true},
	{readers: 1}, {readers: 10}, {readers: 100},
}

func (k crowd) name() string {
	what := "tail"
	if k.stored > 0 {
		what = "stored"
	}
	if k.grpc {
		what += "-grpc"
	}
	return fmt.Sprintf("readers/%s/x%d/1KB", what, k.readers)
}

// gather runs a set of consumers on a fresh node. The metrics count each record once per consumer that received it.
func (c settings) gather(out *measure.Results, k crowd, n int) error {
	return c.serve(c.subjects[0], func(p *harness.Process) error {
		ctx, cancel := context.WithTimeout(context.Background(), time.Minute+c.seconds)
		defer cancel()
		door := load.Door(load.Kafka{Brokers: []string{p.Kafka}})
		if err := door.Create(ctx, 1, crowdTopic); err != nil {
			return err
		}
		writer, err := door.Writer(ctx, crowdTopic)
		if err != nil {
			return err
		}
		defer writer.Close()
		if k.grpc {
			door = load.GRPC{Address: p.GRPC}
		}
		w := &load.Writing{Writers: []load.Writer{writer}, ValueBytes: crowdValue, InFlight: 1000, Records: k.stored}
		if k.stored == 0 {
			w.Rate, w.Records = tailRate, int64(tailRate*c.seconds.Seconds())
		} else if _, err := w.Run(ctx); err != nil {
			return err
		}
		figures, err := k.run(ctx, door, w, p.Pid())
		if err == nil {
			out.Add(memberName+"/"+k.name(), n, figures)
		}
		return err
	})
}

// run connects the readers and measures until each has every record that w wrote or is writing.
func (k crowd) run(ctx context.Context, door load.Door, w *load.Writing, pid int) (map[string]float64, error) {
	begin := time.Now()
	before, err := measure.CPU(pid) // clients fetch as soon as they are connected
	if err != nil {
		return nil, err
	}
	readers := make([]load.Reader, k.readers)
	for i := range readers {
		if readers[i], err = door.Reader(ctx, crowdTopic); err != nil {
			return nil, err
		}
		defer readers[i].Close()
	}
	w.Begin()
	var all sync.WaitGroup
	errs, waits := make([]error, k.readers), make([]*load.Latencies, k.readers)
	for i, r := range readers {
		all.Go(func() { waits[i], errs[i] = k.read(ctx, r, w) })
	}
	if k.stored == 0 {
		_, err = w.Run(ctx)
	}
	all.Wait()
	after, errCPU := measure.CPU(pid)
	got := float64(w.Records) * float64(k.readers)
	figures := map[string]float64{"server_cpu_s_per_m": (after - before).Seconds() / got * 1e6}
	if k.stored > 0 {
		figures["consume_per_s"] = got / time.Since(begin).Seconds()
	} else {
		for _, more := range waits[1:] {
			waits[0].Merge(more)
		}
		for name, p := range map[string]float64{"p50_ms": 50, "p99_ms": 99} {
			figures[name] = float64(waits[0].Percentile(p)) / float64(time.Millisecond)
		}
	}
	return figures, errors.Join(err, errCPU, errors.Join(errs...))
}

// read reads and verifies all records. For a tail it returns their latencies, except for the first quarter, during which the
// readers find their partition.
func (k crowd) read(ctx context.Context, r load.Reader, w *load.Writing) (*load.Latencies, error) {
	t, waits := w.Tally(), load.NewLatencies()
	_, err := load.ReadBack(ctx, r, t, w.Records, func(m load.Mark) {
		if k.stored == 0 && m.Sequence >= w.Records/4 {
			waits.Add(w.Since(m))
		}
	})
	return waits, errors.Join(err, t.Verify([]int64{w.Records}, true))
}
