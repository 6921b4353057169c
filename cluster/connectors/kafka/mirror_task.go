package kafka

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/connectors/internal/positions"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/copier"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/cutover"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/metasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/reverse"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/schemasync"
	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/topology/connect"
)

// mirrorTask runs the parts of a mirror, each on a goroutine of its own. They write through the mirror.Target, so Read returns
// only the source offsets that they store, and the first error.
type mirrorTask struct {
	connection
	task  connect.Task
	parts []site.Part

	running sync.WaitGroup
	stop    context.CancelCauseFunc
	ctx     context.Context // of the parts; its cause is their first error

	positions *positions.Writer
	logins    *loginWatch // nil in a request
}

func newMirrorTask(t connect.Task) *mirrorTask {
	return &mirrorTask{task: t}
}

// env returns the environment of the parts, without a client of the other cluster.
func (m *mirrorTask) env(stored connect.Resume) (*site.Env, error) {
	chosen, problems := newSelection(m.task.Config)
	if problems != nil {
		return nil, connect.Fatal(problems[0])
	}
	provider, ok := m.task.Cluster.(mirror.Provider)
	if !ok {
		return nil, connect.Fatal(errors.New("a mirror has no preview; run `millstream mirror add --dry-run`"))
	}
	return &site.Env{
		Task: m.task, Target: provider.MirrorTarget(), Stored: stored.Positions,
		Listed: chosen.listed, HasGroup: chosen.hasGroup,
		HasTopic: func(name string) bool { return chosen.hasTopic(name) && !schemasync.Owns(m.task.Config, name) },
		NewSource: func(ctx context.Context, options ...kgo.Opt) (*kgo.Client, error) {
			var c connection
			if err := c.open(ctx, m.task, append(m.clientOptions(), options...)...); err != nil {
				return nil, errors.Join(err, c.Close())
			}
			return c.client, nil
		},
	}, nil
}

func (m *mirrorTask) clientOptions() []kgo.Opt {
	if m.logins == nil {
		return nil
	}
	return []kgo.Opt{kgo.WithHooks(m.logins)}
}

// connect gives env its client of the other cluster.
func (m *mirrorTask) connect(ctx context.Context, env *site.Env) error {
	if err := m.open(ctx, m.task, m.clientOptions()...); err != nil {
		return err
	}
	if problems := mirrorsItself(&m.connection, m.task); problems != nil {
		return connect.Fatal(problems[0])
	}
	env.Source, env.SourceID = m.client, m.clusterID
	return nil
}

func (m *mirrorTask) Open(ctx context.Context, from connect.Resume) error {
	m.logins = newLoginWatch(m.task)
	env, err := m.env(from)
	if err != nil {
		return err
	}
	if err := m.connect(ctx, env); err != nil {
		if advice := cutover.Advice(env); advice != "" {
			return fmt.Errorf("%w; %s", err, advice)
		}
		return err
	}
	m.positions = positions.NewWriter(m.task, from)
	env.Store = m.positions.Store
	schemas := schemasync.New(env)
	m.parts = []site.Part{copier.New(env, schemas.Await), reverse.New(env), schemas}
	if env.Leads() {
		m.parts = append(m.parts, metasync.New(env), cutover.NewWatch(env))
	}
	m.ctx, m.stop = context.WithCancelCause(ctx)
	for _, p := range m.parts {
		m.running.Go(func() { m.run(p) })
	}
	return nil
}

func (m *mirrorTask) run(p site.Part) {
	defer func() {
		if reason := recover(); reason != nil {
			m.task.Logger.Error("connector panicked", "err", fmt.Sprint(reason), "stack", string(debug.Stack()))
			m.stop(fmt.Errorf("panic in the mirror (the node's log has the stack): %v", reason))
		}
	}()
	if err := p.Run(m.ctx); err != nil {
		m.stop(redacted(err))
	}
}

func (m *mirrorTask) Read(ctx context.Context) ([]connect.Record, error) {
	wait := time.NewTimer(messages.ReadWait)
	defer wait.Stop()
	select {
	case r := <-m.positions.Requests:
		return m.positions.Records(r), nil
	case <-wait.C:
		return nil, nil
	case err := <-m.logins.rejected:
		return nil, err
	case <-m.ctx.Done():
		return nil, context.Cause(m.ctx)
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

func (m *mirrorTask) Acked(_ context.Context, up []connect.Position) error {
	m.positions.Acked(up)
	return nil
}

func (m *mirrorTask) Close() error {
	if m.stop != nil {
		m.stop(nil)
	}
	err := m.connection.Close()
	m.running.Wait()
	return err
}

func (m *mirrorTask) Warnings() (all []string) {
	for _, p := range m.parts {
		all = append(all, p.Warnings()...)
	}
	redactAll(all)
	slices.Sort(all)
	return slices.Compact(all)
}

// MirrorProgress implements mirror.Reporter.
func (m *mirrorTask) MirrorProgress() mirror.Progress {
	progress := mirror.Progress{Copied: map[string]int64{}}
	for _, p := range m.parts {
		p.Report(&progress)
	}
	for i := range progress.Topics {
		progress.Topics[i].Reason = site.Redact(progress.Topics[i].Reason)
	}
	for topic, warning := range progress.Doubts {
		progress.Doubts[topic] = site.Redact(warning)
	}
	return progress
}
