package remote

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

// ListApps implements client.Transport.
func (t *transport) ListApps(ctx context.Context) ([]app.Listing, error) {
	a, err := t.apps.ListApps(t.with(ctx), &apiv1.ListAppsRequest{})
	if err != nil {
		return nil, t.refusal(ctx, err)
	}
	return convert(a.Apps, func(l *apiv1.ListedApp) app.Listing {
		return app.Listing{
			Name: l.Name, State: l.State, Tasks: int(l.Tasks), Running: int(l.Running), Failed: int(l.Failed),
			Usage:    app.Usage{CPUSeconds: l.CpuSeconds, MemoryBytes: l.MemoryBytes, DiskBytes: l.DiskBytes},
			Degraded: degraded(l.Degraded), Workers: appWorkers(l.Workers), Job: jobOf(l.State, l.Job), BlockedActors: l.BlockedActors,
			PauseReason: l.PauseReason,
		}
	}), nil
}

// DescribeApp implements client.Transport.
func (t *transport) DescribeApp(ctx context.Context, name string, countRows bool) (app.Description, error) {
	a, err := t.apps.DescribeApp(t.with(ctx), &apiv1.DescribeAppRequest{Name: name, CountRows: countRows})
	if err != nil {
		return app.Description{}, t.refusal(ctx, err)
	}
	var hosts []app.Host
	for _, h := range a.Hosts {
		hosts = append(hosts, app.Host{
			Member: record.MemberID(h.MemberId), Workers: int(h.Workers), Fingerprint: h.Fingerprint, CaughtUp: h.CaughtUp, Error: h.Error,
			Address: h.Address,
		})
	}
	return app.Description{
		Name: a.Name, State: a.State, LagRecords: a.LagRecords, RowsCounted: a.RowsCounted, Hosts: hosts, Degraded: degraded(a.Degraded),
		Subs: convert(a.Subtopologies, func(s *apiv1.AppSub) app.Sub {
			return app.Sub{
				ID: int(s.Id), Inputs: names(s.Inputs), Outputs: names(s.Outputs), Stores: names(s.Stores), Tasks: int(s.Tasks),
			}
		}),
		Stores: convert(a.Stores, func(s *apiv1.AppStore) app.Store {
			return app.Store{
				Name: s.Name, Kind: s.Kind, Sub: int(s.Subtopology), KeyFormat: s.KeyFormat, ValueFormat: s.ValueFormat,
				InMemory: s.InMemory, Changelog: s.Changelog, WindowMs: s.WindowMs, RetentionMs: s.RetentionMs,
				Rows: s.Rows, Bytes: s.Bytes, Calendar: s.Calendar, Sliding: s.Sliding, GapMs: s.GapMs,
			}
		}),
		Tasks: convert(a.Tasks, taskDetail), Workers: appWorkers(a.Workers), Job: jobOf(a.State, a.Job), Findings: findingsOf(a.Findings),
	}, nil
}

// names is a list that is never nil.
func names(in []string) []string {
	if in == nil {
		return []string{}
	}
	return in
}

func taskDetail(t *apiv1.AppTask) app.TaskDetail {
	d := app.TaskDetail{
		Task: app.Task{
			Task: t.Task, State: app.TaskState(t.State), Epoch: t.Epoch, Restarts: int(t.Restarts), Error: t.Error,
			Topic: t.Topic, Partition: record.Partition(t.Partition), Offset: record.Offset(t.Offset),
			Late: t.Late, Skipped: t.Skipped, Clock: clockOf(t.Clock), Unmatched: t.Unmatched, Misplaced: t.Misplaced,
			Member: record.MemberID(t.MemberId), MovesTo: record.MemberID(t.MovesTo), Load: loadOf(t.Load),
			BlockedActors: t.BlockedActors, WaitingMessages: t.WaitingMessages,
		},
		LagRecords: t.LagRecords, StateBytes: t.StateBytes, Skew: t.Skew, CacheHits: t.CacheHits, CacheMisses: t.CacheMisses,
		Inputs: convert(t.Inputs, func(in *apiv1.AppInput) app.Input {
			return app.Input{
				Topic: in.Topic, Partition: record.Partition(in.Partition), Committed: record.Offset(in.Committed),
				End: record.Offset(in.End), LagRecords: in.LagRecords,
			}
		}),
	}
	for _, e := range t.LastErrors {
		d.LastErrors = append(d.LastErrors, app.TaskError{
			AtMs: e.AtMs, Outcome: e.Outcome, Operator: e.Operator, Message: e.Message, Count: e.Count,
			Topic: e.Topic, Partition: record.Partition(e.Partition), Offset: record.Offset(e.Offset),
		})
	}
	for _, m := range t.Standbys {
		d.Standbys = append(d.Standbys, record.MemberID(m))
	}
	for _, p := range t.Passed {
		d.Passed = append(d.Passed, app.Passed{Node: p.Node, Place: p.Place, Why: p.Why, Records: p.Records})
	}
	for _, r := range t.Restoring {
		d.Restoring = append(d.Restoring, app.Restoring{
			Store: r.Store, Next: record.Offset(r.Next), End: record.Offset(r.End), Records: int(r.Records),
		})
	}
	return d
}

func jobOf(state string, j *apiv1.AppJob) *app.Job {
	if j == nil {
		return nil
	}
	return &app.Job{State: state, Instances: int(j.Instances), Error: j.Error, FailedMs: j.FailedMs}
}

func findingsOf(from []*apiv1.AppFinding) (all []app.Finding) {
	for _, f := range from {
		all = append(all, app.Finding{Kind: f.Kind, Tasks: names(f.Tasks), Text: f.Text, Hint: f.Hint})
	}
	return all
}

func loadOf(l *apiv1.AppLoad) app.Load {
	if l == nil {
		return app.Load{}
	}
	return app.Load{Records: l.Records, WindowMs: l.WindowMs, Busy: l.Busy, Backpressure: l.Backpressure, Cause: l.Cause, Topic: l.Topic}
}

func clockOf(c *apiv1.AppClock) *app.Clock {
	if c == nil {
		return nil
	}
	out := &app.Clock{
		StreamTimeMs: c.StreamTimeMs, MovedBy: timedRecord(c.MovedBy), Ahead: c.Ahead, LastAhead: timedRecord(c.LastAhead), NewestMs: c.NewestMs,
	}
	if h := c.HeldBy; h != nil {
		out.HeldBy = &app.Hold{App: h.App, Topic: h.Topic, Partition: record.Partition(h.Partition), Reason: h.Reason}
	}
	return out
}

func degraded(d *apiv1.Degraded) app.Degraded {
	return app.Degraded{Records: d.GetRecords(), Reason: d.GetReason(), Detail: d.GetDetail(), AtMs: d.GetAtMs(), Warnings: d.GetWarnings()}
}

func timedRecord(r *apiv1.AppTimedRecord) *app.TimedRecord {
	if r == nil {
		return nil
	}
	return &app.TimedRecord{
		Topic: r.Topic, Partition: record.Partition(r.Partition), Offset: record.Offset(r.Offset), TimeMs: r.TimeMs,
	}
}

// DrawApp implements client.Transport.
func (t *transport) DrawApp(ctx context.Context, name, form string) (string, error) {
	a, err := t.apps.DrawApp(t.with(ctx), &apiv1.DrawAppRequest{Name: name, Form: form})
	return a.GetText(), t.refusal(ctx, err)
}

// PauseApp implements client.Transport.
func (t *transport) PauseApp(ctx context.Context, name string, paused bool) error {
	_, err := t.apps.PauseApp(t.with(ctx), &apiv1.PauseAppRequest{Name: name, Paused: paused})
	return t.refusal(ctx, err)
}

// ForgetJob implements client.JobForgetter.
func (t *transport) ForgetJob(ctx context.Context, name string) error {
	_, err := apiv1.NewJobsClient(t.conn).ForgetJob(t.with(ctx), &apiv1.ForgetJobRequest{Name: name})
	return t.refusal(ctx, err)
}

// ResetApp implements client.Transport.
func (t *transport) ResetApp(ctx context.Context, name string, execute bool) (app.Reset, error) {
	a, err := t.apps.ResetApp(t.with(ctx), &apiv1.ResetAppRequest{Name: name, Execute: execute})
	if err != nil {
		return app.Reset{}, t.refusal(ctx, err)
	}
	return appReset(a), nil
}

func appReset(a *apiv1.ResetAppResponse) app.Reset {
	return app.Reset{
		App: a.Name, Done: a.Done, Topics: names(a.Topics), States: names(a.States),
		Offsets: convert(a.Offsets, func(o *apiv1.AppOffset) app.Offset {
			return app.Offset{Topic: o.Topic, Partition: record.Partition(o.Partition), Offset: record.Offset(o.Offset)}
		}),
	}
}

// SkipRecord implements client.RecordSkipper.
func (t *transport) SkipRecord(ctx context.Context, name, topic string, p record.Partition, at record.Offset, execute bool) (
	app.Skip, error,
) {
	a, err := t.apps.SkipRecord(t.with(ctx), &apiv1.SkipRecordRequest{
		Name: name, Topic: topic, Partition: int32(p), Offset: int64(at), Execute: execute,
	})
	if err != nil {
		return app.Skip{}, t.refusal(ctx, err)
	}
	return app.Skip{
		App: name, Topic: topic, Partition: p, From: record.Offset(a.From), To: record.Offset(a.To), Damage: a.Damage,
		DeadLetter: a.DeadLetterTopic, Committed: record.Offset(a.Committed), Running: a.Running, Done: a.Done,
	}, nil
}

func target(q query.Target) *apiv1.StoreTarget {
	return &apiv1.StoreTarget{
		App: q.App, Store: q.Store, KeyFormat: q.KeyFormat, ValueFormat: q.ValueFormat,
		Window: q.Kind == plan.StoreWindow || q.Kind == plan.StoreSession,
	}
}

func partitionOf(p record.Partition) *int32 {
	if p == query.AnyPartition {
		return nil
	}
	n := int32(p)
	return &n
}

// QueryPage implements client.Transport.
func (t *transport) QueryPage(ctx context.Context, s query.Scan) (query.Page, error) {
	r := &apiv1.ScanRowsRequest{
		Target: target(s.Target), Lo: s.Lo, Hi: s.Hi, Of: s.Of, Partition: partitionOf(s.Partition), Reverse: s.Reverse,
		MaxBytes: uint32(min(max(s.MaxBytes, 0), query.MaxPageBytes)),
	}
	if s.From.Partition != 0 || s.From.After != nil {
		r.From = &apiv1.ScanCursor{Partition: int32(s.From.Partition), After: s.From.After}
	}
	a, err := t.apps.ScanRows(t.with(ctx), r)
	if err != nil {
		return query.Page{}, t.refusal(ctx, err)
	}
	p := query.Page{
		More: a.Next != nil, Window: time.Duration(a.WindowMs) * time.Millisecond,
		Rows: convert(a.Rows, func(r *apiv1.StoreRow) query.Row {
			return query.Row{
				Partition: record.Partition(r.Partition), Key: r.Key, Value: r.Value,
				Window: time.Duration(r.WindowMs) * time.Millisecond,
			}
		}),
	}
	if a.Next != nil {
		p.Next = query.Cursor{Partition: record.Partition(a.Next.Partition), After: a.Next.After}
	}
	return p, nil
}
