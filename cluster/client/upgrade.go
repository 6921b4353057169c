package client

import (
	"context"

	"github.com/millstream-io/millstream/proto/fault"
)

// upgradeTransport is a Transport that holds and finishes upgrades. Its methods are those of Client, without retries.
type upgradeTransport interface {
	HoldUpgrade(ctx context.Context) error
	FinishUpgrade(ctx context.Context) error
}

// HoldUpgrade keeps all nodes from writing formats that the oldest node's build lacks, until FinishUpgrade. So they can go back to
// that build, though to none before 0.3.0. ClusterState.UpgradeHeldAt names it. Repeating the call changes nothing. Error:
// fault.UnsupportedVersion from a node of release 0.3.0 or earlier.
func (c *Client) HoldUpgrade(ctx context.Context) error {
	return c.alterUpgrade(ctx, upgradeTransport.HoldUpgrade)
}

// FinishUpgrade ends a hold, if there is one. Newer features then start as soon as every node has the new build, and their first use
// prevents a downgrade. Errors: those of HoldUpgrade.
func (c *Client) FinishUpgrade(ctx context.Context) error {
	return c.alterUpgrade(ctx, upgradeTransport.FinishUpgrade)
}

func (c *Client) alterUpgrade(ctx context.Context, step func(upgradeTransport, context.Context) error) error {
	t, ok := c.t.(upgradeTransport)
	if !ok {
		return fault.New(fault.UnsupportedVersion, "the transport of this client cannot hold or finish an upgrade")
	}
	return c.retry(ctx, func() error { return step(t, ctx) })
}
