//go:build integration

package nats

import (
	"context"
	"fmt"
	"runtime"
	"runtime/debug"
	"syscall"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/backoff"
)

// BenchmarkPendingSchedules reports the live heap and the idle CPU time of a node with schedules that are not due. Run it with
// -benchtime 1x.
func BenchmarkPendingSchedules(b *testing.B) {
	const settling, idling = 3 * time.Second, 10 * time.Second
	for _, n := range []int{1, 100_000, 1_000_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			node := clustertest.Start(b, cluster.Config{DataDir: b.TempDir(), NATS: "127.0.0.1:0"})
			if err := publishSchedules(b.Context(), node.NATSAddr(), n); err != nil {
				b.Fatal(err)
			}
			_ = backoff.Sleep(b.Context(), settling)
			runtime.GC()
			debug.FreeOSMemory() // empties the pools, and leaves the scavenger no work
			var memory runtime.MemStats
			runtime.ReadMemStats(&memory)
			before := usedCPU()
			_ = backoff.Sleep(b.Context(), idling)
			b.ReportMetric((usedCPU()-before).Seconds()*1000/idling.Seconds(), "idle-cpu-ms/s")
			b.ReportMetric(float64(memory.HeapAlloc)/1e6, "heap-MB")
		})
	}
}

func usedCPU() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // it fails only for other arguments
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}

func publishSchedules(ctx context.Context, address string, n int) error {
	conn, err := nats.Connect(address)
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	s, err := js.CreateStream(ctx, jetstream.StreamConfig{Name: "jobs", Subjects: []string{"jobs.>"}, AllowMsgSchedules: true})
	for i := 0; i < n && err == nil; i++ {
		_, err = js.PublishAsync(fmt.Sprint("jobs.at.", i), nil, jetstream.WithScheduleAt(time.Now().Add(time.Hour)),
			jetstream.WithScheduleTarget("jobs.out"), jetstream.WithStallWait(limit))
	}
	if err != nil {
		return err
	}
	<-js.PublishAsyncComplete()
	info, err := s.Info(ctx)
	if err == nil && info.State.Msgs != uint64(n) {
		err = fmt.Errorf("%d of %d schedules are stored", info.State.Msgs, n)
	}
	return err
}
