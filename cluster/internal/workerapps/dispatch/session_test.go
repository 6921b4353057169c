package dispatch

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// pipe is a Stream in fake time.
type pipe struct {
	ctx      context.Context
	requests chan []byte
	batches  chan *apiv1.WorkBatch
	meter    func(Use) time.Duration // nil: no quota
	kept     *atomic.Int64
	heldUp   time.Time
}

func (p pipe) Recv() ([]byte, error) {
	select {
	case b := <-p.requests:
		return b, nil
	case <-p.ctx.Done():
		return nil, p.ctx.Err()
	}
}

func (p pipe) Keep() func() {
	p.kept.Add(1)
	return func() { p.kept.Add(-1) }
}

func (p pipe) HeldUp() time.Time { return p.heldUp }

func (p pipe) Send(m *apiv1.WorkResponse) error {
	if b := m.GetBatch(); b != nil {
		p.batches <- b
	}
	return nil
}

func (pipe) Spawn(f func() error) <-chan error {
	ended := make(chan error, 1)
	go func() { ended <- f() }()
	return ended
}

func (pipe) Closing() <-chan struct{} { return nil }

func (pipe) Client() string { return "User:ada" }

func (p pipe) Meter(use Use) time.Duration {
	if p.meter == nil {
		return 0
	}
	return p.meter(use)
}

func newPipe(t *testing.T) pipe {
	return pipe{ctx: t.Context(), requests: make(chan []byte), batches: make(chan *apiv1.WorkBatch, MaxInFlight), kept: new(atomic.Int64)}
}

func withWorker(t *testing.T, test func(t *testing.T, d *Dispatcher, p pipe, ended <-chan error)) {
	synctest.Test(t, func(t *testing.T) {
		log := slog.New(slog.DiscardHandler)
		system := actors.New(actors.Options{Logger: log, Now: time.Now})
		defer system.Close()
		d, err := New(Options{Self: 1, System: system, Peers: func() []record.MemberID { return nil }, Logger: log, Now: time.Now})
		if err != nil {
			t.Fatal(err)
		}
		p := newPipe(t)
		test(t, d, p, p.Spawn(func() error { return d.Serve(p.ctx, Registration{App: "a", InFlight: 2}, p) }))
	})
}

// Goal: a silent worker has the whole timeout for each of its batches in turn, and without a batch only the session timeout. Method:
// three batches that each take nearly the timeout, then silence.
func TestTimeouts(t *testing.T) {
	withWorker(t, func(t *testing.T, d *Dispatcher, p pipe, ended <-chan error) {
		responses := make(chan Response)
		for range 3 {
			b := &apiv1.WorkBatch{Counts: []uint32{1}}
			go func() { responses <- d.Run(p.ctx, nil, Request{Timeout: time.Minute, Batch: b}) }()
		}
		for range 3 {
			result := &apiv1.WorkResult{BatchId: (<-p.batches).Id, States: [][]byte{nil}}
			<-time.After(59 * time.Second)
			p.requests <- encoded(t, &apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Result{Result: result}})
			if r := <-responses; r.Result.GetBatchId() != result.BatchId {
				t.Fatalf("%+v", r)
			}
		}
		began := time.Now()
		if err := <-ended; !errors.Is(err, fault.RequestTimedOut) || time.Since(began).Round(time.Second) != SessionTimeout || d.Served(0) {
			t.Fatalf("%v after %s", err, time.Since(began))
		}
	})
}

// Goal: a flood is slowed down, and absurd usage does not reach a status. Method: heartbeats that JSON could not show.
func TestFlood(t *testing.T) {
	withWorker(t, func(t *testing.T, d *Dispatcher, p pipe, _ <-chan error) {
		began, usage := time.Now(), &apiv1.WorkerHeartbeat{CpuSeconds: math.NaN()}
		for range 2100 {
			p.requests <- encoded(t, &apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Heartbeat{Heartbeat: usage}})
		}
		if _, err := json.Marshal(d.Workers("a")[0]); err != nil || time.Since(began) != 2*time.Second {
			t.Fatalf("%v after %s", err, time.Since(began))
		}
	})
}
