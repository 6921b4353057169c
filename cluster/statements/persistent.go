package statements

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/dataflow"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// A planned statement is a candidate. If its name already has a query, the candidate replaces that in the first way
// that applies:
//
//  1. Keep: it defines the same materialized view. The stored query stays, so a script can be run twice.
//  2. Follow: it has the same state and compatible records. It takes the old application, with its offsets, its state
//     and its topic.
//  3. Take over: it is a view with compatible records, and other queries read it or it is rebuilt automatically. It
//     starts with an empty state in the old topic (takeover.go).
//  4. Beside: it starts with an empty state in a topic of its own. The old query runs on until the new one has caught
//     up, and the name moves then (maintenance.go).
//
// For example, the first query of a cluster counts orders by id, as application sql-totals-1 into topic totals. A
// CREATE OR REPLACE that counts by region has another state, so it runs as sql-totals-2 into topic totals-2. Until it
// has caught up, totals means the old topic.
//
// Special cases:
//   - A replacement that still catches up is terminated by the next one, so a name has at most two queries.
//   - If other queries use the source, only a materialized view may start anew, because only its readers are built
//     again (rebuild.go).
//   - A view always starts anew if one of its topics was deleted, or if it has skipped records that a truncation may
//     cover (superseded.go).
//   - A paused query stays paused in 1 and 2. One that a record has stopped runs again, since the statement may be the
//     remedy.
//   - A headless file is bound against an empty draft, so it replaces nothing. Its queries inherit from the previous
//     start by 1 or 2.

func (r recipe) options() sql.Options {
	return r.Settings.options(sql.Options{App: r.App, Latest: r.Latest, Topic: r.Topic, Revision: r.Revision})
}

func (r recipe) source(n syntax.Name) (sql.Source, error) {
	if s, ok := named(r.Inputs, n); ok {
		return s, nil
	}
	return sql.Source{}, syntax.Errorf(n.Pos, "the query was not made with %s", syntax.QuoteName(n.Text))
}

// candidate is a query that is not in the draft yet.
type candidate struct {
	query
	program *program
	env     sql.Env
	isNew   bool // it continues no query of this cluster; see claimApp
}

// revise gives a new query its settings, and the newest revision that all nodes compile alike.
func (b *binder) revise(r *recipe) error {
	r.Settings = b.settings()
	err := b.ports.KnowRevisions()
	switch {
	case err == nil:
		r.Revision = sql.NewestRevision
	case r.Settings != settings{}: // a node of 0.2.0 would run the query without them
		return notYet{err}
	}
	return nil
}

// planLike gives a candidate the revision and source definitions of an existing query, if its state then stays the same.
func (n *candidate) planLike(old *query) {
	r := n.recipe
	r.Revision = old.Revision
	r.Inputs = slices.Clone(r.Inputs)
	for i, s := range r.Inputs {
		was, _ := named(old.Inputs, syntax.Name{Text: s.Name})
		r.Inputs[i].Hashed = was.Hashed
	}
	if p, err := r.compile(n.env, dataflow.Cluster{}); err == nil && p.State == old.State {
		n.recipe = r
		n.State = p.State
		n.program = p
	}
}

// writeTo overrides the output topic of a query.
func (q *query) writeTo(topic string) {
	q.Topic = topic
	q.Sink.Topic = topic
}

// follow makes a candidate continue an existing query, with its application and its topic.
func (q *query) follow(old *query) {
	q.ID = old.ID
	q.App = old.App
	q.SinkPartitions = old.SinkPartitions
	q.writeTo(old.Sink.Topic)

	// How far the application has got.
	q.Filling = old.Filling
	q.Takeover = old.Takeover
	q.Trails = old.Trails
	q.PromotedMs = old.PromotedMs

	// What is known about the records that it has read.
	q.TopicIDs = old.TopicIDs
	q.TableIDs = old.TableIDs
	q.TruncatedMs = old.TruncatedMs
	q.Cleaned = old.Cleaned
	q.Starts = old.Starts

	// The warnings about the rows that it has written, which stay in the topic.
	q.Failed = old.Failed
	q.Misread = old.Misread
	q.Misfits = old.Misfits
	q.Trimmed = old.Trimmed
	q.Replayed = old.Replayed
	q.Inexact = old.Inexact
}

// canFollow returns why a candidate cannot continue an existing query, or "". It may change a legacy candidate to the
// revision of that query.
func (n *candidate) canFollow(old *query) string {
	if n.State != old.State && n.Planner == legacyPlanner {
		n.planLike(old)
	}
	sameState := n.State == old.State && n.Planner == old.Planner && n.Materialized == old.Materialized
	if !sameState {
		return "keeps another state"
	}
	if n.Materialized && !n.samePlan(old) { // the rows that it has written would stay
		return "selects other rows"
	}
	for _, s := range n.Inputs {
		was, ok := named(old.Inputs, syntax.Name{Text: s.Name})
		resized := ok && was.Partitions != s.Partitions
		if resized && len(n.program.Topology.Graph().Stores) > 0 { // a key's state would be in another task than its records
			return "reads another number of partitions"
		}
	}
	sink := n.Sink
	if n.Named != "" && n.Named == old.Named { // it names the same topic, although the old query may write one beside that
		sink.Topic = old.Sink.Topic
	}
	return unlike(old.Sink, sink)
}

// derive binds CREATE … AS or CREATE MATERIALIZED VIEW. c has the name and the properties of st.
func (b *binder) derive(st syntax.Statement, c *syntax.Create, was *source) error {
	n, err := b.planPersistent(st, c.Name, syntax.Name{}, declareAlways)
	if err != nil {
		return err
	}
	name := b.asCreated(n.made()).called()
	if n.reads(c.Name.Text) {
		return syntax.Errorf(c.Name.Pos, "%s would read itself; give it another name", name)
	}
	var old *query
	if b.before != nil {
		b.inherit(n, b.before.producerOf(c.Name.Text))
	} else if was != nil {
		if old, err = b.replace(n, c, was); err != nil {
			return err
		}
	}
	needsEmptyTopic := n.Materialized && n.Takeover == nil && !b.draft.gave(n.App) // it neither continues nor sweeps other rows
	if needsEmptyTopic {
		if err := b.startView(n, c); err != nil {
			return err
		}
	}
	if was != nil && old == nil { // it replaces a source without a query, for which replace has checked nothing
		if err := b.usersFollow(was.Source, n.Sink); err != nil {
			return err
		}
	}
	if err := b.claimOutput(n, was == nil); err != nil {
		return err
	}
	if err := b.needName(n.made(), c.Name.Pos); err != nil {
		return err
	}
	createsTopic := b.partitions(n.Sink.Topic) == 0
	existedBefore := b.existedBefore(n.Sink.Topic)
	if err := b.place(c, &n.Sink); err != nil {
		return err
	}
	if n.Materialized && createsTopic {
		acceptAnyRow(b.step.topics[len(b.step.topics)-1])
	}
	if err := b.enter(n); err != nil {
		return err
	}
	b.register(n.Sink)
	if err := b.leaveTopic(n, was); err != nil {
		return err
	}
	b.leaveDeadLetters(n, old)
	switch {
	case n.Beside:
		b.say("query %s runs beside %s into topic %s; when it has caught up, %s is that topic", n.ID, old.ID, n.Sink.Topic, name)
		return b.readersFollow(n.made()) // the name keeps its old source
	case old != nil && old.App != n.App:
		b.say("%s is replaced; query %s builds it again in topic %s", name, n.ID, n.Sink.Topic)
	case old != nil:
		b.say("%s is replaced; query %s goes on with its state", name, n.ID)
	default:
		b.say("%s is made; query %s writes it to topic %s", name, n.ID, n.Sink.Topic)
		if existedBefore && !n.Materialized {
			b.remark("topic %s was there already: the records that it has belong to %s too", n.Sink.Topic, name)
		}
	}
	b.define(n.made())
	return b.readersFollow(n.made())
}

// replace decides how a candidate replaces a source, and returns the query that produces the source, if any.
func (b *binder) replace(n *candidate, c *syntax.Create, was *source) (*query, error) {
	for _, q := range b.draft.producersOf(was.Name) {
		if err := b.needToEnd(q); err != nil {
			return nil, err
		}
		if q.Beside {
			b.draft.endFor(q, b.rebuilds != nil)
			b.remark("query %s had not caught up, and is terminated; its topic %s stays, and its consumers get nothing more", q.ID, q.Sink.Topic)
		}
	}
	old := b.draft.producerOf(was.Name)
	if old == nil {
		return nil, nil
	}
	n.Rebuilt = b.rebuilds != nil
	lostTopic := b.engine.lostTopic(old) != ""
	mayKeep := !lostTopic && !old.stoppedByRecord() && !b.dropsState
	if mayKeep && n.repeats(old) {
		n.keep(old)
		return old, nil
	}
	why := n.canFollow(old)
	if lostTopic {
		why = "has a topic that was deleted"
	} else if b.dropsState {
		why = "has skipped records"
	}
	if why == "" {
		n.follow(old)
		if !old.stoppedByRecord() { // otherwise it tries the record again
			n.Paused = old.Paused
		}
		return old, b.usersFollow(was.Source, n.Sink)
	}
	if err := b.startAnew(n, c, was, old, why); err != nil {
		return nil, err
	}
	return old, nil
}

// stoppedByRecord reports whether a query is paused because it cannot process a record.
func (q *query) stoppedByRecord() bool { return strings.HasPrefix(q.Paused, stoppedPrefix) }

// startAnew does 3 or 4 for a candidate that cannot follow the query old. why is the reason for that.
func (b *binder) startAnew(n *candidate, c *syntax.Create, was *source, old *query, why string) error {
	hasUsers := len(b.draft.users(was.Name)) > 0
	if hasUsers && (!n.Materialized || !b.canRebuild()) {
		return b.cannotFollow(was.Source, why+", so it has to begin anew in a topic of its own")
	}
	if err := b.needHistory(n, why); err != nil {
		return err
	}
	if err := b.viewsFollow(n.made()); err != nil {
		return err
	}
	prefersOldTopic := hasUsers || n.Rebuilt
	if prefersOldTopic && b.takeOver(n, c, old) {
		return nil
	}
	n.Beside = true
	if n.namesTopicOf(old) {
		n.writeTo(topicBeside(n.Named, b.draft.given+1))
	}
	// An automatic rebuild cannot name another topic, so startView finds it an unused one.
	topicIsTaken := !n.Rebuilt && b.may(access.Describe, topicNamed(n.Sink.Topic)) && b.existedBefore(n.Sink.Topic)
	if topicIsTaken {
		return fault.New(fault.TopicAlreadyExists, "%s %s, so it has to begin anew in a topic of its own, and topic %s is there already",
			was.called(), why, n.Sink.Topic).WithHint("name a new one with KAFKA_TOPIC")
	}
	b.remark("the new query %s, so it begins anew; topic %s stays, and is not written any more once the name has moved", why, was.Topic)
	return nil
}

// namesTopicOf reports whether a candidate's statement names the topic that an existing query names, or the one that it
// writes.
func (n *candidate) namesTopicOf(old *query) bool {
	return n.Named == old.Named || n.Named == old.Sink.Topic
}

// inherit lets a query of a headless file continue the previous start's query, if they are compatible.
func (b *binder) inherit(n *candidate, old *query) {
	unclaimed := old != nil && b.draft.queries[old.App] == nil // no earlier statement of the file has inherited it
	if !unclaimed || b.engine.lostTopic(old) != "" {
		return
	}
	switch {
	case n.unchangedFrom(old): // the stored plan stays, even if this build would plan it differently
		stored := *old
		stored.Latest = n.Latest
		stored.Settings = n.Settings
		stored.Paused = ""
		stored.owner = b.owner
		n.query = stored
	case n.repeats(old):
		n.keep(old)
		n.Paused = ""
	case n.canFollow(old) == "":
		n.follow(old)
	}
}

// unchangedFrom reports whether a candidate has the text, the dialect and the inputs of an existing query.
func (n *candidate) unchangedFrom(old *query) bool {
	return old.Statement == n.Statement && old.Dialect == n.Dialect && sameSources(old.Inputs, n.Inputs) && maps.Equal(old.Views, n.Views)
}

// sameSources ignores the fields that describe a source's topic, and not its declaration.
func sameSources(a, b []sql.Source) bool {
	return slices.EqualFunc(a, b, func(a, b sql.Source) bool {
		a.Partitions = b.Partitions
		a.Hashed = b.Hashed
		return reflect.DeepEqual(a, b)
	})
}

// enter adds a candidate to the draft, if it may run. claimApp comes first. It compiles the candidate from what will be stored,
// as every node will, so the permissions and limits are checked on the graph that runs.
func (b *binder) enter(n *candidate) error {
	b.pinView(n)
	p, err := n.compile((&resolver{binder: b}).env(), b.engine.cluster(n.App))
	if err != nil {
		return fmt.Errorf("the query cannot be compiled from what would be stored: %v", err)
	}
	g := p.Topology.Graph()
	for _, r := range permissionsToRun(&n.query, g) {
		if err := b.need(r.op, topicNamed(r.topic)); err != nil {
			return err
		}
	}
	for _, topic := range ownTopics(g) {
		if err := b.needCreate(topic); err != nil {
			return err
		}
	}
	for _, topic := range n.topics() {
		if b.draft.leadsTo(n.Sink.Topic, topic) {
			return fault.New(fault.InvalidRequest, "what the query writes to topic %s would come back to it in topic %s, for ever",
				n.Sink.Topic, topic).WithHint("write into another stream")
		}
	}
	if err := b.withinLimits(n, g); err != nil {
		return err
	}
	if b.ports.OnlyKnownTopics && b.partitions(g.DeadLetter) == 0 {
		b.step.topics = append(b.step.topics, broker.NewTopic{Name: g.DeadLetter, Partitions: 1, Replicas: -1})
	}
	if n.isNew { // one that continues has kept these facts
		b.draft.given = max(b.draft.given+1, appNumber(n.App))
		b.engine.noteCreation(b.sampler.ctx, &n.query)
		n.TableIDs = b.engine.tableIDs(&n.query)
		n.TruncatedMs = b.engine.truncatedMs(b.sampler.ctx, &n.query)
	}
	if b.dialect == syntax.Postgres && !n.Materialized {
		b.remark("unlike in PostgreSQL, this SELECT goes on as query %s, with ksqlDB's joins and groups; TERMINATE ends it", n.ID)
	}
	b.draft.queries[n.App] = &n.query
	b.step.result.QueryID = n.ID
	b.step.started = []string{n.App}
	b.step.change.detail = fmt.Sprintf("query %s reads %v and writes topic %s", n.ID, n.topics(), n.Sink.Topic)
	return nil
}

func (b *binder) withinLimits(n *candidate, g *plan.Graph) error {
	limits := b.config.Limits
	if others := b.draft.live(func(q *query) bool { return q.App != n.App }); len(others) >= limits.Queries {
		return fault.New(fault.PolicyViolation, "there are %d persistent queries already, and sql-max-queries is %d",
			len(others), limits.Queries).
			WithHint("TERMINATE one, or raise sql-max-queries")
	}
	if b.before != nil && b.before.queries[n.App] != nil {
		return nil // a node must start even if a query's topic has gained partitions
	}
	internal, err := plan.Partitions(g, b.partitions)
	if err != nil {
		return err
	}
	tasks := 0
	for _, sub := range g.Subs {
		most := 0
		for _, topic := range sub.SourceTopics() {
			most = max(most, cmp.Or(internal[topic], b.partitions(topic)))
		}
		tasks += most
	}
	if tasks > limits.Tasks {
		return fault.New(fault.PolicyViolation, "the query would have %d tasks, and sql-query-tasks is %d", tasks, limits.Tasks).
			WithHint("read topics with fewer partitions, split the query, or raise sql-query-tasks")
	}
	return b.roomForTasks(n, g)
}
