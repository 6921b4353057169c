package broker

import (
	"context"
	"iter"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// Applications is the part of Port that describes and controls applications: a broker covers those on its node, a relay those on
// all nodes. Unlike the rest of Port, its calls may block on the disk and on other nodes. Calls with a context return when it
// ends at the latest, the others within seconds. The error for an unknown application is fault.UnknownApp.
type Applications interface {
	// ListApps lists the running applications, sorted by name.
	ListApps(who Who) []app.Listing
	// Apps reports the running applications and their tasks, sorted by name; never nil.
	Apps(who Who) []app.Report
	// App is Apps for one application.
	App(who Who, name string) (app.Report, error)
	// DescribeApp describes an application in full. With countRows it scans the state stores, which may take long.
	DescribeApp(ctx context.Context, who Who, name string, countRows bool) (app.Description, error)
	// DrawApp renders the topology of an application as text. Error for an unknown form: fault.InvalidRequest.
	DrawApp(who Who, name, form string) (string, error)
	// PauseApp pauses or resumes the tasks of an application, and returns when all of them have done so.
	PauseApp(ctx context.Context, who Who, name string, paused bool) error
	// ResetApp deletes the state of an application. Without execute it only reports what it would delete. Error for a running
	// application: fault.NonEmptyGroup.
	ResetApp(ctx context.Context, who Who, name string, execute bool) (app.Reset, error)
	// ForgetJob removes a failed job from the list of applications. Error for a running one: fault.NonEmptyGroup.
	ForgetJob(ctx context.Context, who Who, name string) error
	// WipeRows is the part of a reset that each node does locally. It returns the tasks that had rows.
	WipeRows(who Who, name string, execute bool) ([]string, error)
	// SkipRecord makes an application skip a record that it cannot process. Without execute it only reports what it would skip.
	// Errors: fault.UnknownTopicOrPartition, fault.InvalidRequest, fault.OffsetOutOfRange.
	SkipRecord(
		ctx context.Context, who Who, name, topic string, p record.Partition, at record.Offset, execute bool,
	) (app.Skip, error)
	// QueryRow reads a committed row of a state store. The caller owns the row.
	QueryRow(ctx context.Context, who Who, g query.Get) (query.Got, error)
	// QueryRows is QueryRow for many keys of one Target. It yields one result for each key, in any order, in parts of bounded
	// size. When ctx ends, the remaining keys may get no result.
	QueryRows(ctx context.Context, who Who, gets []query.Get) iter.Seq[[]query.Answer]
	// QueryPage reads a page of committed rows of a state store. The caller owns them.
	QueryPage(ctx context.Context, who Who, s query.Scan) (query.Page, error)
}
