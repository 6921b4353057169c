package grpc

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/types/known/emptypb"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/workerapps/dispatch"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
)

// Workers runs the applications of workers, and checks the ACLs of its callers. See package workerapps.
type Workers interface {
	// Work serves a stream until it should end.
	Work(ctx context.Context, who broker.Who, stream dispatch.Stream) error
	// Remove removes an application.
	Remove(ctx context.Context, who broker.Who, name string, deleteState bool) (app.Reset, error)
	// Problems says what is wrong with each application that the caller may describe.
	Problems(ctx context.Context, who broker.Who) map[string]string
}

// workers serves apiv1.Workers.
type workers struct {
	apiv1.UnsafeWorkersServer
	d *door
}

// Work implements apiv1.WorkersServer. The trailers are for languages whose gRPC library does not decode the details of a status.
func (s *workers) Work(g rpc.BidiStreamingServer[apiv1.WorkRequest, apiv1.WorkResponse]) error {
	who := whoOf(g.Context())
	err := s.d.o.Workers.Work(g.Context(), who, workStream{s.d, g, who})
	if _, ok := errors.AsType[*fault.Error](err); ok {
		e := wire.ErrorOf(err)
		g.SetTrailer(metadata.Pairs("millstream-code", e.Code, "millstream-retryable", strconv.FormatBool(e.Retryable)))
	}
	return err
}

// RemoveApp implements apiv1.WorkersServer.
func (s *workers) RemoveApp(ctx context.Context, r *apiv1.RemoveAppRequest) (*apiv1.RemoveAppResponse, error) {
	waits(ctx)
	deleted, err := s.d.o.Workers.Remove(ctx, whoOf(ctx), r.Name, r.DeleteState)
	if err != nil {
		return nil, err
	}
	return &apiv1.RemoveAppResponse{Deleted: appReset(deleted)}, nil
}

type workStream struct {
	d   *door
	g   rpc.ServerStream
	who broker.Who
}

// Recv implements dispatch.Stream. A message type without fields keeps all bytes as they are.
func (w workStream) Recv() ([]byte, error) {
	var m emptypb.Empty
	err := w.g.RecvMsg(&m)
	return m.ProtoReflect().GetUnknown(), err
}

// Keep implements dispatch.Stream.
func (w workStream) Keep() func() {
	release := memoryOf(w.g.Context()).keepRequest(math.MaxInt64)
	return func() { release() }
}

// HeldUp implements dispatch.Stream.
func (w workStream) HeldUp() time.Time {
	now := time.Now()
	return now.Add(time.Duration(min(0, memoryOf(w.g.Context()).heldUp.Load()-now.UnixNano())))
}

// Send implements dispatch.Stream.
func (w workStream) Send(m *apiv1.WorkResponse) error { return w.g.SendMsg(m) }

// Spawn implements dispatch.Stream.
func (w workStream) Spawn(f func() error) <-chan error {
	return w.d.beside(apiv1.Workers_Work_FullMethodName, f)
}

// Closing implements dispatch.Stream.
func (w workStream) Closing() <-chan struct{} { return w.d.draining }

// Client implements dispatch.Stream.
func (w workStream) Client() string { return memoryOf(w.g.Context()).client }

// Meter implements dispatch.Stream.
func (w workStream) Meter(use dispatch.Use) time.Duration {
	w.d.used(w.who, listener.Use{Fetched: use.Read, Produced: use.Written, Busy: use.Busy})
	return w.d.owed(w.who, aBatch)
}

// workerChecks names the applications of workers that do not process everything. The cluster itself is healthy, so the level is "ok",
// as for degraded applications.
func (d *door) workerChecks(ctx context.Context) (checks []*apiv1.HealthCheck) {
	if d.o.Workers == nil {
		return nil
	}
	problems := d.o.Workers.Problems(ctx, whoOf(ctx))
	for _, name := range slices.Sorted(maps.Keys(problems)) {
		checks = append(checks, &apiv1.HealthCheck{
			Name: "workers", Says: fmt.Sprintf("application %s: %s", name, problems[name]), Remedy: "millstream app describe " + name,
		})
	}
	return checks
}

func appWorkers(w *app.Workers) *apiv1.AppWorkers {
	if w == nil {
		return nil
	}
	out := &apiv1.AppWorkers{Version: w.Version, Owner: w.Owner, Problem: w.Problem, Error: w.Error}
	for _, c := range w.Connected {
		out.Connected = append(out.Connected, &apiv1.AppWorker{
			Name: c.Name, Version: c.Version, Runtime: c.Runtime, NodeId: uint64(c.Node), Draining: c.Draining, ConnectedMs: c.ConnectedMs,
			CpuSeconds: c.CPUSeconds, CpuCores: c.CPUCores, MemoryBytes: c.MemoryBytes, Messages: c.Messages, InFlight: int32(c.InFlight),
		})
	}
	for _, f := range w.Failures {
		out.Failures = append(out.Failures, &apiv1.AppFailure{
			ActorType: f.ActorType, Version: f.Version, ErrorType: f.ErrorType, AtMs: f.AtMs, Blocking: f.Blocking,
			Topic: f.Topic, Partition: int32(f.Partition), Offset: int64(f.Offset), Source: f.Source,
			Redacted: f.Redacted, ActorId: f.ActorID, Timer: f.Timer, Value: f.Value, Error: f.Error, Traceback: f.Traceback,
		})
	}
	return out
}
