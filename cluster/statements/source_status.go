package statements

// A reader is warned of every problem upstream of the topics that it reads. With the chain
//
//	connector shop → topic shop.public.orders → view revenue → view top → a SELECT, or a sink
//
// a paused connector gives "materialized view top may not equal its SELECT: it depends on table orders, whose connector shop is
// paused". Problems are found without permissions, from cached reports, and then worded for a principal.

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// connectorKind is the kind of the definitions that the Connect worker stores.
const connectorKind = "connector"

// maxProblems is how many problems are reported for one source.
const maxProblems = 10

// problem is why a topic may lack records, or have wrong ones.
type problem struct {
	topic     string
	connector string // that writes the topic; "": a query does
	query     *query // nil if it was terminated
	what      string // completes "its query …" or "its connector …", for any reader
	detail    string // only for those who may see the query or the connector
	stopped   bool   // nothing arrives until somebody acts

	declaration *source // if it is at fault, and no writer
}

// captureIndex is one result of capturestate.Port.Tables, by topic.
type captureIndex struct {
	tables  []capturestate.Table
	byTopic map[string][]capturestate.Table
	shapes  sync.Map // see reportedShape
}

// captureStates waits for the connectors of the given topics, or without any for all. A SELECT must name its topics.
func (e *Engine) captureStates(ctx context.Context, topics ...string) map[string][]capturestate.Table {
	if index := e.indexCaptures(ctx, topics...); index != nil {
		return index.byTopic
	}
	return nil
}

// reportedShape is currentShape for a topic, computed once for each index, since every SELECT needs it.
func (e *Engine) reportedShape(ctx context.Context, topic string) string {
	index := e.indexCaptures(ctx, topic)
	if index == nil {
		return ""
	}
	shape, ok := index.shapes.Load(topic)
	if !ok {
		shape, _ = index.shapes.LoadOrStore(topic, e.currentShape(index.byTopic[topic]))
	}
	return shape.(string)
}

// indexCaptures returns nil if there are no captured tables.
func (e *Engine) indexCaptures(ctx context.Context, topics ...string) *captureIndex {
	if e.ports.Capture == nil {
		return nil
	}
	tables, index := e.ports.Capture.Tables(ctx, topics...), e.captureIndex.Load()
	if len(tables) == 0 {
		return nil
	}
	if index == nil || len(index.tables) != len(tables) || &index.tables[0] != &tables[0] {
		index = &captureIndex{tables: tables, byTopic: map[string][]capturestate.Table{}}
		for _, t := range tables {
			index.byTopic[t.Topic] = append(index.byTopic[t.Topic], t)
		}
		e.captureIndex.Store(index)
	}
	return index
}

// problems lists those of some topics and of all that feeds them.
func (e *Engine) problems(ctx context.Context, l *lineage, topics ...string) (all []problem) {
	topics = upstream(topics, l.currentWriters)
	if e.observes() {
		return append(unknownQueries(l, topics), e.connectorProblems(ctx, topics)...)
	}
	for _, topic := range topics {
		if l.terminated(topic) {
			all = append(all, terminatedView(topic))
		}
		for _, q := range l.writers[topic] {
			all = append(all, l.of.declarationProblems(q.Reads...)...)
			h := e.hosting(q)
			if p := e.rebuildProblem(l, q); p.what != "" {
				all = append(all, e.withResumable(p, q, h))
			} else if p := e.queryProblem(q, h, e.recent(h)); p.what != "" {
				all = append(all, p)
			}
		}
		if p := e.abandonedProblem(l, topic); p.what != "" {
			all = append(all, p)
		}
		all = append(all, e.pendingChange(ctx, l, topic)...)
	}
	all = slices.Concat(all, e.connectorProblems(ctx, topics), e.unknownConnectors(l, topics))
	return all[:min(len(all), maxProblems)]
}

func terminatedView(topic string) problem {
	return problem{topic: topic, what: "was terminated", stopped: true}
}

// otherStates is captureStates for the connectors that describe no tables.
func (e *Engine) otherStates(ctx context.Context, topics ...string) map[string][]capturestate.Table {
	if e.ports.Capture == nil {
		return nil
	}
	return e.ports.Capture.Others(ctx, topics...)
}

func (e *Engine) connectorProblems(ctx context.Context, topics []string) (all []problem) {
	if len(topics) == 0 {
		return nil
	}
	others, states := e.otherStates(ctx, topics...), e.captureStates(ctx, topics...)
	for _, topic := range topics {
		for _, t := range states[topic] {
			all = append(all, tableProblems(t)...)
		}
		written := len(states[topic]) > 0 || slices.ContainsFunc(others[topic], func(t capturestate.Table) bool { return !t.Dropped })
		for _, t := range others[topic] {
			if !t.Dropped || !written && !e.accepted(topic) {
				all = append(all, tableProblems(t)...)
			}
		}
		if !written {
			all = append(all, e.formerConnector(ctx, topic)...)
		}
	}
	return all
}

func tableProblems(t capturestate.Table) (all []problem) {
	add := func(what, detail string, stopped bool) {
		all = append(all, problem{topic: t.Topic, connector: t.Connector, what: what, detail: detail, stopped: stopped && !t.Stream})
	}
	switch {
	case t.State == capturestate.Failed:
		add("has failed", t.Reason, true)
	case t.State != capturestate.Running:
		add("is "+string(t.State), t.Reason, t.State == capturestate.Paused || t.State == capturestate.Stopped)
	case t.Outdated:
		add("runs on a node of an earlier release, so its state is unknown", "upgrade that node", false)
	case t.Dropped && t.Name == "":
		add("no longer reads the table into this topic", "have it do so again, or "+acceptAdvice, false)
	case t.Dropped:
		add("no longer captures the table", "", false)
	case t.Snapshot:
		add("has not finished the table's snapshot", "", false)
	case t.Behind && t.Stream:
		add(fmt.Sprintf("has been stuck for over %v", capturestate.MaxBehind), "a read or a write gets no response", false)
	case t.Behind:
		add(fmt.Sprintf("has not caught up with its database for over %v", capturestate.MaxBehind),
			"it has a backlog, reads another table's snapshot, or gets no response", false)
	}
	for _, warning := range t.Warnings {
		if t.Stream {
			add("has a warning", warning, false)
		} else {
			add("has a warning about the table", warning, false)
		}
	}
	return all
}

// seesConnector follows the worker's rule.
func (a requester) seesConnector(name string) bool {
	all, _ := a.ports.Definitions(connectorKind)
	return a.may(access.Alter, theCluster) ||
		slices.ContainsFunc(all, func(d definition.Definition) bool { return d.Name == name && a.owns(d.Owner) })
}

func (a requester) seesAllConnectors() bool {
	all, _ := a.ports.Definitions(connectorKind)
	return a.may(access.Alter, theCluster) || !slices.ContainsFunc(all, func(d definition.Definition) bool { return !a.owns(d.Owner) })
}

// writerOf words a problem, as in "connector shop is paused".
func (a requester) writerOf(p problem) string {
	if p.declaration != nil && a.seesSource(p.declaration) {
		return "declaration " + syntax.QuoteName(p.declaration.Name) + " " + p.what
	} else if p.declaration != nil {
		return "declaration differs from the database"
	}
	text, visible := "query", p.query != nil && a.seesQuery(p.query)
	if p.connector != "" {
		if text, visible = "connector", a.seesConnector(p.connector); visible {
			text += " " + p.connector
		}
	}
	if text += " " + p.what; visible && p.detail != "" {
		text += " (" + a.hideConnectors(p.detail) + ")"
	}
	return text
}

// subjectOf names the source that has a problem.
func (a requester) subjectOf(l *lineage, p problem) string {
	s := l.sources[p.topic]
	if p.query != nil && p.query.Beside {
		s = l.of.sources[fold(p.query.Sink.Name)]
	}
	switch {
	case s != nil && a.seesSource(s):
		return s.called()
	case s != nil:
		return "a " + s.kind() + " of another user"
	case a.may(access.Describe, topicNamed(p.topic)):
		return "topic " + p.topic
	}
	return "a topic of another user"
}

// explainProblems words problems for a reader of a topic.
func (a requester) explainProblems(l *lineage, topic string, problems []problem) (all []string) {
	for _, p := range problems {
		text := "its " + a.writerOf(p)
		if p.topic != topic {
			text = "it depends on " + a.subjectOf(l, p) + ", whose " + a.writerOf(p)
		}
		if !slices.Contains(all, text) {
			all = append(all, text)
		}
	}
	return all
}

// sourceWarnings returns the notes for a reader of some sources.
func (e *Engine) sourceWarnings(ctx context.Context, a requester, l *lineage, sources []sql.Source) (notes []string) {
	for _, s := range sources {
		for _, text := range a.explainProblems(l, s.Topic, append(e.problems(ctx, l, s.Topic), l.of.declarationProblems(s.Name)...)) {
			claim := mayBeStale(s)
			if v := l.sources[s.Topic]; v != nil && v.materialized() {
				claim = v.called() + " may not equal its SELECT"
			}
			notes = append(notes, warningPrefix+claim+": "+text)
		}
	}
	return notes
}

func mayBeStale(s sql.Source) string { return called(s) + " may be stale or wrong" }

// withUpstream adds the problems of a query's input topics to the reason for its state. found is from checkUpstream.
func (b *binder) withUpstream(ctx context.Context, found inputVerdicts, why string, topics []string) string {
	l := b.engine.lineage(nil)
	all := b.explainProblems(l, "", b.engine.problems(ctx, l, topics...))
	all = append(all, b.withheldInputs(found, upstream(topics, l.currentWriters), "the query")...)
	if why != "" {
		all = slices.Insert(all, 0, why)
	}
	return strings.Join(all, "; ")
}

// TopicWarnings says which of the topics that a caller may describe can be stale or wrong, and why. e may be nil. It may wait for
// other nodes.
//
// Unstable: it is for the Connect worker.
func TopicWarnings(ctx context.Context, e *Engine, who caller.Who, topics []string) (all []string) {
	if e == nil || len(topics) == 0 {
		return nil
	}
	a, l := e.requester(who), e.lineage(nil)
	for _, topic := range topics {
		if !a.may(access.Describe, topicNamed(topic)) {
			continue
		}
		for _, text := range a.explainProblems(l, topic, e.problems(ctx, l, topic)) {
			all = append(all, fmt.Sprintf("topic %s may be stale or wrong: %s", topic, text))
		}
	}
	if more := len(all) - maxProblems; more > 1 {
		all = append(all[:maxProblems], fmt.Sprintf("its topics have %d more warnings", more))
	}
	return all
}

// StaleQueries lists the ids of the queries that have a problem upstream, or a lasting warning of their own. e may be nil.
// It checks no permission, and may wait for other nodes.
//
// Unstable: it is for the node's health.
func StaleQueries(ctx context.Context, e *Engine) (ids []string) {
	if e == nil {
		return nil
	}
	l := e.lineage(nil)
	for _, q := range l.of.live(anyQuery) {
		h := e.hosting(q)
		_, why := e.withRebuild(q, Running, joinWarnings(e.deadLetterWarning(q, h), e.resumableWarnings(q, h, "")))
		if ctx.Err() == nil && (why != "" || len(e.problems(ctx, l, q.topics()...)) > 0) {
			ids = append(ids, q.ID)
		}
	}
	return ids
}
