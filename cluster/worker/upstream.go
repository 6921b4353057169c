package worker

import (
	"cmp"
	"context"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/cluster/statements"
	"github.com/millstream-io/millstream/cluster/worker/report"
	"github.com/millstream-io/millstream/proto/definition"
)

// sqlEngine returns the node's engine, or an observer on a node without SQL.
func (w *Worker) sqlEngine() *statements.Engine {
	if w.ports.SQL == nil {
		return w.observer
	}
	return cmp.Or(w.ports.SQL(), w.observer)
}

func (w *Worker) newObserver() *statements.Engine {
	p := w.ports
	return statements.NewObserver(statements.Ports{
		Port: p.Port, Guarded: p.Guarded, Define: p.Define, OwnerOf: p.OwnerOf, Allows: p.Allows,
		Capture: CaptureState(func() *Worker { return w }),
		Definitions: func(kind string) ([]definition.Definition, <-chan struct{}) {
			return p.Port.Table().Definitions[kind], nil
		},
	})
}

// withUpstream adds to a sink's status the warnings about the connectors and queries that feed its topics.
func (w *Worker) withUpstream(ctx context.Context, who caller.Who, d *defined, s report.Status) report.Status {
	upstream := statements.TopicWarnings(ctx, w.sqlEngine(), who, w.sinkTopics(d))
	s.Warnings = append(s.Warnings, upstream...)
	s.Degraded.Warnings += int64(len(upstream))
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
		var own report.Status
		w.warnOfCopies(w.ports.Port.Table(), d, &own)
		if d.Target == report.Running && len(w.withUpstream(ctx, internalCaller, d, own).Warnings) > 0 {
			names = append(names, d.name)
		}
	}
	return names
}

// recordDeletion returns a warning if it fails. It must not prevent a deletion, which may be the remedy for full metadata.
func (w *Worker) recordDeletion(ctx context.Context, name string) (warnings []string) {
	for _, s := range w.sourceWatches() {
		if s.name == name && (capturestate.Flushes(s.Plugin) || w.capturesChanges(s.defined)) {
			w.captures.version.Add(1)
			w.captureListing(ctx, nil, func(d *defined) bool { return d.name == name })
			return w.recordTables(ctx, s)
		}
	}
	return nil
}

func (w *Worker) recordTables(ctx context.Context, s sourceWatch) (warnings []string) {
	var topics []string
	for _, t := range s.state.Load().tables {
		if !t.Stream || w.capturesChanges(s.defined) {
			topics = append(topics, t.Topic)
		}
	}
	if err := statements.RecordDeletion(ctx, w.sqlEngine(), s.name, topics); err != nil {
		w.ports.Logger.Warn("readers of a deleted connector's topics will not be warned", "connector", s.name, "err", err)
		return []string{"the readers of its topics will not be warned of the deletion: " + err.Error()}
	}
	return nil
}
