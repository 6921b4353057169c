//go:build integration && linux

package overload

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync"
	"time"

	"google.golang.org/grpc"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// largestResultBytes is just within the 8 MiB of a result.
const (
	resultEffects      = 10
	largestResultBytes = resultEffects * 830_000
)

var workerProtocol = protocol{
	name:  "workers",
	greet: asWorker(250, 1, func(*visitor, *worker) error { return nil }),
	read: asWorker(4, 64, func(v *visitor, w *worker) (err error) {
		v.stallInApplication()
		for err == nil {
			_, err = w.next()
		}
		return err
	}, parcels.name),
	largest: asWorker(64, 1, func(_ *visitor, w *worker) error {
		value := filler[:largestResultBytes/resultEffects]
		emit := &apiv1.WorkEffect{Kind: apiv1.WorkEffectKind_WORK_EFFECT_KIND_EMIT, Name: sink.name, Value: value}
		return w.handle(1, nil, slices.Repeat([]*apiv1.WorkEffect{emit}, resultEffects))
	}, chores.name),
	largestBytes: largestResultBytes,
	expensive: map[string]request{
		"largest-states": asWorker(1, 64, func(_ *visitor, w *worker) error {
			return w.handle(48, filler[:w.limits.StateBytes], nil)
		}, chores.name),
		"most-timers": asWorker(1, 64, func(_ *visitor, w *worker) error {
			timers := make([]*apiv1.WorkEffect, w.limits.Effects)
			for i := range timers {
				timers[i] = &apiv1.WorkEffect{
					Kind: apiv1.WorkEffectKind_WORK_EFFECT_KIND_SET_TIMER, Name: fmt.Sprint(i), DueMs: time.Now().Add(time.Hour).UnixMilli(),
				}
			}
			return w.handle(8, nil, timers)
		}, chores.name),
	},
}

// worker is a registered stream. Its batches have one message each.
type worker struct {
	stream apiv1.Workers_WorkClient
	limits *apiv1.WorkerLimits
	mu     sync.Mutex // for sending
}

// asWorker makes a request as a worker, of which perApp share an application. It keeps up its heartbeats and has an hour for a batch,
// so only the node's limits on clients can end it.
func asWorker(perApp int, inFlight uint32, use func(*visitor, *worker) error, inputs ...string) request {
	return func(v *visitor) error {
		conn, err := grpc.NewClient("passthrough:///"+v.node.GRPC(), v.grpcOptions()...)
		if err != nil {
			return err
		}
		context.AfterFunc(v.ctx, func() { _ = conn.Close() }) // it fails only when it is closed twice
		w := &worker{}
		if w.stream, err = apiv1.NewWorkersClient(conn).Work(v.ctx); err != nil {
			return grpcError(err)
		}
		w.send(&apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Register{Register: &apiv1.WorkerRegister{
			App: fmt.Sprint(v.crowd, "-", v.number/perApp), Version: "1", WorkerName: v.name, MaxInFlight: inFlight,
			Types: []*apiv1.WorkerActorType{{
				Name: "job", Inputs: inputs, Outputs: []string{sink.name}, StateFormat: "bytes", Partitions: 1, MaxBatch: 1,
				TimeoutMs: time.Hour.Milliseconds(), OnError: apiv1.WorkerErrorPolicy_WORKER_ERROR_POLICY_RETRY,
			}},
		}}})
		first, err := w.stream.Recv()
		if err != nil {
			return grpcError(err)
		}
		w.limits = first.GetRegistered().GetLimits()
		go func() { // it ends with the stream
			for pause(w.stream.Context(), time.Second) {
				w.send(&apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Heartbeat{Heartbeat: &apiv1.WorkerHeartbeat{}}})
			}
		}()
		return grpcError(use(v, w))
	}
}

func (w *worker) send(r *apiv1.WorkRequest) {
	w.mu.Lock()
	defer w.mu.Unlock()
	_ = w.stream.Send(r) // Recv has the error
}

func (w *worker) next() (*apiv1.WorkBatch, error) {
	for {
		if m, err := w.stream.Recv(); err != nil || m.GetBatch() != nil {
			return m.GetBatch(), err
		}
	}
}

// handle gives the same result for at least count batches, and drains. The node ends the stream well only if it has taken every result.
func (w *worker) handle(count int, state []byte, effects []*apiv1.WorkEffect) error {
	for handled := 0; ; handled++ {
		batch, err := w.next()
		if errors.Is(err, io.EOF) && handled >= count {
			return nil
		} else if err != nil {
			return err
		}
		if handled == count-1 {
			w.send(&apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Drain{Drain: &apiv1.WorkerDrain{}}})
		}
		result := &apiv1.WorkResult{BatchId: batch.Id, States: batch.States}
		if handled < count {
			result.States, result.Effects = [][]byte{state}, effects
		}
		w.send(&apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Result{Result: result}})
	}
}

// removeWorkerApps removes the applications that workers have defined, which would outlive them.
func (s *scene) removeWorkerApps(ctx context.Context) {
	apps, err := s.admin.Apps(ctx)
	s.ok(err)
	for _, a := range apps {
		if a.Workers != nil {
			_, err := s.admin.RemoveApp(ctx, a.Name, true)
			s.ok(err)
		}
	}
}
