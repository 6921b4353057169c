package inprocess

import (
	"context"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/call"
	"github.com/millstream-io/millstream/topology/query"
)

// QueryRow implements client.Transport.
func (l local) QueryRow(ctx context.Context, g query.Get) (query.Got, error) {
	return l.port().QueryRow(ctx, l.who(), g)
}

// QueryPage implements client.Transport.
func (l local) QueryPage(ctx context.Context, s query.Scan) (query.Page, error) {
	return l.port().QueryPage(ctx, l.who(), s)
}

// ListApps implements client.Transport.
func (l local) ListApps(context.Context) ([]app.Listing, error) {
	return l.port().ListApps(l.who()), nil
}

// DescribeApp implements client.Transport.
func (l local) DescribeApp(ctx context.Context, name string, countRows bool) (app.Description, error) {
	return l.port().DescribeApp(ctx, l.who(), name, countRows)
}

// DrawApp implements client.Transport.
func (l local) DrawApp(_ context.Context, name, form string) (string, error) {
	return l.port().DrawApp(l.who(), name, form)
}

// PauseApp implements client.Transport.
func (l local) PauseApp(ctx context.Context, name string, paused bool) error {
	return l.port().PauseApp(ctx, l.who(), name, paused)
}

// ResetApp implements client.Transport.
func (l local) ResetApp(ctx context.Context, name string, execute bool) (app.Reset, error) {
	return l.port().ResetApp(ctx, l.who(), name, execute)
}

// SkipRecord implements client.RecordSkipper.
func (l local) SkipRecord(ctx context.Context, name, topic string, p record.Partition, at record.Offset, execute bool) (
	app.Skip, error,
) {
	return l.port().SkipRecord(ctx, l.who(), name, topic, p, at, execute)
}

// ForgetJob implements client.JobForgetter.
func (l local) ForgetJob(ctx context.Context, name string) error {
	return l.port().ForgetJob(ctx, l.who(), name)
}

// RemoveApp implements client.AppRemover.
func (l local) RemoveApp(ctx context.Context, name string, deleteState bool) (app.Reset, error) {
	return l.node.RemoveApp(ctx, l.who(), name, deleteState)
}

// Actors implements client.ActorTransport.
func (l local) Actors() call.Caller { return l.node.Calls.As(l.who(), l.port()) }
