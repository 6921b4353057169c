package client

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/query"
)

// AppTransport is the part of a Transport that asks the member about the applications that it runs.
type AppTransport interface {
	topology.Querier

	// ListApps lists them, by name.
	ListApps(ctx context.Context) ([]app.Listing, error)

	// DescribeApp tells all about one; with countRows the rows of its stores are counted, which reads them.
	DescribeApp(ctx context.Context, name string, countRows bool) (app.Description, error)

	// DrawApp draws the topology of one in a form: text, ascii, mermaid, dot or json.
	DrawApp(ctx context.Context, name, form string) (string, error)

	// PauseApp pauses one, or ends a pause, and waits until its tasks have.
	PauseApp(ctx context.Context, name string, paused bool) error

	// ResetApp gives up all that one has kept, which must not run; without execute it says what that is.
	ResetApp(ctx context.Context, name string, execute bool) (app.Reset, error)
}

// RecordSkipper is a Transport that can have an application pass a record. It is apart from AppTransport so that
// transports from before it stay whole.
type RecordSkipper interface {
	// SkipRecord has one pass a record; without execute it says what would be passed.
	SkipRecord(ctx context.Context, name, topic string, p record.Partition, at record.Offset, execute bool) (app.Skip, error)
}

var _ topology.Querier = (*Client)(nil)

// QueryRow reads one committed row of a store; topology.Get and its sisters have types. Like QueryPage it is not
// repeated, unless that is asked for (topology.WaitRunning): what is refused for a while, as during a restore, is told at
// once, with how far it is.
func (c *Client) QueryRow(ctx context.Context, g query.Get) (got query.Got, err error) {
	wait := g.Wait
	g.Wait = false // a transport that is the member itself would wait too
	err = c.whileStarting(ctx, wait, func() (err error) {
		got, err = c.t.QueryRow(ctx, g)
		return err
	})
	return got, err
}

// QueryPage reads one page of committed rows of a store; topology.Scan and its sisters have types.
func (c *Client) QueryPage(ctx context.Context, s query.Scan) (page query.Page, err error) {
	wait := s.Wait
	s.Wait = false
	err = c.whileStarting(ctx, wait, func() (err error) {
		page, err = c.t.QueryPage(ctx, s)
		return err
	})
	return page, err
}

// whileStarting asks, and with wait asks again as long as the application or a task of it is about to run.
func (c *Client) whileStarting(ctx context.Context, wait bool, ask func() error) error {
	if !wait {
		return ask()
	}
	var last error
	return backoff.Retry(ctx, queryBackoff, func() (bool, error) {
		err := ask()
		if err != nil && last != nil && ctx.Err() != nil { // the try that was cut off says less
			return false, last
		}
		last = err
		code := fault.CodeOf(err)
		return err != nil && (code.Retryable() || code == fault.UnknownApp) && !c.shut.Load(), err
	})
}

// queryBackoff has a low maximum, which bounds how late a query notices that its application is running.
var queryBackoff = backoff.Policy{Min: leastBackoff, Max: 100 * time.Millisecond, Jitter: retryBackoff.Jitter}

// Apps lists the applications that the member runs, by name.
func (c *Client) Apps(ctx context.Context) (out []app.Listing, err error) {
	err = retry(ctx, func() (err error) {
		out, err = c.t.ListApps(ctx)
		return err
	})
	return out, err
}

// DescribeApp tells about an application: its sub-topologies, stores, tasks and how far they are behind. With
// countRows the rows of its stores are counted, which reads all of them. Error: fault.UnknownApp.
func (c *Client) DescribeApp(ctx context.Context, name string, countRows bool) (d app.Description, err error) {
	err = retry(ctx, func() (err error) {
		d, err = c.t.DescribeApp(ctx, name, countRows)
		return err
	})
	return d, err
}

// DrawApp draws the topology of an application in a form: text, ascii, mermaid, dot or json. Errors: fault.UnknownApp,
// fault.InvalidRequest for a form that is none of these.
func (c *Client) DrawApp(ctx context.Context, name, form string) (text string, err error) {
	err = retry(ctx, func() (err error) {
		text, err = c.t.DrawApp(ctx, name, form)
		return err
	})
	return text, err
}

// PauseApp has the tasks of an application take no more records, until ResumeApp or the next run; see
// cluster.Member.PauseApp. It returns when all of them have stopped. Error: fault.UnknownApp.
func (c *Client) PauseApp(ctx context.Context, name string) error {
	return c.t.PauseApp(ctx, name, true)
}

// ResumeApp ends a pause. Error: fault.UnknownApp.
func (c *Client) ResumeApp(ctx context.Context, name string) error {
	return c.t.PauseApp(ctx, name, false)
}

// ResetApp gives up all that an application has kept: internal topics, rows and positions; see
// cluster.Member.ResetApp. Without execute it only says what that is. Errors: fault.NonEmptyGroup where it runs,
// fault.UnknownApp where it has left nothing.
func (c *Client) ResetApp(ctx context.Context, name string, execute bool) (app.Reset, error) {
	return c.t.ResetApp(ctx, name, execute)
}

// SkipRecord has an application pass one record that it cannot get over: the record goes to its dead-letter topic, and
// what follows is processed. The application may run, or not: then its next run passes it; see
// cluster.Member.SkipRecord. Without execute it only says what would be passed. Errors: fault.UnknownApp,
// fault.UnknownTopicOrPartition, fault.InvalidRequest, fault.OffsetOutOfRange.
func (c *Client) SkipRecord(ctx context.Context, name, topic string, p record.Partition, at record.Offset, execute bool) (
	s app.Skip, err error,
) {
	t, ok := c.t.(RecordSkipper)
	if !ok {
		return s, fault.New(fault.UnsupportedVersion, "the transport of this client cannot skip records")
	}
	err = c.retry(ctx, func() (err error) { // what is noted already is not noted twice
		s, err = t.SkipRecord(ctx, name, topic, p, at, execute)
		return err
	})
	return s, err
}

// JobForgetter is a Transport that can remove a failed job from the list of applications.
type JobForgetter interface {
	// ForgetJob is Client.ForgetJob without retries.
	ForgetJob(ctx context.Context, name string) error
}

// ForgetJob removes a failed job from the list of applications, until it runs again. Its offsets and topics stay. Errors:
// fault.UnknownApp, and fault.NonEmptyGroup while an instance runs.
func (c *Client) ForgetJob(ctx context.Context, name string) error {
	t, ok := c.t.(JobForgetter)
	if !ok {
		return fault.New(fault.UnsupportedVersion, "the transport of this client cannot remove jobs")
	}
	return c.retry(ctx, func() error { return t.ForgetJob(ctx, name) })
}
