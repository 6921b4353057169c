package broker

import (
	"context"
	"iter"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/query"
)

// Applications is the part of Port that tells of applications and steers them: a broker speaks for those of its member, a
// relay for all. Unlike the rest of Port its calls may block, on the disk and on other members. Those with a context end
// with it at the latest, the others within seconds.
// Where an application is not known the error is fault.UnknownApp.
type Applications interface {
	// ListApps lists the applications that run, by name.
	ListApps(who Who) []app.Listing
	// Apps tells of the applications that run and of their tasks, by name; never nil.
	Apps(who Who) []app.Report
	// App is Apps for one of them.
	App(who Who, name string) (app.Report, error)
	// DescribeApp tells all of an application. With countRows it reads its stores, which may take long.
	DescribeApp(ctx context.Context, who Who, name string, countRows bool) (app.Description, error)
	// DrawApp draws the graph of an application as text. Error for a form that is not known: fault.InvalidRequest.
	DrawApp(who Who, name, form string) (string, error)
	// PauseApp has the tasks of an application take no more records, or go on, and returns when all do so.
	PauseApp(ctx context.Context, who Who, name string, paused bool) error
	// ResetApp takes away what an application has kept. Without execute it only says what that is. Error for one that
	// runs: fault.NonEmptyGroup.
	ResetApp(ctx context.Context, who Who, name string, execute bool) (app.Reset, error)
	// WipeRows is the part of a reset that each member does for itself. It names the tasks that had rows.
	WipeRows(who Who, name string, execute bool) ([]string, error)
	// SkipRecord has an application pass a record that it cannot get over. Without execute it only says what would be
	// passed. Errors: fault.UnknownTopicOrPartition, fault.InvalidRequest, fault.OffsetOutOfRange.
	SkipRecord(
		ctx context.Context, who Who, name, topic string, p record.Partition, at record.Offset, execute bool,
	) (app.Skip, error)
	// QueryRow reads a committed row of a store. The row is the caller's.
	QueryRow(ctx context.Context, who Who, g query.Get) (query.Got, error)
	// QueryRows is QueryRow for many, all of one Target. It answers each once, in any order, in parts of a bounded size.
	// When ctx ends, the rest may get no answer.
	QueryRows(ctx context.Context, who Who, gets []query.Get) iter.Seq[[]query.Answer]
	// QueryPage reads a page of committed rows of a store. They are the caller's.
	QueryPage(ctx context.Context, who Who, s query.Scan) (query.Page, error)
}
