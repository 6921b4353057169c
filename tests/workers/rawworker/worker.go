package rawworker

import (
	"context"
	"errors"
	"io"
	"strconv"
	"strings"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"

	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
)

// What a worker reports in its heartbeats.
const (
	CPUSeconds    = 12.5
	ResidentBytes = 64 << 20
)

// Worker is a registered stream.
type Worker struct {
	apiv1.Workers_WorkClient
	Registered *apiv1.WorkerRegistered
	Kill       func() // closes the connection, as the end of a process does
}

// Handler returns the result of a batch, or nil to kill the worker.
type Handler func(*apiv1.WorkBatch) *apiv1.WorkResult

// Registration has the actor type "counter", which reads the topic APP.in.
func Registration(app, version string) *apiv1.WorkerRegister {
	return &apiv1.WorkerRegister{
		App: app, Version: version, WorkerName: "worker-" + version, Runtime: "go",
		Types: []*apiv1.WorkerActorType{{Name: "counter", Inputs: []string{app + ".in"}}},
	}
}

// Connect registers a worker, which is killed when ctx ends.
func Connect(ctx context.Context, address string, r *apiv1.WorkerRegister, options ...grpc.DialOption) (*Worker, error) {
	conn, err := grpc.NewClient(address, append([]grpc.DialOption{grpc.WithTransportCredentials(insecure.NewCredentials())}, options...)...)
	if err != nil {
		return nil, err
	}
	w := &Worker{Kill: func() { _ = conn.Close() }}
	context.AfterFunc(ctx, w.Kill)
	if w.Workers_WorkClient, err = apiv1.NewWorkersClient(conn).Work(ctx); err != nil {
		return nil, err
	}
	_ = w.Send(&apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Register{Register: r}}) // Recv has the error
	w.Heartbeat()
	first, err := w.Recv()
	w.Registered = first.GetRegistered()
	return w, wire.RefusalOf(err)
}

// Heartbeat sends a heartbeat, and reports whether the stream is open.
func (w *Worker) Heartbeat() bool {
	usage := &apiv1.WorkerHeartbeat{CpuSeconds: CPUSeconds, ResidentBytes: ResidentBytes}
	return w.Send(&apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Heartbeat{Heartbeat: usage}}) == nil
}

// Next waits for a batch.
func (w *Worker) Next() (*apiv1.WorkBatch, error) {
	for {
		m, err := w.Recv()
		if err != nil || m.GetBatch() != nil {
			return m.GetBatch(), wire.RefusalOf(err)
		}
		w.Heartbeat()
	}
}

// Respond sends a result. The next call of Next has any error.
func (w *Worker) Respond(r *apiv1.WorkResult) {
	_ = w.Send(&apiv1.WorkRequest{Kind: &apiv1.WorkRequest_Result{Result: r}})
}

// Serve handles batches on a goroutine until the stream ends, and then sends its error.
func (w *Worker) Serve(handle Handler) <-chan error {
	ended := make(chan error, 1)
	go func() {
		b, err := w.Next()
		for ; err == nil; b, err = w.Next() {
			if r := handle(b); r != nil {
				w.Respond(r)
			} else {
				w.Kill()
			}
		}
		if errors.Is(err, io.EOF) {
			err = nil
		}
		ended <- err
	}()
	return ended
}

// Count counts each actor's messages, and replies with the count. A message "emit TOPIC" also emits the count, "send ID" and "ask ID"
// message another counter, "timer NAME" sets a timer that is due at once, and "refuse WHY" is refused.
func Count(b *apiv1.WorkBatch) *apiv1.WorkResult { return count(b, false) }

// CountOrRaise is Count, but fails at a message "raise TEXT".
func CountOrRaise(b *apiv1.WorkBatch) *apiv1.WorkResult { return count(b, true) }

func count(b *apiv1.WorkBatch, raises bool) *apiv1.WorkResult {
	r, first := &apiv1.WorkResult{BatchId: b.Id}, uint32(0)
	for actor, state := range b.States {
		for m := first; m < first+b.Counts[actor]; m++ {
			verb, argument, _ := strings.Cut(string(b.Values[m]), " ")
			if verb == "raise" && raises {
				traceback := "Traceback (most recent call last):\n  File \"counter.py\", line 7, in counter\nValueError: " + argument
				r.Stops = append(r.Stops, &apiv1.WorkStop{Message: m, ErrorType: "ValueError", Error: argument, Traceback: traceback})
				break
			}
			add := func(kind apiv1.WorkEffectKind, name string, key, value []byte) {
				r.Effects = append(r.Effects, &apiv1.WorkEffect{Message: m, Kind: kind, Name: name, Key: key, Value: value, DueMs: b.NowMs})
			}
			if verb == "refuse" {
				add(apiv1.WorkEffectKind_WORK_EFFECT_KIND_REFUSE, "", nil, []byte(argument))
				continue
			}
			n, _ := strconv.Atoi(string(state))
			state = []byte(strconv.Itoa(n + 1))
			add(apiv1.WorkEffectKind_WORK_EFFECT_KIND_REPLY, "", nil, state)
			switch verb {
			case "emit":
				add(apiv1.WorkEffectKind_WORK_EFFECT_KIND_EMIT, argument, b.Ids[actor], state)
			case "send":
				add(apiv1.WorkEffectKind_WORK_EFFECT_KIND_SEND, b.Type, []byte(argument), []byte("sent"))
			case "ask":
				add(apiv1.WorkEffectKind_WORK_EFFECT_KIND_ASK, b.Type, []byte(argument), []byte("asked"))
			case "timer":
				add(apiv1.WorkEffectKind_WORK_EFFECT_KIND_SET_TIMER, argument, nil, []byte("due"))
			}
		}
		r.States, first = append(r.States, state), first+b.Counts[actor]
	}
	return r
}
