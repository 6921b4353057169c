package mirror

import (
	"context"

	"github.com/millstream-io/millstream/topology/connect"
)

// Plugin is the connector.class of a mirror.
const Plugin = "mirror"

// Target is the cluster that a mirror copies into, with the permissions of the mirror's owner. It is safe for concurrent use.
// Methods with a context block, and retry a retriable error for a while before they return it.
type Target struct {
	Logs    Logs
	Groups  Groups
	Access  Access
	Schemas Schemas
	Offsets Offsets
	Streams Streams

	Capacity Capacity
}

// Offsets gives access to the source offsets of a mirror, through which its tasks and requests learn what the others have found.
type Offsets interface {
	// Stored returns, by Where, at least those that were durable before the call. The map is read-only. Calls after the first are cheap.
	Stored(ctx context.Context) (map[string]connect.Position, error)
}

// Provider is a connect.Cluster that can take a mirror.
type Provider interface {
	MirrorTarget() Target
}

// Reporter is the connect.Source of a mirror.
type Reporter interface {
	// MirrorProgress does no I/O. The caller owns the result.
	MirrorProgress() Progress
}

// Operator is the connect.Source of a mirror too. A request calls one of its methods in place of Open, on any node and beside the
// running tasks, and then Close. stored holds the connector's source offsets.
type Operator interface {
	// Plan changes nothing in either cluster.
	Plan(ctx context.Context) (Plan, error)
	// Verify changes nothing in either cluster. No topics stands for all.
	Verify(ctx context.Context, stored connect.Resume, topics []string) (Verification, error)
	// Promote may be repeated after any error.
	Promote(ctx context.Context, stored connect.Resume, r Promote) (Promoted, error)
	// LastLook returns the warnings about promoted topics, for a mirror that is about to be removed. It changes nothing, and soon gives up on
	// a source that does not respond. With an error it returns those that it has found.
	LastLook(ctx context.Context, stored connect.Resume) ([]string, error)
	// Unwatched returns the warnings about groups and topics that need neither a task nor the other cluster; LastLook includes them. It
	// changes nothing, and works without settings. With an error it returns those that it has found.
	Unwatched(ctx context.Context, stored connect.Resume) ([]string, error)
}
