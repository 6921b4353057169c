package dispatch

import (
	"context"
	"log/slog"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

const shareBytes, batchBytes = 16 << 20, 500_000

// node is a dispatcher in fake time, with tasks that always have batches.
type node struct {
	*testing.T
	d      *Dispatcher
	memory *budget.Pool
}

func withNode(t *testing.T, test func(node)) {
	synctest.Test(t, func(t *testing.T) {
		log, memory := slog.New(slog.DiscardHandler), budget.NewPool(shareBytes)
		system := actors.New(actors.Options{Logger: log, Now: time.Now})
		defer system.Close()
		alone := func() []record.MemberID { return nil }
		d, err := New(Options{Self: 1, System: system, Peers: alone, Logger: log, Now: time.Now, Memory: memory})
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			if synctest.Wait(); memory.Usage(0).Used != 0 {
				t.Errorf("still held: %+v", memory.Usage(1))
			}
		})
		test(node{t, d, memory})
	})
}

func (n node) connect(generation uint64, p pipe) {
	p.Spawn(func() error {
		return n.d.Serve(p.ctx, Registration{App: "a", Generation: generation, InFlight: MaxInFlight}, p)
	})
	synctest.Wait()
}

func (n node) offer(ctx context.Context, generation uint64, tasks int) {
	for range tasks {
		go func() {
			for ctx.Err() == nil {
				b := &apiv1.WorkBatch{Counts: []uint32{1}, Values: [][]byte{make([]byte, batchBytes)}}
				n.d.Run(ctx, nil, Request{Generation: generation, Timeout: time.Hour, Batch: b})
			}
		}()
	}
	synctest.Wait()
}

func (n node) answer(p pipe) {
	result := &apiv1.WorkResult{BatchId: (<-p.batches).Id, States: [][]byte{make([]byte, 1000)}}
	p.requests <- encoded(n.T, &apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Result{Result: result}})
}

// Goal: workers that do not respond hold an eighth of the share each and a quarter for their application, and any number of them stops
// no other application of their user. Method: silent workers that ask for 64 batches each, in ever more applications.
func TestStalledWorkersHoldLittle(t *testing.T) {
	withNode(t, func(n node) {
		n.connect(1, newPipe(n.T))
		n.offer(n.Context(), 1, 16)
		if used := n.memory.Usage(0).Used; used > shareBytes/8 || used < shareBytes/8-batchBytes {
			n.Fatalf("one worker holds %d bytes", used)
		}
		for range 3 {
			n.connect(1, newPipe(n.T))
		}
		if used := n.memory.Usage(0).Used; used > shareBytes/4 || used < shareBytes/4-batchBytes {
			n.Fatalf("one application holds %d bytes", used)
		}
		for generation := range uint64(6) {
			n.connect(2+generation, newPipe(n.T))
			n.offer(n.Context(), 2+generation, 5)
		}
		healthy, began := newPipe(n.T), time.Now()
		n.connect(9, healthy)
		n.offer(n.Context(), 9, 2)
		for range 10 {
			n.answer(healthy)
		}
		if used := n.memory.Usage(0).Used; used > shareBytes || time.Since(began) > 0 {
			n.Errorf("%d bytes are held, and a healthy worker has waited for %s", used, time.Since(began))
		}
	})
}

// Goal: batches, results and their handling are charged to the quotas, and a worker that is over one gets no batch. Method: a quota of
// one batch a second; without it the same batches take no time.
func TestQuotaMetersWorkers(t *testing.T) {
	withNode(t, func(n node) {
		var mu sync.Mutex
		var sum Use
		p, began := newPipe(n.T), time.Now()
		p.meter = func(use Use) time.Duration {
			mu.Lock()
			defer mu.Unlock()
			sum.Read, sum.Written = sum.Read+use.Read, sum.Written+use.Written
			return time.Duration(sum.Read/batchBytes)*time.Second - time.Since(began)
		}
		n.connect(1, p)
		n.offer(n.Context(), 1, 4)
		for range 11 {
			n.answer(p)
		}
		synctest.Wait()
		mu.Lock()
		defer mu.Unlock()
		const atOnce = shareBytes / 8 / batchBytes // are assigned before the first of them is charged
		took, batches := time.Since(began), sum.Read/batchBytes
		if ahead := batches - int(took.Seconds()); ahead < 0 || ahead > atOnce || batches < 11 || sum.Written/1000 != 11 {
			n.Errorf("%+v in %s", sum, took)
		}
	})
}

// Goal: a large result stays charged until its task releases it, and not for long if the task never does. Method: fake time.
func TestLargeResultsStayCharged(t *testing.T) {
	withWorker(t, func(t *testing.T, d *Dispatcher, p pipe, _ <-chan error) {
		run := func(bytes int) Response {
			go func() {
				result := &apiv1.WorkResult{BatchId: (<-p.batches).Id, States: [][]byte{make([]byte, bytes)}}
				p.requests <- encoded(t, &apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Result{Result: result}})
			}()
			return d.Run(p.ctx, nil, Request{Timeout: time.Minute, Batch: &apiv1.WorkBatch{Counts: []uint32{1}}})
		}
		expect := func(when string, want int64) {
			if synctest.Wait(); p.kept.Load() != want {
				t.Errorf("%s: %d results are charged, want %d", when, p.kept.Load(), want)
			}
		}
		small, applied, stuck := run(100), run(batchBytes), run(batchBytes)
		expect("at first", 2)
		small.Lease.Release()
		applied.Lease.Release()
		expect("after a release", 1)
		<-time.After(leaseTime)
		expect("after the lease", 0)
		stuck.Lease.Release()
		expect("after a late release", 0)
	})
}

// Goal: the time in which a result waits for the node's memory does not count against its batch. Method: a silent worker whose stream
// is held up for a minute, with a timeout of a second.
func TestWaitForMemoryIsNoTimeout(t *testing.T) {
	withNode(t, func(n node) {
		p := newPipe(n.T)
		p.heldUp = time.Now().Add(time.Minute)
		n.connect(1, p)
		r := n.d.Run(p.ctx, nil, Request{Generation: 1, Timeout: time.Second, Batch: &apiv1.WorkBatch{Counts: []uint32{1}}})
		if late := time.Since(p.heldUp); r.Lost == "" || late.Round(time.Second) != time.Second {
			n.Errorf("%+v, %s after the wait", r, late)
		}
	})
}
