package registry

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/state/schema"
)

// Client is the part of *client.Client that a Registry uses.
type Client interface {
	Topic(ctx context.Context, name string) (client.TopicMetadata, error)
	EnsureTopic(context.Context, client.NewTopic) (client.TopicMetadata, error)
	DescribeConfigs(ctx context.Context, topic string) ([]client.ConfigEntry, error)
	AlterConfigs(context.Context, client.ConfigChange) error
	Offsets(context.Context, ...client.OffsetQuery) ([]client.OffsetAnswer, error)
	Consumer(...client.ConsumerOption) *client.Consumer
	ProduceAt(context.Context, client.Position, ...client.Record) error
}

// Options is what a Registry needs. All but Confirm, Shared and MaxBytes are required.
type Options struct {
	Client    Client
	Languages map[schema.Type]schema.Language
	// CatchUp blocks until Client knows of all topics that were created before the call.
	CatchUp func(context.Context) error
	// Confirm blocks until a majority of Topic's replicas have confirmed its leader. Without it, a partitioned leader would
	// report schemas as unknown that its successor has accepted. Only a Shared registry calls it.
	Confirm func(context.Context) error
	Shared  bool // other nodes may write too
	Logger  *slog.Logger
	Now     func() time.Time

	MaxBytes int64 // of the versions that fit into the node's memory; 0: only schema.MaxBytes applies
}

// Registry is a node's view of the schemas. It is safe for concurrent use. Its methods block, as long as their ctx allows.
type Registry struct {
	o         Options
	languages map[schema.Type]schema.Language // as they were given

	// These locks are taken in this order. Only looking is never held while waiting for a leader.
	writing, following, looking ctxMutex

	writes   int           // guarded by writing
	took     time.Duration // by the last append; guarded by writing
	begun    atomic.Uint64 // rounds of following
	finished uint64        // the last round that reached the end; guarded by following
	filling  *fold         // guarded by following; changing it needs looking too
	shown    *fold         // filling, once that was complete; guarded by looking
	gone     func() error  // the context error of the caller that holds looking
}

// New makes a registry that has read nothing yet.
func New(o Options) *Registry {
	r := &Registry{o: o, languages: o.Languages, writing: make(ctxMutex, 1), following: make(ctxMutex, 1), looking: make(ctxMutex, 1)}
	r.o.Languages = map[schema.Type]schema.Language{}
	for name, l := range o.Languages {
		r.o.Languages[name] = cancelableLanguage{l, r}
	}
	r.shown = &fold{Registry: schema.New(r.o.Languages)}
	r.filling = r.shown
	return r
}

// cancelableLanguage stops parsing once the caller's context has ended. A check against all versions of a large subject would block other
// callers for long.
type cancelableLanguage struct {
	schema.Language
	r *Registry
}

func (l cancelableLanguage) Parse(text string, referenced []schema.Source) (schema.Parsed, error) {
	if err := l.r.gone(); err != nil {
		return nil, err
	}
	return l.Language.Parse(text, referenced)
}

// look calls ask with the current state. The result counts only if ctx has not ended, because a schema may have gone unparsed
// otherwise.
func (r *Registry) look(ctx context.Context, ask func(*schema.Registry) error) error {
	return r.looking.do(ctx, func() error {
		r.gone = ctx.Err
		err := ask(r.shown.Registry)
		return cmp.Or(ctx.Err(), err)
	})
}

// ctxMutex is a mutex whose waiters can give up when their context ends.
type ctxMutex chan struct{}

func (t ctxMutex) do(ctx context.Context, f func() error) error {
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Read calls ask with the up-to-date schemas, and returns its error. ask must not keep them.
func (r *Registry) Read(ctx context.Context, ask func(*schema.Registry) error) error {
	if err := r.follow(ctx); err != nil {
		return err
	}
	return r.look(ctx, ask)
}

// lastingTimeout is how long ReadLasting waits for the log.
const lastingTimeout = time.Second

// ReadLasting is Read for immutable facts, such as the schema of an id. While the log has no leader it uses the last known state.
// ask may be called twice.
func (r *Registry) ReadLasting(ctx context.Context, ask func(*schema.Registry) error) error {
	soon, cancel := context.WithTimeout(ctx, lastingTimeout)
	behind := r.follow(soon)
	cancel()
	if err := r.look(ctx, ask); err == nil || behind == nil {
		return err
	}
	return r.Read(ctx, ask)
}

// Write stores the rows that decide returns, and returns when they are committed. decide is called again when another node has
// written first. After an error that is not a *schema.Error, the rows may have been written.
func (r *Registry) Write(ctx context.Context, decide func(*schema.Registry) ([]schema.Row, error)) error {
	return r.write(ctx, false, decide)
}

// Adopt takes over the topic after another registry or a mirror has written to it. That writer must have stopped.
func (r *Registry) Adopt(ctx context.Context) error {
	return r.write(ctx, true, func(s *schema.Registry) ([]schema.Row, error) { return s.Adopt(), nil })
}

// Check returns the error for which Write would refuse the rows that decide returns. It writes nothing.
func (r *Registry) Check(ctx context.Context, decide func(*schema.Registry) ([]schema.Row, error)) error {
	rows, at, err := r.decide(ctx, decide)
	if err != nil || len(rows) == 0 || at.topic.IsZero() {
		return err
	}
	return r.claim(ctx, at, false)
}

func (r *Registry) decide(ctx context.Context, f func(*schema.Registry) ([]schema.Row, error)) (rows []schema.Row, at position, err error) {
	err = r.Read(ctx, func(s *schema.Registry) (err error) {
		at = r.shown.position
		if rows, err = f(s); err != nil {
			return err
		}
		return r.shown.checkRoom(rows, r.o.MaxBytes)
	})
	return rows, at, err
}

func (r *Registry) write(ctx context.Context, adopt bool, decide func(*schema.Registry) ([]schema.Row, error)) error {
	return r.writing.do(ctx, func() error {
		for {
			rows, at, err := r.decide(ctx, decide)
			switch {
			case err != nil || len(rows) == 0:
				return err
			case at.topic.IsZero():
				err = r.makeTopic(ctx)
			default:
				if err = r.claim(ctx, at, adopt); err == nil {
					err = r.append(ctx, at.next, rows)
				}
				if err == nil {
					r.yield(ctx)
					return nil
				}
			}
			if errors.Is(err, errOvertaken) {
				err = backoff.Sleep(ctx, time.Millisecond) // the other node's rows may not be committed yet
			}
			if err != nil {
				return err
			}
		}
	})
}

// yield backs off now and then. The leader's node learns first that a write has ended, so with a queue of its own writes it
// would always overtake the other nodes.
func (r *Registry) yield(ctx context.Context) {
	const every, appends, longest = 16, 4, 200 * time.Millisecond
	r.writes++
	if r.o.Shared && r.writes%every == 0 {
		_ = backoff.Sleep(ctx, min(appends*r.took, longest)) // the write is done
	}
}
