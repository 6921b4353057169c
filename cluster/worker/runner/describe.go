package runner

import (
	"context"

	"github.com/millstream-io/millstream/topology/connect"
)

// Describe returns the tables of a source that is a connect.Describer, after the transforms. It omits a table whose sample they
// drop or reject. rows has the samples after transform.Chain.ApplyToSample, which lets more of them pass.
func Describe(ctx context.Context, l Attempt) (tables []connect.TableSample, rows []connect.Record, err error) {
	l.Task.Preview, l.Task.Cluster, l.Progress = true, nil, nil
	p := &preview{taskEnv: newTaskEnv(l)}
	err = p.guarded(func() error {
		plugin := p.Plugin.Source(p.Task)
		describer, ok := plugin.(connect.Describer)
		if !ok {
			return nil
		}
		defer p.closePlugin(plugin.Close)
		samples, err := describer.Describe(ctx)
		for _, s := range samples {
			if v := p.transform(s.Record, s.Record.Bad); v.Err == nil && !v.Filtered && p.badName(v.After.Topic) == nil {
				tables = append(tables, connect.TableSample{Schema: s.Schema, Table: s.Table, Record: v.After})
			}
			if r := s.Record; r.Bad == nil && l.Chain.ApplyToSample(&r, false) == nil && p.badName(r.Topic) == nil {
				rows = append(rows, r)
			}
		}
		return err
	})
	return tables, rows, err
}

// EnsureTopic creates a source's topic as its first record would.
func EnsureTopic(ctx context.Context, l Attempt, topic string) error {
	_, err := newTaskEnv(l).writable(ctx, topic, l.Creation)
	return err
}
