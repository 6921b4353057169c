package statements

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql"
)

// mayChange returns an error unless SQL may change the rows of a source.
func (b *binder) mayChange(s sql.Source) error {
	if err := b.need(access.Read, topicNamed(s.Topic)); err != nil {
		return err
	}
	if !s.Table {
		return unchangeable(s, "it has no primary key, so rows can only be added", "declare a table with a PRIMARY KEY, or TRUNCATE this one")
	}
	return b.unmaintained(s)
}

func unchangeable(s sql.Source, why, hint string) error {
	return withState(wrongKind, fault.New(fault.InvalidRequest, "the rows of %s cannot be changed: %s", called(s), why).WithHint("%s", hint))
}

// unmaintained returns an error if something in the cluster keeps the rows of a source, since that would not learn of a change.
func (b *binder) unmaintained(s sql.Source) error {
	e, ctx := b.engine, b.sampler.ctx
	topic, _ := b.ports.Port.Topic(engineCaller, broker.TopicRef{Name: s.Topic})
	writers := b.draft.live(func(q *query) bool { return q.Sink.Topic == s.Topic })
	captures := func(other *source) bool { return other.Topic == s.Topic && isCaptured(other.Source) }
	writes := func(t capturestate.Table) bool {
		copied := b.copies()[s.Topic]
		hasPromoted := copied != nil && copied.Mirror == t.Connector
		return !t.Dropped && !hasPromoted
	}
	switch {
	case isCaptured(s), slices.ContainsFunc(b.draft.allSources(), captures), len(e.captureStates(ctx, s.Topic)[s.Topic]) > 0:
		return unchangeable(s, "a connector captures them from a database", "change them in that database")
	case len(writers) > 0:
		return unchangeable(s, fmt.Sprintf("a query keeps them (%s)", b.naming(writers)), "change what the query reads, or TERMINATE it")
	case s.WindowMs > 0:
		return unchangeable(s, "they belong to windows", "change what their query reads")
	case topic.Mirror != "":
		return unchangeable(s, "a mirror copies them from another cluster", "change them there, or promote the topic")
	case slices.ContainsFunc(e.otherStates(ctx, s.Topic)[s.Topic], writes):
		return unchangeable(s, "a source connector writes its topic", "change them at the source, or delete the connector")
	case e.applicationWrites(s.Topic):
		return unchangeable(s, "an application writes its topic", "change what the application reads, or stop it; millstream app ls lists them")
	}
	return nil
}

// applicationWrites reports whether a topology that is no query names a topic as an output or a changelog.
func (e *Engine) applicationWrites(topic string) bool {
	c := e.lineage(nil).of
	for _, a := range e.ports.Port.ListApps(engineCaller) {
		if c.queries[a.Name] != nil {
			continue
		}
		text, _ := e.ports.Port.DrawApp(engineCaller, a.Name, "json") // it may have stopped
		var g plan.GraphJSON
		_ = json.Unmarshal([]byte(text), &g)
		for _, sub := range g.Subs {
			writes := func(n plan.NodeJSON) bool { return n.Topic == topic && n.Kind == "sink" }
			logs := func(s plan.StoreJSON) bool { return s.Changelog == topic }
			if slices.ContainsFunc(sub.Nodes, writes) || slices.ContainsFunc(sub.Stores, logs) {
				return true
			}
		}
	}
	return false
}
