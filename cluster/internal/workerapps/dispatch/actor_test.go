package dispatch

import (
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// linked is one of two nodes in fake time, and the other's actors.Courier.
type linked struct {
	node
	id      record.MemberID
	system  *actors.System
	crashes atomic.Bool // the actor panics at its next announcement
	frozen  atomic.Bool // what it sends is lost
	other   *linked
}

func (l *linked) Post(_ record.MemberID, letter []byte, _ bool) error {
	if l.frozen.Load() {
		return nil
	}
	return l.other.system.Letter(l.id, letter)
}

func (l *linked) PostBulk(to record.MemberID, letter []byte) error { return l.Post(to, letter, false) }

func (l *linked) PostResponse(to record.MemberID, letter []byte) error {
	return l.Post(to, letter, false)
}

func withTwoNodes(t *testing.T, test func(one, two *linked)) {
	synctest.Test(t, func(t *testing.T) {
		one, two := &linked{id: 1}, &linked{id: 2}
		one.other, two.other = two, one
		for _, l := range []*linked{one, two} {
			l.system = actors.New(actors.Options{Member: l.id, OnUnknown: func(_ actors.Identity, m any) { t.Errorf("unknown %T", m) }})
			defer l.system.Close()
			l.system.Attach(l)
			for _, c := range Codecs(time.Now) {
				l.system.RegisterCodec(c)
			}
			peers := func() []record.MemberID {
				if l.crashes.Swap(false) {
					panic("injected")
				}
				return []record.MemberID{l.other.id}
			}
			memory := budget.NewPool(shareBytes)
			d, err := New(Options{Self: l.id, System: l.system, Peers: peers, Logger: slog.New(slog.DiscardHandler), Now: time.Now, Memory: memory})
			if err != nil {
				t.Fatal(err)
			}
			l.node = node{t, d, memory}
		}
		test(one, two)
	})
}

// serve connects a worker of generation 1.
func (n node) serve(p pipe, inFlight int) (ended <-chan error) {
	defer synctest.Wait()
	return p.Spawn(func() error { return n.d.Serve(p.ctx, Registration{App: "a", Generation: 1, InFlight: inFlight}, p) })
}

// start offers a batch as a task does: again after each zero Response.
func (n node) start(ctx context.Context) <-chan Response {
	defer synctest.Wait()
	responses := make(chan Response, 1)
	go func() {
		var r Response
		for r == (Response{}) && ctx.Err() == nil {
			b := &apiv1.WorkBatch{Counts: []uint32{1}, Values: [][]byte{make([]byte, batchBytes)}}
			r = n.d.Run(ctx, nil, Request{Generation: 1, Timeout: time.Hour, Batch: b})
		}
		responses <- r
	}()
	return responses
}

func (n node) wantResults(all ...<-chan Response) {
	n.Helper()
	synctest.Wait()
	for i, responses := range all {
		select {
		case r := <-responses:
			if r.Result == nil {
				n.Errorf("batch %d: %+v", i, r)
			}
		default:
			n.Errorf("batch %d has no response", i)
		}
	}
}

// wantCrashed checks that a crash has ended a stream, and has left nothing behind.
func (n node) wantCrashed(ended <-chan error) {
	n.Helper()
	if err := <-ended; !errors.Is(err, errRestarting) || !fault.CodeOf(err).Retryable() {
		n.Fatalf("the stream ends with %v", err)
	}
	if used := n.memory.Usage(0).Used; used != 0 || n.d.Served(1) || n.d.Workers("a") != nil {
		n.Fatalf("%d bytes are held; served: %t; workers: %v", used, n.d.Served(1), n.d.Workers("a"))
	}
}

// Goal: after a crash, memory is free and every batch gets its result without blame, however often that happens. Method: a worker has
// one batch of each node, and one of each is queued. The actor panics, more often than a task may, and the worker reconnects.
func TestCrashLosesNoBatch(t *testing.T) {
	withTwoNodes(t, func(one, two *linked) {
		for range 12 {
			p := newPipe(one.T)
			ended := one.serve(p, 2)
			ctx := one.Context()
			all := []<-chan Response{one.start(ctx), two.start(ctx), one.start(ctx), two.start(ctx)}
			if used := one.memory.Usage(0).Used; used < 2*batchBytes || len(p.batches) != 2 {
				one.Fatalf("the worker has %d batches of %d bytes", len(p.batches), used)
			}
			one.crashes.Store(true)
			one.wantCrashed(ended)
			if err := <-one.serve(newPipe(one.T), 2); !errors.Is(err, errRestarting) {
				one.Fatalf("before the restart: %v", err)
			}
			<-time.After(31 * time.Second) // the longest backoff
			p = newPipe(one.T)
			ended = one.serve(p, 2)
			for range all {
				one.answer(p)
			}
			one.wantResults(all...)
			p.requests <- encoded(one.T, &apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Drain{Drain: &apiv1.WorkerDrain{}}})
			if err := <-ended; err != nil || one.memory.Usage(0).Used != 0 {
				one.Fatalf("after a drain: %v, %+v", err, one.memory.Usage(1))
			}
		}
	})
}

// Goal: a crash in the middle of a result frees the batch and the result, and its caller returns. Method: metering a large result panics.
func TestCrashFreesResult(t *testing.T) {
	withNode(t, func(n node) {
		p := newPipe(n.T)
		p.meter = func(use Use) time.Duration {
			if use.Written > 0 {
				panic("injected")
			}
			return 0
		}
		ended, began := n.serve(p, 1), time.Now()
		go func() {
			result := &apiv1.WorkResult{BatchId: (<-p.batches).Id, States: [][]byte{make([]byte, batchBytes)}}
			p.requests <- encoded(n.T, &apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Result{Result: result}})
		}()
		b := &apiv1.WorkBatch{Counts: []uint32{1}, Values: [][]byte{make([]byte, batchBytes)}}
		if r := n.d.Run(p.ctx, nil, Request{Generation: 1, Timeout: time.Hour, Batch: b}); r != (Response{}) || time.Since(began) > workerWait {
			n.Errorf("%+v after %s", r, time.Since(began))
		}
		n.wantCrashed(ended)
		<-time.After(leaseTime)
		if kept := p.kept.Load(); kept != 0 {
			n.Errorf("%d results are charged", kept)
		}
	})
}

// Goal: a batch at another node's worker outlasts a crash of its task's node, which then finds that worker again. Method: the actor of
// the task's node panics when a worker joins it.
func TestCrashKeepsForwardedBatch(t *testing.T) {
	withTwoNodes(t, func(one, two *linked) {
		p := newPipe(one.T)
		two.serve(p, 1)
		before := one.start(one.Context())
		one.crashes.Store(true)
		one.wantCrashed(one.serve(newPipe(one.T), 1))
		after := one.start(one.Context())
		two.answer(p)
		two.answer(p)
		one.wantResults(before, after)
	})
}

// Goal: batches are spread by capacity, a task that gives up frees its route, and a frozen node keeps no batch. Method: workers with
// one and three credits on two nodes.
func TestRoutes(t *testing.T) {
	withTwoNodes(t, func(one, two *linked) {
		near, far := newPipe(one.T), newPipe(one.T)
		one.serve(near, 1)
		two.serve(far, 3)
		ctx, cancel := context.WithCancel(one.Context())
		for range 4 {
			one.start(ctx)
		}
		if len(near.batches) != 1 || len(far.batches) != 3 {
			one.Fatalf("%d batches here, and %d on the other node", len(near.batches), len(far.batches))
		}
		cancel()
		one.answer(near)
		for range 3 {
			two.answer(far)
		}
		synctest.Wait()

		first, second := one.start(one.Context()), one.start(one.Context())
		if len(near.batches) != 1 || len(far.batches) != 1 {
			one.Fatalf("after the releases: %d batches here, and %d on the other node", len(near.batches), len(far.batches))
		}
		two.frozen.Store(true)
		began := time.Now()
		one.answer(near)
		one.answer(near)
		if one.wantResults(first, second); time.Since(began) > 2*announcementTTL {
			one.Errorf("a frozen node has kept a batch for %s", time.Since(began))
		}
	})
}

// Goal: closing the actor system ends a stream at once, and frees its memory. Method: a worker that has a batch.
func TestCloseEndsStreams(t *testing.T) {
	withTwoNodes(t, func(one, _ *linked) {
		ended, began := one.serve(newPipe(one.T), 1), time.Now()
		one.start(one.Context())
		one.system.Close()
		if err := <-ended; !errors.Is(err, fault.Closing) || time.Since(began) > 0 || one.memory.Usage(0).Used != 0 {
			one.Errorf("%v after %s, %+v", err, time.Since(began), one.memory.Usage(1))
		}
	})
}
