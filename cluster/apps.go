package cluster

import (
	"context"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/cluster/internal/own"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

// Reports about applications; see package app.
type (
	TaskState   = app.TaskState
	AppReport   = app.Report
	TaskReport  = app.Task
	StoreReport = app.Restoring
)

// The states of a task.
const (
	TaskStarting   = app.TaskStarting
	TaskRestoring  = app.TaskRestoring
	TaskRunning    = app.TaskRunning
	TaskPaused     = app.TaskPaused
	TaskRestarting = app.TaskRestarting
	TaskMoving     = app.TaskMoving
	TaskFailed     = app.TaskFailed
	TaskStopped    = app.TaskStopped
)

// ErrClosed is what Run returns when the node was closed while it ran.
var ErrClosed = host.ErrClosed

// Run hosts the tasks of a topology on this node and blocks. It creates the missing topics: internal ones, and those that the
// topology names unless Config.OnlyKnownTopics is set. When ctx ends, the tasks finish what they have read, commit and stop; Run
// then returns nil. If a task stops with an error (error policy Fail, a deleted topic), Run stops the others and returns that
// error. It returns ErrClosed when the node is closed. A panic in user code only restarts its task, at the committed offsets and
// with backoff. A task that crashes too often is stopped while the others continue (see AppReport); Run returns the errors when
// all tasks are stopped, or at the end. If an input gets more partitions, so that the state stores no longer fit it, the
// application is paused and Run continues; the next Run is rejected until the application is reset. A second Run of the same
// application is rejected while the first one lasts.
//
// Nodes of a cluster that run the same application share its tasks, and take over from each other. A topology whose inputs or
// state stores differ from those of the running one is rejected with fault.PolicyViolation.
func (m *Member) Run(ctx context.Context, t *topology.Topology) error { return m.apps.Run(ctx, t) }

// AppReports reports the applications that this node runs now, by name, with the tasks on this node. It does not block: the sizes
// of state stores in Usage are those measured last, and each call starts a measurement for the next.
func (m *Member) AppReports() []AppReport { return m.apps.Reports() }

// AppReport reports one application that this node runs, as AppReports does. It does not block. Error: fault.UnknownApp if the
// node runs none of that name; the offsets of one that ran before are those of the consumer group of the same name.
func (m *Member) AppReport(name string) (AppReport, error) { return m.apps.Report(name) }

// Apps is AppReports. A client's Apps lists applications, as ListApps does here.
//
// Deprecated: use AppReports.
func (m *Member) Apps() []AppReport { return m.AppReports() }

// App is AppReport.
//
// Deprecated: use AppReport.
func (m *Member) App(name string) (AppReport, error) { return m.AppReport(name) }

// ListApps lists the applications that this node runs, by name, as AppReports does. It does not block.
func (m *Member) ListApps() []app.Listing { return host.Listings(m.apps.Reports()) }

// Graph is the plan of an application that this node runs. It is immutable. Error: fault.UnknownApp.
func (m *Member) Graph(name string) (*plan.Graph, error) { return m.apps.Graph(name) }

// DrawApp draws the topology of a running application: as text, ascii, mermaid, dot or json. Errors: fault.UnknownApp,
// fault.InvalidRequest for another form.
func (m *Member) DrawApp(name, form string) (string, error) {
	return m.cluster.DrawApp(own.Who, name, form)
}

// DescribeApp describes a running application: its sub-topologies, state stores, tasks and their lag. With countRows it reads
// every row of the state stores. It blocks on the disk and on the application's group coordinator. Errors: fault.UnknownApp, the
// coordinator's error, and the end of ctx.
func (m *Member) DescribeApp(ctx context.Context, name string, countRows bool) (app.Description, error) {
	return m.port.DescribeApp(ctx, own.Who, name, countRows)
}

// PauseApp makes the tasks of an application stop taking records and running punctuations; see ResumeApp. It returns when every
// task has stopped, or at the end of ctx; the tasks then still stop after their current record. What was processed before is
// committed, and the state stores can be read. A pause lasts as long as any node runs the application, also across crashes and
// moves of tasks. Error: fault.UnknownApp.
func (m *Member) PauseApp(ctx context.Context, name string) error {
	return m.port.PauseApp(ctx, own.Who, name, true)
}

// ResumeApp ends a pause; see PauseApp. It has no effect on an application that is not paused.
func (m *Member) ResumeApp(ctx context.Context, name string) error {
	return m.port.PauseApp(ctx, own.Who, name, false)
}

// ResetApp deletes all state of an application: its repartition topics and changelogs, its state stores on all nodes, and its
// committed offsets. Its next Run begins like the first one. Output topics stay as they are. The application must not be running,
// and cannot be run until ResetApp returns. Without execute it only reports what would be deleted. Topics are found by their
// names, "<app>-…-changelog" and "<app>-…-repartition", except those of other applications known to the node whose names begin
// with this one's. An error may leave a part undone: calling it again does the rest. Errors: fault.NonEmptyGroup if the
// application runs, fault.UnknownApp if nothing of it is left, and the error of a part that failed.
func (m *Member) ResetApp(ctx context.Context, name string, execute bool) (app.Reset, error) {
	return m.port.ResetApp(ctx, own.Who, name, execute)
}

// SkipRecord makes an application skip one record that it cannot process: the record goes to the application's dead letter topic,
// and processing continues after it. Without execute it only reports what would be skipped. The application may be running,
// waiting to retry, or stopped: then its next run skips the record. A task that was stopped because it crashed too often starts
// again. State stores and offsets stay as they are. SkipRecord returns when the request is on the disk, with the committed
// offset. If the log itself is damaged at the record, the damaged range is skipped. Errors: fault.UnknownApp,
// fault.UnknownTopicOrPartition, fault.InvalidRequest for a record that the application does not read or has already processed,
// fault.OffsetOutOfRange if there is no such record, and the end of ctx.
func (m *Member) SkipRecord(ctx context.Context, name, topic string, p record.Partition, at record.Offset, execute bool) (
	app.Skip, error,
) {
	return m.cluster.SkipRecord(ctx, own.Who, name, topic, p, at, execute)
}

var _ topology.Querier = (*Member)(nil)

// QueryRow reads one committed row of a running application's state store; topology.Get is the typed form. It may read the disk,
// on the caller's goroutine, and never waits for a task. Errors are those of topology.Querier.
func (m *Member) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	if g.Wait && m.client != nil {
		return m.client.QueryRow(ctx, g)
	}
	return m.cluster.QueryRow(ctx, own.Who, g)
}

// QueryPage reads one page of committed rows of a running application's state store; topology.Scan is the typed form. It may read
// the disk, on the caller's goroutine, and never waits for a task. Errors are those of topology.Querier.
func (m *Member) QueryPage(ctx context.Context, s query.Scan) (query.Page, error) {
	if s.Wait && m.client != nil {
		return m.client.QueryPage(ctx, s)
	}
	return m.cluster.QueryPage(ctx, own.Who, s)
}
