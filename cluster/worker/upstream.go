package worker

import (
	"context"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/report"
)

// sqlEngine returns nil on a node without SQL.
func (w *Worker) sqlEngine() *statements.Engine {
	if w.ports.SQL == nil {
		return nil
	}
	return w.ports.SQL()
}

// withUpstream adds to a sink's status the warnings about the connectors and queries that feed its topics.
func (w *Worker) withUpstream(ctx context.Context, who caller.Who, d *defined, s report.Status) report.Status {
	s.Warnings = append(s.Warnings, statements.TopicWarnings(ctx, w.sqlEngine(), who, w.sinkTopics(d))...)
	return s
}

// sinkTopics returns nil for a source.
func (w *Worker) sinkTopics(d *defined) (topics []string) {
	plugin, linked := w.plugin(d.Plugin)
	if d.Way != waySink || !linked {
		return nil
	}
	s := w.prepare(plugin, d.Config, w.formats)
	if s.pattern == nil {
		return s.topics
	}
	for _, t := range w.ports.Port.Topics(internalCaller) {
		if !t.Internal && s.pattern.MatchString(t.Name) {
			topics = append(topics, t.Name)
		}
	}
	return topics
}

// StaleSinks names the running sinks that have a warning about what feeds them. It checks no permission, and may wait for other nodes.
//
// Unstable: it is for the node's health.
func StaleSinks(ctx context.Context, w *Worker) (names []string) {
	for _, d := range w.catalog().sorted() {
		if d.Target == report.Running && len(statements.TopicWarnings(ctx, w.sqlEngine(), internalCaller, w.sinkTopics(d))) > 0 {
			names = append(names, d.name)
		}
	}
	return names
}

// recordDeletion must not prevent a deletion, which may be the remedy for full metadata.
func (w *Worker) recordDeletion(ctx context.Context, name string) {
	if err := statements.RecordDeletion(ctx, w.sqlEngine(), name); err != nil {
		w.ports.Logger.Warn("readers of a deleted connector's topics will not be warned", "connector", name, "err", err)
	}
}
