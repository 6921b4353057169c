package remote

import (
	"context"

	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// RemoveApp implements client.AppRemover.
func (t *transport) RemoveApp(ctx context.Context, name string, deleteState bool) (app.Reset, error) {
	a, err := t.workers.RemoveApp(t.with(ctx), &apiv1.RemoveAppRequest{Name: name, DeleteState: deleteState})
	if err != nil {
		return app.Reset{}, t.refusal(ctx, err)
	}
	return appReset(a.Deleted), nil
}

func appWorkers(w *apiv1.AppWorkers) *app.Workers {
	if w == nil {
		return nil
	}
	return &app.Workers{
		Version: w.Version, Owner: w.Owner, Problem: w.Problem, Error: w.Error,
		Connected: convert(w.Connected, func(c *apiv1.AppWorker) app.Worker {
			return app.Worker{
				Name: c.Name, Version: c.Version, Runtime: c.Runtime, Node: record.MemberID(c.NodeId), Draining: c.Draining,
				ConnectedMs: c.ConnectedMs, CPUSeconds: c.CpuSeconds, CPUCores: c.CpuCores, MemoryBytes: c.MemoryBytes,
				Messages: c.Messages, InFlight: int(c.InFlight),
			}
		}),
		Failures: convert(w.Failures, func(f *apiv1.AppFailure) app.WorkerFailure {
			return app.WorkerFailure{
				ActorType: f.ActorType, Version: f.Version, ErrorType: f.ErrorType, AtMs: f.AtMs, Blocking: f.Blocking,
				Topic: f.Topic, Partition: record.Partition(f.Partition), Offset: record.Offset(f.Offset), Source: f.Source,
				Redacted: f.Redacted, ActorID: f.ActorId, Timer: f.Timer, Value: f.Value, Error: f.Error, Traceback: f.Traceback,
			}
		}),
	}
}
