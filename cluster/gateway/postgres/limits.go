package postgres

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// The limits of one connection.
const (
	maxStartupBytes        = 10_000   // as in PostgreSQL
	maxAuthenticationBytes = 64 << 10 // a token
	maxMessageBytes        = 8 << 20
	maxStatements          = 4096
	maxPortals             = 64
	maxRetainedBytes       = 16 << 20 // the names, texts and parameters of statements, portals and savepoints
)

// charge counts a use against the client's quotas, and returns the throttle time.
func (c *conn) charge(use listener.Use) time.Duration {
	if quotas := c.server.Security.Quotas; quotas != nil && quotas.Any() {
		return quotas.Charge(c.who(), use)
	}
	return 0
}

// The smallest uses, which ask for the throttle time of one quota.
var (
	producing = listener.Use{Produced: 1}
	fetching  = listener.Use{Fetched: 1}
)

// throttle waits until the client is within a quota. It precedes the work, so a new connection does not avoid it.
func (c *conn) throttle(ctx context.Context, quota listener.Use) error {
	if owed := c.charge(quota); owed > 0 {
		listener.Throttle(ctx.Done(), nil, owed, func() time.Duration { return c.charge(quota) })
	}
	return context.Cause(ctx)
}
