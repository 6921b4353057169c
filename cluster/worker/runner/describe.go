package runner

import (
	"context"
	"slices"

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
		var doubtful []connect.Record // an expression has dropped or rejected them
		for _, s := range samples {
			v := p.transform(s.Record, s.Record.Bad)
			passed := v.Err == nil && !v.Filtered && p.badName(v.After.Topic) == nil
			if passed {
				tables = append(tables, connect.TableSample{Schema: s.Schema, Table: s.Table, Record: v.After})
			}
			switch r := s.Record; {
			case r.Bad != nil || l.Chain.ApplyToSample(&r, false) != nil || p.badName(r.Topic) != nil:
			case passed:
				rows = append(rows, r)
			default:
				doubtful = append(doubtful, r)
			}
		}
		rows = append(rows, withOtherTopics(doubtful, rows)...)
		return err
	})
	return tables, rows, err
}

// withOtherTopics leaves out the samples that share a topic with one that has passed: a filter may keep their whole table from it.
func withOtherTopics(doubtful, passed []connect.Record) []connect.Record {
	topics := map[string]bool{}
	for _, r := range passed {
		topics[r.Topic] = true
	}
	return slices.DeleteFunc(doubtful, func(r connect.Record) bool { return topics[r.Topic] })
}

// EnsureTopic creates a source's topic as its first record would.
func EnsureTopic(ctx context.Context, l Attempt, topic string) error {
	_, err := newTaskEnv(l).writable(ctx, topic, l.Creation)
	return err
}
