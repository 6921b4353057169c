package postgres

import (
	"cmp"
	"context"
	"log/slog"
	"time"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
	"github.com/millstream-io/millstream/cluster/internal/tempfile"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/topology/sql/pgcatalog"
)

// Engine is the part of *statements.Engine that the gateway uses.
type Engine interface {
	Prepare(context.Context, statements.Request) (*statements.Prepared, error)
	Execute(context.Context, statements.Request) ([]statements.Result, error)
	Load(context.Context, statements.Request, statements.Load) (statements.Result, error)
	Query(context.Context, statements.Request, statements.Rows) (statements.Ending, error)
	Catalog(statements.Request) *pgcatalog.Catalog
}

// The defaults of Options.
const (
	DefaultMaxConnections = 10_000
	DefaultMessageTimeout = 30 * time.Second
	DefaultCursorTimeout  = 10 * time.Minute
)

// MemoryPerConnection is how much of the node's memory limit each connection needs, in bytes. One that is busy takes about a quarter of
// that for its buffers and its stack, which no share counts.
const MemoryPerConnection = 256 << 10

// Options configures the gateway. Every zero field means its default.
type Options struct {
	// Logger receives the gateway's log lines; nil drops them.
	Logger *slog.Logger
	// Security is the TLS, the authentication and the quotas of clients; the zero value has none of them.
	Security listener.Security
	// MaxConnections is the number of connections at one time; further ones are rejected.
	MaxConnections int
	// Requests, Responses and Queries are the node's shares of memory; nil has no limit. Queries must be the engine's.
	Requests, Responses, Queries *budget.Pool
	// CopyDisk keeps the data of each COPY FROM beyond its first MiB until all has arrived; the zero value has no room.
	CopyDisk tempfile.Disk
	// MessageTimeout is how long a client may send nothing of a message that it has begun, or read nothing of its output.
	MessageTimeout time.Duration
	// CursorTimeout is how long a connection may be idle with an unfinished query, which holds one of the engine's sessions.
	// It is also how long a REPEATABLE READ transaction keeps a snapshot that it does not read.
	CursorTimeout time.Duration
	// Observer receives events, and may be nil.
	Observer Observer
}

func (o Options) withDefaults() Options {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	if o.Observer == nil {
		o.Observer = noopObserver{}
	}
	if o.CopyDisk.Free == nil {
		o.CopyDisk.Free = func() int64 { return 0 }
	}
	o.MaxConnections = cmp.Or(o.MaxConnections, DefaultMaxConnections)
	o.MessageTimeout = cmp.Or(o.MessageTimeout, DefaultMessageTimeout)
	o.CursorTimeout = cmp.Or(o.CursorTimeout, DefaultCursorTimeout)
	return o
}
