package cluster

import (
	"context"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/app/host"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

// What is told of applications; see package app.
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

// ErrClosed is what Run returns when the member was closed under it.
var ErrClosed = host.ErrClosed

// Run hosts the tasks of a topology on this member and blocks. It makes the topics that are missing, those that the
// topology names unless Config.OnlyKnownTopics is set. When ctx ends, the
// tasks finish what they have read, commit and stop; Run then returns nil. It returns the reason when a task
// stops by an error (error policy Fail, a topic that is gone), after stopping the others, and ErrClosed when the
// member is closed. A panic in user code costs a life of its task only: it begins again at the committed offsets,
// later each time; a task that crashes too often is stopped, while the others go on (see AppReport). Run returns the
// reasons when all of them are, or at the end. Where an input gets more partitions, so that stores do not fit it any
// more, the application is paused and Run goes on; the next Run is refused until the application is reset. A second Run
// of the same application is refused while the first one lasts.
//
// Members of a cluster that run the same application share its tasks, and take over from each other. A topology whose inputs
// or stores differ from those of the one that runs is refused with fault.PolicyViolation.
func (m *Member) Run(ctx context.Context, t *topology.Topology) error { return m.apps.Run(ctx, t) }

// AppReports tells of the applications that this member runs now, by name, with the tasks that live here.
// It does not block: the sizes of stores in Usage are those that were found last, and a call has them found anew for the next.
func (m *Member) AppReports() []AppReport { return m.apps.Reports() }

// AppReport tells of one application that this member runs, as AppReports does. It does not block. Error: fault.UnknownApp
// where it runs none of that name; the offsets of one that ran before are those of the group of the same name.
func (m *Member) AppReport(name string) (AppReport, error) { return m.apps.Report(name) }

// Apps is AppReports. A client's Apps lists applications, as ListApps does here.
//
// Deprecated: use AppReports.
func (m *Member) Apps() []AppReport { return m.AppReports() }

// App is AppReport.
//
// Deprecated: use AppReport.
func (m *Member) App(name string) (AppReport, error) { return m.AppReport(name) }

// ListApps lists the applications that this member runs, by name, as AppReports does. It does not block.
func (m *Member) ListApps() []app.Listing { return host.Listings(m.apps.Reports()) }

// Graph is the plan of an application that this member runs. It is immutable. Error: fault.UnknownApp.
func (m *Member) Graph(name string) (*plan.Graph, error) { return m.apps.Graph(name) }

// DrawApp draws the topology of an application that runs: as text, ascii, mermaid, dot or json. Errors:
// fault.UnknownApp, fault.InvalidRequest for another form.
func (m *Member) DrawApp(name, form string) (string, error) {
	return m.cluster.DrawApp(localWho, name, form)
}

// DescribeApp tells all about an application that runs: its sub-topologies, stores, tasks, and how far
// they are behind. With countRows it walks over every row of its stores, which reads as much. It blocks on the disk
// and on the coordinator of the application's positions. Error: fault.UnknownApp, what refused the positions, and the
// end of ctx.
func (m *Member) DescribeApp(ctx context.Context, name string, countRows bool) (app.Description, error) {
	return m.cluster.DescribeApp(ctx, localWho, name, countRows)
}

// PauseApp has the tasks of an application take no more records and run no punctuations; see ResumeApp. It returns
// when every task has stopped doing so, or with the end of ctx: they stop nevertheless, as soon as the record that they
// are at is done. What was processed before is committed, and the stores can be read. A pause lasts as long as any
// member runs the application, also over crashes and moves of tasks. Error: fault.UnknownApp.
func (m *Member) PauseApp(ctx context.Context, name string) error {
	return m.cluster.PauseApp(ctx, localWho, name, true)
}

// ResumeApp ends a pause; see PauseApp. An application that is not paused goes on as it does.
func (m *Member) ResumeApp(ctx context.Context, name string) error {
	return m.cluster.PauseApp(ctx, localWho, name, false)
}

// ResetApp gives up all that an application has kept: its repartition topics and changelogs, the rows of its tasks on
// all members, and its committed positions. Its next Run begins like the first one. Output topics stay as they are. The
// application must not run; it cannot be run until ResetApp returns. Without execute it only says what would be given
// up. Topics are found by their names, "<app>-…-changelog" and "<app>-…-repartition", but for those of other
// applications whose names begin with this one's, as far as the member knows these. An error may leave a part undone:
// calling it again does the rest. Errors: fault.NonEmptyGroup where it runs, fault.UnknownApp where nothing of it is
// left, and what refused a part.
func (m *Member) ResetApp(ctx context.Context, name string, execute bool) (app.Reset, error) {
	return m.cluster.ResetApp(ctx, localWho, name, execute)
}

// SkipRecord has an application pass one record that it cannot get over: the record goes to the application's dead-letter
// topic, and what follows it is processed. Without execute it only says what would be passed. The application may run, be
// about to try again, or not run: then its next run passes the record, and a task that is stopped because it crashed too
// often begins again. Rows and positions stay as they are. SkipRecord returns when the request is on the disk, beside the
// committed position. Where the log itself is damaged at the record, the damaged range is passed. Errors:
// fault.UnknownApp, fault.UnknownTopicOrPartition, fault.InvalidRequest for a record that the application does not read
// or has passed, fault.OffsetOutOfRange where there is none, and the end of ctx.
func (m *Member) SkipRecord(ctx context.Context, name, topic string, p record.Partition, at record.Offset, execute bool) (
	app.Skip, error,
) {
	return m.cluster.SkipRecord(ctx, localWho, name, topic, p, at, execute)
}

var _ topology.Querier = (*Member)(nil)

// QueryRow reads one committed row of a store of an application that runs; see topology.Get, which has types. It
// may read the disk, on the caller's goroutine, and never waits for a task. Errors are those of topology.Querier.
func (m *Member) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	if g.Wait && m.client != nil {
		return m.client.QueryRow(ctx, g)
	}
	return m.cluster.QueryRow(ctx, localWho, g)
}

// QueryPage reads one page of committed rows of a store of an application that runs; see topology.Scan, which
// has types. It may read the disk, on the caller's goroutine, and never waits for a task. Errors are those of
// topology.Querier.
func (m *Member) QueryPage(ctx context.Context, s query.Scan) (query.Page, error) {
	if s.Wait && m.client != nil {
		return m.client.QueryPage(ctx, s)
	}
	return m.cluster.QueryPage(ctx, localWho, s)
}
