package grpc

import (
	"cmp"
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

// apps serves apiv1.Apps.
type apps struct {
	apiv1.UnsafeAppsServer
	d *door
}

// within bounds a call that has no deadline. What follows is a wait.
func (s *apps) within(ctx context.Context) (context.Context, context.CancelFunc) {
	waits(ctx)
	return context.WithDeadline(ctx, s.d.by(ctx))
}

// ListApps implements apiv1.AppsServer.
func (s *apps) ListApps(ctx context.Context, _ *apiv1.ListAppsRequest) (*apiv1.ListAppsResponse, error) {
	out := &apiv1.ListAppsResponse{}
	for _, a := range s.d.port.ListApps(whoOf(ctx)) {
		out.Apps = append(out.Apps, &apiv1.ListedApp{
			Name: a.Name, State: a.State, Tasks: int32(a.Tasks), Running: int32(a.Running), Failed: int32(a.Failed),
			CpuSeconds: a.Usage.CPUSeconds, MemoryBytes: a.Usage.MemoryBytes, DiskBytes: a.Usage.DiskBytes, Degraded: degraded(a.Degraded),
			Workers: appWorkers(a.Workers), Job: appJob(a.Job), BlockedActors: a.BlockedActors, PauseReason: a.PauseReason,
		})
	}
	return out, nil
}

// DescribeApp implements apiv1.AppsServer.
func (s *apps) DescribeApp(ctx context.Context, r *apiv1.DescribeAppRequest) (*apiv1.DescribeAppResponse, error) {
	ctx, cancel := s.within(ctx)
	defer cancel()
	d, err := s.d.port.DescribeApp(ctx, whoOf(ctx), r.Name, r.CountRows)
	if err != nil {
		return nil, err
	}
	out := &apiv1.DescribeAppResponse{
		Name: d.Name, State: d.State, LagRecords: d.LagRecords, RowsCounted: d.RowsCounted, Degraded: degraded(d.Degraded),
		Workers: appWorkers(d.Workers),
		Job:     appJob(d.Job),
	}
	for _, f := range d.Findings {
		out.Findings = append(out.Findings, &apiv1.AppFinding{Kind: f.Kind, Tasks: f.Tasks, Text: f.Text, Hint: f.Hint})
	}
	for _, sub := range d.Subs {
		out.Subtopologies = append(out.Subtopologies, &apiv1.AppSub{
			Id: int32(sub.ID), Inputs: sub.Inputs, Outputs: sub.Outputs, Stores: sub.Stores, Tasks: int32(sub.Tasks),
		})
	}
	for _, st := range d.Stores {
		out.Stores = append(out.Stores, &apiv1.AppStore{
			Name: st.Name, Kind: st.Kind, Subtopology: int32(st.Sub), KeyFormat: st.KeyFormat, ValueFormat: st.ValueFormat,
			InMemory: st.InMemory, Changelog: st.Changelog, WindowMs: st.WindowMs, RetentionMs: st.RetentionMs,
			Rows: st.Rows, Bytes: st.Bytes, Calendar: st.Calendar, Sliding: st.Sliding, GapMs: st.GapMs,
		})
	}
	for _, h := range d.Hosts {
		out.Hosts = append(out.Hosts, &apiv1.AppHost{
			MemberId: uint64(h.Member), Workers: int32(h.Workers), Fingerprint: h.Fingerprint, CaughtUp: h.CaughtUp, Error: h.Error,
			Address: h.Address,
		})
	}
	for _, t := range d.Tasks {
		out.Tasks = append(out.Tasks, appTask(t))
	}
	return out, nil
}

func appTask(t app.TaskDetail) *apiv1.AppTask {
	out := &apiv1.AppTask{
		Task: t.Task.Task, State: string(t.State), Epoch: t.Epoch, Restarts: int32(t.Restarts), Error: t.Error,
		Topic: t.Topic, Partition: int32(t.Partition), Offset: int64(t.Offset), LagRecords: t.LagRecords,
		CacheHits: t.CacheHits, CacheMisses: t.CacheMisses,
		StateBytes: t.StateBytes, Late: t.Late, Skipped: t.Skipped, Clock: appClock(t.Clock),
		MemberId: uint64(t.Member), MovesTo: uint64(t.MovesTo), Unmatched: t.Unmatched, Misplaced: t.Misplaced,
		Load: appLoad(t.Load), Skew: t.Skew, BlockedActors: t.BlockedActors, WaitingMessages: t.WaitingMessages,
	}
	for _, e := range t.LastErrors {
		out.LastErrors = append(out.LastErrors, &apiv1.AppTaskError{
			AtMs: e.AtMs, Outcome: e.Outcome, Operator: e.Operator, Message: e.Message, Count: e.Count,
			Topic: e.Topic, Partition: int32(e.Partition), Offset: int64(e.Offset),
		})
	}
	for _, m := range t.Standbys {
		out.Standbys = append(out.Standbys, uint64(m))
	}
	for _, p := range t.Passed {
		out.Passed = append(out.Passed, &apiv1.AppPassed{Node: p.Node, Place: p.Place, Why: p.Why, Records: p.Records})
	}
	for _, r := range t.Restoring {
		out.Restoring = append(out.Restoring, &apiv1.AppRestoring{
			Store: r.Store, Next: int64(r.Next), End: int64(r.End), Records: int64(r.Records),
		})
	}
	for _, in := range t.Inputs {
		out.Inputs = append(out.Inputs, &apiv1.AppInput{
			Topic: in.Topic, Partition: int32(in.Partition), Committed: int64(in.Committed), End: int64(in.End),
			LagRecords: in.LagRecords,
		})
	}
	return out
}

func appJob(j *app.Job) *apiv1.AppJob {
	if j == nil {
		return nil
	}
	return &apiv1.AppJob{Instances: int32(j.Instances), Error: j.Error, FailedMs: j.FailedMs}
}

func appLoad(l app.Load) *apiv1.AppLoad {
	if l == (app.Load{}) {
		return nil
	}
	return &apiv1.AppLoad{Records: l.Records, WindowMs: l.WindowMs, Busy: l.Busy, Backpressure: l.Backpressure, Cause: l.Cause, Topic: l.Topic}
}

func appClock(c *app.Clock) *apiv1.AppClock {
	if c == nil {
		return nil
	}
	out := &apiv1.AppClock{
		StreamTimeMs: c.StreamTimeMs, MovedBy: timedRecord(c.MovedBy), Ahead: c.Ahead, LastAhead: timedRecord(c.LastAhead), NewestMs: c.NewestMs,
	}
	if h := c.HeldBy; h != nil {
		out.HeldBy = &apiv1.AppHold{App: h.App, Topic: h.Topic, Partition: int32(h.Partition), Reason: h.Reason}
	}
	return out
}

func degraded(d app.Degraded) *apiv1.Degraded {
	if !d.Any() {
		return nil
	}
	return &apiv1.Degraded{Records: d.Records, Reason: d.Reason, Detail: d.Detail, AtMs: d.AtMs, Warnings: d.Warnings}
}

func timedRecord(r *app.TimedRecord) *apiv1.AppTimedRecord {
	if r == nil {
		return nil
	}
	return &apiv1.AppTimedRecord{
		Topic: r.Topic, Partition: int32(r.Partition), Offset: int64(r.Offset), TimeMs: r.TimeMs,
	}
}

// DrawApp implements apiv1.AppsServer.
func (s *apps) DrawApp(ctx context.Context, r *apiv1.DrawAppRequest) (*apiv1.DrawAppResponse, error) {
	text, err := s.d.port.DrawApp(whoOf(ctx), r.Name, r.Form)
	if err != nil {
		return nil, err
	}
	return &apiv1.DrawAppResponse{Text: text}, nil
}

// PauseApp implements apiv1.AppsServer.
func (s *apps) PauseApp(ctx context.Context, r *apiv1.PauseAppRequest) (*apiv1.PauseAppResponse, error) {
	ctx, cancel := s.within(ctx)
	defer cancel()
	if err := s.d.port.PauseApp(ctx, whoOf(ctx), r.Name, r.Paused); err != nil {
		return nil, err
	}
	return &apiv1.PauseAppResponse{}, nil
}

// ResetApp implements apiv1.AppsServer.
func (s *apps) ResetApp(ctx context.Context, r *apiv1.ResetAppRequest) (*apiv1.ResetAppResponse, error) {
	ctx, cancel := s.within(ctx)
	defer cancel()
	d, err := s.d.port.ResetApp(ctx, whoOf(ctx), r.Name, r.Execute)
	if err != nil {
		return nil, err
	}
	return appReset(d), nil
}

func appReset(d app.Reset) *apiv1.ResetAppResponse {
	out := &apiv1.ResetAppResponse{Name: d.App, Done: d.Done, Topics: d.Topics, States: d.States}
	for _, o := range d.Offsets {
		out.Offsets = append(out.Offsets, &apiv1.AppOffset{
			Topic: o.Topic, Partition: int32(o.Partition), Offset: int64(o.Offset),
		})
	}
	return out
}

// SkipRecord implements apiv1.AppsServer.
func (s *apps) SkipRecord(ctx context.Context, r *apiv1.SkipRecordRequest) (*apiv1.SkipRecordResponse, error) {
	ctx, cancel := s.within(ctx)
	defer cancel()
	p, at := record.Partition(r.Partition), record.Offset(r.Offset)
	d, err := s.d.port.SkipRecord(ctx, whoOf(ctx), r.Name, r.Topic, p, at, r.Execute)
	if err != nil {
		return nil, err
	}
	return &apiv1.SkipRecordResponse{
		From: int64(d.From), To: int64(d.To), Damage: d.Damage, DeadLetterTopic: d.DeadLetter,
		Committed: int64(d.Committed), Running: d.Running, Done: d.Done,
	}, nil
}

func targetOf(t *apiv1.StoreTarget) query.Target {
	out := query.Target{
		App: t.GetApp(), Store: t.GetStore(), KeyFormat: t.GetKeyFormat(), ValueFormat: t.GetValueFormat(),
	}
	if t.GetWindow() {
		out.Kind = plan.StoreWindow
	}
	return out
}

func partitionOr(p *int32) record.Partition {
	if p == nil {
		return query.AnyPartition
	}
	return record.Partition(*p)
}

// GetRow implements apiv1.AppsServer.
func (s *apps) GetRow(ctx context.Context, r *apiv1.GetRowRequest) (*apiv1.GetRowResponse, error) {
	ctx, cancel := s.within(ctx)
	defer cancel()
	got, err := s.d.port.QueryRow(ctx, whoOf(ctx), query.Get{
		Target: targetOf(r.Target), Row: r.Row, Owner: r.Owner, Partition: partitionOr(r.Partition),
	})
	if err != nil {
		return nil, err
	}
	return rowOf(got), nil
}

func rowOf(got query.Got) *apiv1.GetRowResponse {
	return &apiv1.GetRowResponse{Found: got.Found, Value: got.Value, Partition: int32(got.Partition), WindowMs: got.Window.Milliseconds()}
}

// ScanRows implements apiv1.AppsServer. A page counts into the member's budget until it is encoded.
func (s *apps) ScanRows(ctx context.Context, r *apiv1.ScanRowsRequest) (*apiv1.ScanRowsResponse, error) {
	ctx, cancel := s.within(ctx)
	defer cancel()
	scan := query.Scan{
		Target: targetOf(r.Target), Lo: r.Lo, Hi: r.Hi, Of: r.Of, Partition: partitionOr(r.Partition), Reverse: r.Reverse,
		MaxBytes: int(min(r.MaxBytes, query.MaxPageBytes)),
	}
	if scan.Kind == plan.StoreWindow && scan.AmongSessions() { // the protocol has one flag for both
		scan.Kind = plan.StoreSession
	}
	if r.From != nil {
		scan.From = query.Cursor{Partition: record.Partition(r.From.Partition), After: r.From.After}
	}
	scan.MaxBytes = reservePage(ctx, cmp.Or(scan.MaxBytes, query.DefaultPageBytes))
	page, err := s.d.port.QueryPage(ctx, whoOf(ctx), scan)
	if err != nil {
		return nil, err
	}
	return pageOf(page), nil
}

func pageOf(p query.Page) *apiv1.ScanRowsResponse {
	out := &apiv1.ScanRowsResponse{WindowMs: int64(p.Window / time.Millisecond)}
	for _, row := range p.Rows {
		out.Rows = append(out.Rows, &apiv1.StoreRow{
			Partition: int32(row.Partition), Key: row.Key, Value: row.Value, WindowMs: row.Window.Milliseconds(),
		})
	}
	if p.More {
		out.Next = &apiv1.ScanCursor{Partition: int32(p.Next.Partition), After: p.Next.After}
	}
	return out
}
