package client

import (
	"context"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/proto/fault"
)

// AppRemover is a Transport that can remove applications of workers.
type AppRemover interface {
	// RemoveApp is Client.RemoveApp.
	RemoveApp(ctx context.Context, name string, deleteState bool) (app.Reset, error)
}

// RemoveApp stops an application of workers, disconnects them, and deletes its definition. With deleteState it also deletes what
// ResetApp does, and returns that; otherwise the next worker continues with the state. It is not retried. Error: fault.UnknownApp.
func (c *Client) RemoveApp(ctx context.Context, name string, deleteState bool) (app.Reset, error) {
	t, ok := c.t.(AppRemover)
	if !ok {
		return app.Reset{}, fault.New(fault.UnsupportedVersion, "the transport of this client cannot remove applications")
	}
	return t.RemoveApp(ctx, name, deleteState)
}
