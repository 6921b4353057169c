package statements

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/app"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

func (b *binder) show(s *syntax.Show) error {
	if err := b.draft.unreadable(); err != nil {
		b.remark("%v", err)
	}
	switch s.What {
	case "STREAMS", "TABLES":
		b.later(Kind(strings.ToLower(s.What)), func(ctx context.Context, r *Result) error {
			for _, source := range b.draft.allSources() {
				if source.Table == (s.What == "TABLES") && !source.plainView() && b.seesSource(source) {
					r.Sources = append(r.Sources, b.sourceReport(ctx, source, s.Extended))
				}
			}
			return nil
		})
	case "VIEWS", "MATERIALIZED VIEWS":
		b.later(Views, func(ctx context.Context, r *Result) error {
			for _, source := range b.draft.allSources() {
				if source.View != nil && (source.View.Materialized || s.What == "VIEWS") && b.seesSource(source) {
					r.Sources = append(r.Sources, b.sourceReport(ctx, source, s.Extended))
				}
			}
			return nil
		})
	case "TOPICS":
		b.later(Topics, b.listTopics)
	case "QUERIES":
		if b.engine.fileWaits.Load() {
			b.remark(fileWaitsWarning)
		}
		b.later(Queries, func(ctx context.Context, r *Result) error {
			r.Queries = slices.Concat(b.queryReports(ctx, b.draft.live(anyQuery), s.Extended), b.sessionReports(ctx))
			r.Notes = append(r.Notes, b.orphanedNotes(ctx)...)
			return nil
		})
	case "FUNCTIONS":
		b.step.result.Kind, b.step.result.Functions = Functions, b.functions()
	default:
		b.step.result.Kind, b.step.result.Properties = Properties, maps.Clone(b.properties)
	}
	return nil
}

func (b *binder) listTopics(_ context.Context, r *Result) error {
	for _, t := range b.port.Topics(b.who) {
		if !t.Internal && len(t.Partitions) > 0 {
			r.Topics = append(r.Topics, TopicReport{Name: t.Name, Partitions: len(t.Partitions), Replicas: len(t.Partitions[0].Replicas)})
		}
	}
	return nil
}

func (b *binder) functions() []FunctionReport {
	var all []FunctionReport
	for _, d := range expr.List(b.config.Functions) {
		all = append(all, FunctionReport{Name: d.Name, Aggregate: d.Aggregate, Signatures: d.Signatures, Description: d.Description})
	}
	return all
}

func (b *binder) describe(d *syntax.Describe) error {
	if d.Function {
		var names []string
		for _, f := range b.functions() {
			if names = append(names, f.Name); strings.EqualFold(f.Name, d.Name.Text) {
				b.step.result.Kind, b.step.result.Functions = Function, []FunctionReport{f}
				return nil
			}
		}
		return syntax.Errorf(d.Name.Pos, "there is no function %s%s", syntax.QuoteName(d.Name.Text), syntax.DidYouMean(d.Name.Text, names))
	}
	s := b.lookUp(d.Name)
	if s == nil {
		inferred, err := (&resolver{binder: b}).resolve(d.Name)
		if err != nil {
			return err
		}
		s = &source{Source: inferred, Statement: declaration(inferred)}
	}
	b.warnOfShadows(s)
	if s.plainView() { // a SELECT resolves these names itself
		b.warnOfInputs(s, s.View.Reads)
	}
	b.later(Source, func(ctx context.Context, r *Result) error {
		r.Sources = []SourceReport{b.sourceReport(ctx, s, d.Extended)}
		if d.Extended {
			r.Queries = b.queryReports(ctx, b.draft.live(func(q *query) bool { return q.reads(s.Name) || q.writes(s.Name) }), true)
		}
		return nil
	})
	return nil
}

func (b *binder) sourceReport(ctx context.Context, s *source, extended bool) SourceReport {
	r := SourceReport{
		Source: s.Source, Statement: s.statementWithTopic(), View: s.View != nil, Materialized: s.materialized(),
		Readers: b.ids(b.draft.live(func(q *query) bool { return q.reads(s.Name) || q.Views[s.Name] != "" })),
		Writers: b.ids(b.draft.live(func(q *query) bool { return q.writes(s.Name) })),
	}
	r.Name, r.Columns, r.Partitions = s.fullName(), visibleColumns(s.Source), b.partitions(s.Topic)
	if !b.seesStatement(s) {
		r.Statement = ""
	}
	if extended && !s.plainView() {
		r.Records, r.RecordsPerSecond = b.engine.traffic(ctx, s.Topic, r.Partitions)
	}
	return r
}

// seesStatement guards the text of a query, which reveals its inputs, and may contain literal values.
func (b *binder) seesStatement(s *source) bool {
	if !s.Derived || b.owns(s.owner) || b.may(access.Describe, theCluster) {
		return true
	}
	q := b.draft.producerOf(s.Name)
	return q != nil && b.seesQuery(q)
}

func visibleColumns(s sql.Source) []sql.Column {
	return slices.DeleteFunc(slices.Clone(s.Columns), func(c sql.Column) bool { return c.Hidden })
}

// traffic counts the offsets of a topic, in total and in the last minute, over the partitions that respond.
func (e *Engine) traffic(ctx context.Context, topic string, partitions int) (records int64, perSecond float64) {
	ctx, cancel := context.WithTimeout(ctx, transitionTimeout)
	defer cancel()
	at := func(ms int64) []client.OffsetAnswer {
		queries := make([]client.OffsetQuery, partitions)
		for p := range queries {
			queries[p] = client.OffsetQuery{Topic: topic, Partition: record.Partition(p), TimestampMs: ms}
		}
		answers, _ := e.ports.Client.Offsets(ctx, queries...)
		return answers
	}
	ends := at(client.TimestampLatest)
	since := func(from []client.OffsetAnswer) (n int64) {
		for p := range min(len(from), len(ends)) {
			if from[p].Err == nil && ends[p].Err == nil && from[p].Offset >= 0 {
				n += max(0, int64(ends[p].Offset-from[p].Offset))
			}
		}
		return n
	}
	return since(at(client.TimestampEarliest)), float64(since(at(e.ports.Now().Add(-time.Minute).UnixMilli()))) / time.Minute.Seconds()
}

// queryReports describes the queries that the principal may see.
func (b *binder) queryReports(ctx context.Context, queries []*query, extended bool) []QueryReport {
	apps := map[string]app.Report{}
	for _, r := range b.ports.Port.Apps(engineCaller) {
		apps[r.Name] = r
	}
	var all []QueryReport
	var inputs []string
	queries = slices.DeleteFunc(slices.Clone(queries), func(q *query) bool { return !b.seesQuery(q) })
	for _, q := range queries {
		inputs = append(inputs, q.topics()...)
	}
	found := b.engine.checkUpstream(ctx, inputs)
	for _, q := range queries {
		r := QueryReport{
			ID: q.ID, Statement: q.Statement, Owner: q.owner.Name, App: q.App, Sources: b.draft.namesOf(q.Reads),
			Sink: b.draft.nameOf(q.Sink.Name), Topic: q.Sink.Topic, DeadLetters: q.App + "-dead-letter",
		}
		h := b.engine.hosting(q)
		r.State, r.Why = stateOf(q, h, apps[q.App])
		r.State, r.Why = b.engine.withRebuild(q, r.State, cmp.Or(r.Why, b.hideConnectors(b.engine.deadLetterWarning(q, h))))
		if topic := b.engine.lostTopic(q); topic != "" {
			r.State, r.Why = Failing, "topic "+topic+" was deleted, so the view has wrong rows; create the view again"
		}
		r.Why = joinWarnings(r.Why, b.hideConnectors(b.engine.resumableWarnings(q, h, r.Why)))
		r.Why, r.Degraded = b.withShadows(b.withUpstream(ctx, found, r.Why, q.topics()), q), apps[q.App].Degraded
		r.Why = b.withLeft(ctx, r.Why, q)
		if !b.owns(q.owner) {
			r.Degraded = r.Degraded.Public()
		}
		if extended && h != nil && h.plan != nil {
			r.draw(h.plan)
			b.engine.measure(ctx, &r, h)
		}
		all = append(all, r)
	}
	return all
}

func (e *Engine) measure(ctx context.Context, r *QueryReport, h *hosted) {
	ctx, cancel := context.WithTimeout(ctx, transitionTimeout)
	defer cancel()
	d, _ := e.ports.Port.DescribeApp(ctx, engineCaller, h.App, false) // a query that is not running has no metrics
	r.LagRecords, r.Failures = d.LagRecords, h.failures.list()
	for _, t := range d.Tasks {
		r.Late, r.Skipped = r.Late+t.Late, r.Skipped+t.Skipped
		r.Unmatched, r.Misplaced = r.Unmatched+t.Unmatched, r.Misplaced+t.Misplaced
		if t.Clock != nil {
			r.Watermarks = append(r.Watermarks, Watermark{Task: t.Task.Task, TimeMs: t.Clock.StreamTimeMs, HeldBy: t.Clock.HeldBy.String()})
		}
	}
}

func (b *binder) sessionReports(ctx context.Context) []QueryReport {
	var all []QueryReport
	var inputs [][]string
	for _, l := range b.engine.sessions.List() {
		if b.hasSession(l, access.Describe) {
			var topics []string
			for _, name := range l.Sources {
				if s := b.draft.sources[fold(name)]; s != nil {
					name = s.Topic
				}
				topics = append(topics, name)
			}
			all = append(all, QueryReport{
				ID: l.ID, Statement: l.Statement, Push: true, State: Running, Owner: l.Owner, Sources: l.Sources,
			})
			inputs = append(inputs, topics)
		}
	}
	found := b.engine.checkUpstream(ctx, slices.Concat(inputs...))
	for i := range all {
		all[i].Why = b.withUpstream(ctx, found, "", inputs[i])
	}
	return all
}
