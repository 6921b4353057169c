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

// Client is what is asked of a *client.Client.
type Client interface {
	Topic(ctx context.Context, name string) (client.TopicMetadata, error)
	EnsureTopic(context.Context, client.NewTopic) (client.TopicMetadata, error)
	DescribeConfigs(ctx context.Context, topic string) ([]client.ConfigEntry, error)
	AlterConfigs(context.Context, client.ConfigChange) error
	Offsets(context.Context, ...client.OffsetQuery) ([]client.OffsetAnswer, error)
	Consumer(...client.ConsumerOption) *client.Consumer
	ProduceAt(context.Context, client.Position, ...client.Record) error
}

// Options is what a Registry works with. All but Confirm and Shared are needed.
type Options struct {
	Client    Client
	Languages map[schema.Type]schema.Language
	// CatchUp blocks until Client knows of all topics that were made before.
	CatchUp func(context.Context) error
	// Confirm blocks until most replicas of Topic have said that its leader still leads. Without it one that is cut off would call
	// schemas unknown which the next one has taken. Only a Shared registry asks.
	Confirm func(context.Context) error
	Shared  bool // other members may write too
	Logger  *slog.Logger
	Now     func() time.Time
}

// Registry is a member's view of the schemas. It is safe for concurrent use. Its methods block, as long as their ctx allows.
type Registry struct {
	o Options

	// Turns are taken in this order. Only looking is never held while a leader is waited for.
	writing, following, looking turn

	writes   int           // with writing
	took     time.Duration // by the last append; with writing
	begun    atomic.Uint64 // rounds of following
	finished uint64        // the last of them that has reached the end; with following
	filling  *fold         // with following, and changed with looking too
	shown    *fold         // filling, once that was whole; with looking
	gone     func() error  // of who looks
}

// New makes a registry that has read nothing yet.
func New(o Options) *Registry {
	r := &Registry{o: o, writing: make(turn, 1), following: make(turn, 1), looking: make(turn, 1)}
	r.o.Languages = map[schema.Type]schema.Language{}
	for name, l := range o.Languages {
		r.o.Languages[name] = impatient{l, r}
	}
	r.shown = &fold{Registry: schema.New(r.o.Languages)}
	r.filling = r.shown
	return r
}

// impatient parses no more for who has gone. A check against all versions of a large subject would hold up the others for long.
type impatient struct {
	schema.Language
	r *Registry
}

func (l impatient) Parse(text string, referenced []schema.Source) (schema.Parsed, error) {
	if err := l.r.gone(); err != nil {
		return nil, err
	}
	return l.Language.Parse(text, referenced)
}

// look lets ask see what was read. An answer counts only if ctx has lasted, since a schema may have gone unread otherwise.
func (r *Registry) look(ctx context.Context, ask func(*schema.Registry) error) error {
	return r.looking.do(ctx, func() error {
		r.gone = ctx.Err
		err := ask(r.shown.Registry)
		return cmp.Or(ctx.Err(), err)
	})
}

// turn lets one at a time do something. Unlike with a mutex, who waits can give up.
type turn chan struct{}

func (t turn) do(ctx context.Context, f func() error) error {
	select {
	case t <- struct{}{}:
		defer func() { <-t }()
		return f()
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Read lets ask look at the schemas as they are now, and returns its error. ask must not keep them.
func (r *Registry) Read(ctx context.Context, ask func(*schema.Registry) error) error {
	if err := r.follow(ctx); err != nil {
		return err
	}
	return r.look(ctx, ask)
}

// lastingPatience is how long ReadLasting waits for the log.
const lastingPatience = time.Second

// ReadLasting is Read for what does not change, such as the schema of an id. While the log has no leader it is answered from what
// was read before. ask may be called twice.
func (r *Registry) ReadLasting(ctx context.Context, ask func(*schema.Registry) error) error {
	soon, cancel := context.WithTimeout(ctx, lastingPatience)
	behind := r.follow(soon)
	cancel()
	if err := r.look(ctx, ask); err == nil || behind == nil {
		return err
	}
	return r.Read(ctx, ask)
}

// Write stores the rows that decide returns, and returns when they are committed. decide is called again when another member has
// written first. After an error that is no *schema.Error the rows may have been written.
func (r *Registry) Write(ctx context.Context, decide func(*schema.Registry) ([]schema.Row, error)) error {
	return r.write(ctx, false, decide)
}

// Adopt makes the topic this registry's own, after another one has written to it. That one must have stopped.
func (r *Registry) Adopt(ctx context.Context) error {
	return r.write(ctx, true, func(*schema.Registry) ([]schema.Row, error) { return []schema.Row{schema.Noop()}, nil })
}

func (r *Registry) write(ctx context.Context, adopt bool, decide func(*schema.Registry) ([]schema.Row, error)) error {
	return r.writing.do(ctx, func() error {
		for {
			var rows []schema.Row
			var at position
			err := r.Read(ctx, func(s *schema.Registry) (err error) {
				at = r.shown.position
				rows, err = decide(s)
				return err
			})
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
					r.giveWay(ctx)
					return nil
				}
			}
			if errors.Is(err, errOvertaken) {
				err = backoff.Sleep(ctx, time.Millisecond) // the other's rows may not be committed yet
			}
			if err != nil {
				return err
			}
		}
	})
}

// giveWay leaves a gap now and then. The member beside the leader hears first that a write is over: with a queue of its own it would
// overtake the others every time.
func (r *Registry) giveWay(ctx context.Context) {
	const every, appends, longest = 16, 4, 200 * time.Millisecond
	r.writes++
	if r.o.Shared && r.writes%every == 0 {
		_ = backoff.Sleep(ctx, min(appends*r.took, longest)) // the write is done
	}
}
