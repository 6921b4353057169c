package statements

// A query stores its inputs as they were when it was planned. One rule keeps views right: a materialized view whose inputs differ from the
// catalog's is replaced by its own statement, with its owner's permissions, once those inputs have settled. For example:
//
//  1. the table orders gets another key, and its declaration follows;
//  2. the view big, which selects from orders, is outdated. Its rows get another key, so it is built beside its old topic;
//  3. when it has caught up, the name moves, and the view total over big is outdated. Its key stays, so it keeps its topic (takeover.go);
//  4. the views over total are not outdated. They read its changes as always.
//
// Each step is one change of the catalog, and the next is derived from the catalog alone, so any node can go on after a crash. A new plan
// has the current inputs, so a change causes one rebuild. A view that cannot be planned keeps its query, and stores why.
//
// Special cases:
//   - A view waits while an input is outdated or being replaced. Otherwise it would be built again once for each step
//     upstream.
//   - A view that a user has paused waits for RESUME. One that a record has stopped does not, since the new plan may be
//     the remedy.
//   - A view that is Stuck is tried again only when the catalog changes, or after longestRound.
//   - If a topic has lost the history for a rebuild, but the inputs have only gained enum labels, the view goes on with
//     its plan.
//   - Nothing is rebuilt on a headless node, whose file decides, or before the upgrade of the cluster is complete.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/sql"
	"github.com/millstream-io/millstream/topology/sql/expr"
	sqlsource "github.com/millstream-io/millstream/topology/sql/source"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// followInterval is how often a node looks for changed tables, and repeats a step of a rebuild that has failed.
const followInterval = time.Second

// errLostHistory is wrapped by the error for a view that would be built from a part of its input.
var errLostHistory = errors.New("has lost its oldest records")

// watch calls step at each change of the metadata until Stop, and after followInterval while step returns true or fails.
func (e *Engine) watch(step func() (again bool, _ error)) {
	for {
		_, changed := e.catalog()
		again, err := func() (_ bool, err error) {
			defer e.contain(&err)
			return step()
		}()
		if err != nil && e.ctx.Err() == nil {
			e.ports.Logger.Debug("rebuild of views is tried again", "err", err)
		}
		var due <-chan time.Time
		if again || err != nil {
			due = time.After(followInterval)
		}
		select {
		case <-e.ctx.Done():
			return
		case <-changed:
		case <-due:
		}
	}
}

// describePace backs off while the same changes cannot be followed, because each attempt queries all databases.
type describePace struct {
	shapes map[string]string
	at     time.Time
	delay  time.Duration
}

func (p *describePace) due(shapes map[string]string, now time.Time) bool {
	if !maps.Equal(shapes, p.shapes) {
		p.delay = 0
	} else if now.Sub(p.at) < p.delay {
		return false
	}
	*p = describePace{shapes, now, min(max(2*p.delay, followInterval), longestRound)}
	return len(shapes) > 0
}

// followChanges runs until Stop. It is apart from the maintenance loop, because a database may be slow.
func (e *Engine) followChanges() {
	var retriedAt, sampledAt time.Time
	var pace describePace
	var seen *lineage
	e.watch(func() (bool, error) {
		var err error
		if pace.due(e.changedShapes(e.ctx), time.Now()) {
			err = e.followTables(e.ctx)
		}
		if time.Since(sampledAt) >= externalInterval {
			err = errors.Join(err, e.compareExternal(e.ctx, slices.Collect(maps.Keys(e.lineage(nil).captured))))
			sampledAt = time.Now()
		}
		l := e.lineage(nil)
		retry := l != seen || time.Since(retriedAt) >= longestRound
		if retry {
			seen = l
			retriedAt = time.Now()
		}
		err = errors.Join(err, e.rebuildSuperseded(e.ctx, l.of.live((*query).readsCapturedTables)))
		outdated := l.of.live(func(q *query) bool { return l.outdated(q) != "" })
		again := len(l.captured) > 0 || len(outdated) > 0 // a table of a database changes without a change of the metadata
		return again, errors.Join(err, e.rebuildOutdated(e.ctx, retry))
	})
}

// rebuildOutdated starts the rebuilds that are due. With retry, it also tries those that were rejected.
func (e *Engine) rebuildOutdated(ctx context.Context, retry bool) (err error) {
	l := e.lineage(nil)
	if l.of.unreadable() != nil || !e.rebuildsViews() {
		return nil
	}
	due := func(q *query) bool {
		if q.Stuck != "" {
			return retry
		}
		return l.outdated(q) != ""
	}
	for _, q := range l.of.live(due) {
		err = errors.Join(err, e.change(ctx, func(draft *catalog) error { return e.rebuild(ctx, draft, q.App) }))
	}
	return err
}

// rebuildsViews reports whether outdated views are built again automatically.
func (e *Engine) rebuildsViews() bool {
	return e.config.Headless == "" && e.ports.KnowDatabaseTypes() == nil
}

// awaitsResume reports whether a query is paused for another reason than a record that it cannot process.
func (q *query) awaitsResume() bool { return q.Paused != "" && !q.stoppedByRecord() }

// rebuild takes the next step for one query. It binds against a copy of the draft, so that a rejected rebuild changes
// only Stuck.
func (e *Engine) rebuild(ctx context.Context, draft *catalog, app string) error {
	q := draft.queries[app]
	if q == nil || q.Ended {
		return nil
	}
	why := draft.outdated(q)
	if why == "" { // the input has changed back
		draft.update(q, func(q *query) { q.Stuck = "" })
		return nil
	}
	if q.awaitsResume() || draft.rebuildWaits(q) {
		return nil
	}
	b := e.rebuilder(e.sampler(ctx), draft.draft(), q)
	s, err := b.bindAgain()
	if err == nil {
		err = e.prepare(ctx, b.requester, s, false)
	}
	switch {
	case err == nil:
		*draft = *b.draft
		draft.update(draft.queries[s.started[0]], func(next *query) { next.Caveat = cmp.Or(b.newWarning(s.result.Notes), q.Caveat) })
		e.ports.Logger.Info("view is built again", "query", q.ID, "app", q.App, "why", why)
	case mayPass(ctx, err):
		return err
	case errors.Is(err, errLostHistory) && draft.acceptLabels(q):
	default:
		draft.update(q, func(q *query) { q.Stuck = cmp.Or(q.Stuck, clip(err.Error())) }) // another text each time would never settle
	}
	return nil
}

// mayPass reports whether a rebuild that has failed with err is worth another attempt.
func mayPass(ctx context.Context, err error) bool {
	retryable := codeOf(err, 0).Retryable() && !errors.Is(err, fault.UnknownTopicOrPartition)
	return ctx.Err() != nil || retryable || errors.Is(err, errTopicAppeared)
}

// newWarning returns a warning of a rebuild that the view's creator cannot have got, such as one about a new collation, or "".
func (b *binder) newWarning(notes []string) string {
	b.step = &step{}
	if was, err := b.rebuilds.inflated(); err == nil {
		r := &resolver{binder: b}
		_, _ = b.warnOfInexact(was.Plan, r.bindEnv().Scope, true) // after an error, all warnings count as new
		r.warnOfKeylessJoins(was.Plan)
		b.warnOfClock(was, r.env())
	}
	for _, note := range notes {
		if warning, ok := strings.CutPrefix(note, warningPrefix); ok && !slices.Contains(b.step.result.Notes, note) {
			return warning
		}
	}
	return ""
}

// update replaces a query by an edited copy.
func (c *catalog) update(q *query, edit func(*query)) {
	edited := *q
	edit(&edited)
	c.queries[q.App] = &edited
}

// acceptLabels lets a view go on with its plan, if its inputs have only gained enum labels.
func (c *catalog) acceptLabels(q *query) bool {
	next := *q
	next.Inputs = slices.Clone(q.Inputs)
	next.Stuck = ""
	for i, was := range next.Inputs {
		if now := c.sources[fold(was.Name)]; now != nil {
			next.Inputs[i] = withAddedLabels(was, now.Source)
		}
	}
	if c.outdated(&next) != "" {
		return false
	}
	c.queries[q.App] = &next
	return true
}

// rebuildWaits reports whether a query has a replacement already, or an input that is about to change.
func (c *catalog) rebuildWaits(q *query) bool {
	hasReplacement := !q.Beside && len(c.producersOf(q.Sink.Name)) > 1
	changing := func(p *query) bool {
		replaces := p.Beside || p.Takeover != nil
		return replaces || c.needsRebuild(p)
	}
	return hasReplacement || slices.ContainsFunc(q.Reads, func(name string) bool { return slices.ContainsFunc(c.producersOf(name), changing) })
}

// needsRebuild reports whether a query is outdated, and no rebuild of it has been rejected.
func (c *catalog) needsRebuild(q *query) bool { return q.Stuck == "" && c.outdated(q) != "" }

// rebuilder returns a binder that acts for the owner of a query.
func (e *Engine) rebuilder(s *sampler, draft *catalog, q *query) *binder {
	a := e.requester(engineCaller)
	a.owner = q.owner
	a.absent = true
	b := e.binder(a, s, draft, Request{})
	b.rebuilds = q
	return b
}

// bindAgain replaces the query of a rebuilder by its own statement. After an error, the draft must be discarded.
func (b *binder) bindAgain() (*step, error) {
	q := b.rebuilds
	if !q.Materialized {
		return nil, errors.New("only a materialized view is built again")
	}
	if topic := b.engine.lostTopic(q); topic != "" {
		return nil, fmt.Errorf("topic %s was deleted", topic)
	}
	st, err := q.made().statement()
	if err != nil {
		return nil, err
	}
	st.OrReplace = true
	st.IfNotExists = false
	s, err := b.bind(st)
	if err != nil {
		return nil, cmp.Or(b.cause, err)
	}
	next := b.draft.queries[s.started[0]]
	if b.draft.replacedPlainView(q) == "" { // a user who has replaced a plain view wants its new meaning
		err = sameMeaning(q, next)
	}
	if err == nil && b.draft.outdated(next) != "" { // it would be built again without end
		err = errors.New("its new plan would be outdated too")
	}
	return s, err
}

// sameMeaning rejects a new plan whose names have found other things. With *, or in a subquery, a lost column is no error of the text.
func sameMeaning(old, next *query) error {
	uses := old.columnUses()
	for _, now := range next.Inputs {
		i := slices.IndexFunc(old.Inputs, func(s sql.Source) bool { return s.Name == now.Name || s.Topic == now.Topic })
		if i < 0 {
			return fmt.Errorf("it would now read %s", called(now))
		}
		for _, c := range visibleColumns(old.Inputs[i]) {
			if !hasColumn(now, c.Name) && uses(old.Inputs[i].Name, c.Name) {
				return fmt.Errorf("it uses column %s", syntax.QuoteName(c.Name))
			}
		}
	}
	return nil
}

// asPlanned hides from a rebuild the columns that a source has gained, and keeps the order of the others. So * means what it did, as in
// PostgreSQL, and no name becomes ambiguous.
func (b *binder) asPlanned(s sql.Source) sql.Source {
	if b.rebuilds == nil || b.draft.replacedPlainView(b.rebuilds) != "" {
		return s
	}
	i := slices.IndexFunc(b.rebuilds.Inputs, func(was sql.Source) bool {
		sameTable := isCaptured(s) && was.Topic == s.Topic // it may have several declarations
		return was.Name == s.Name || sameTable
	})
	if i < 0 {
		return s
	}
	was := visibleColumns(b.rebuilds.Inputs[i])
	place := func(c sql.Column) int {
		return slices.IndexFunc(was, func(w sql.Column) bool { return w.Name == c.Name })
	}
	s.Columns = slices.Clone(s.Columns)
	for i, c := range s.Columns {
		s.Columns[i].Hidden = c.Hidden || place(c) < 0
	}
	isJSON := s.ValueFormat == sqlsource.JSONFormat && s.KeyFormat == sqlsource.JSONFormat
	if isCaptured(s) || isJSON { // fields are found by name; as a uint, the place -1 of a new column sorts last
		slices.SortStableFunc(s.Columns, func(a, b sql.Column) int { return cmp.Compare(uint(place(a)), uint(place(b))) })
	}
	return s
}

// keepsEarlierTypes reports whether a rebuild, planned as by release 0.3.0, loses none of its database's types.
func (b *binder) keepsEarlierTypes(n *candidate) bool {
	uses := n.columnUses()
	return b.rebuilds != nil && !slices.ContainsFunc(n.Inputs, func(s sql.Source) bool {
		matters := func(c sql.Column) bool { return c.Key || uses(s.Name, c.Name) }
		return slices.ContainsFunc(s.Columns, func(c sql.Column) bool { return expr.HasRules(c.Type) && matters(c) })
	})
}

// canRebuild reports whether the readers of a source will follow its replacement.
func (b *binder) canRebuild() bool { return b.before == nil && b.ports.KnowDatabaseTypes() == nil }

// readersFollow rejects the replacement of a source unless all that it outdates can be built again. It rehearses that on a copy of the
// draft, in which every query catches up at once.
func (b *binder) readersFollow(next *source) error {
	if b.rebuilds != nil || len(b.draft.users(next.Name)) == 0 {
		return nil
	}
	after := b.draft.draft()
	topics := maps.Clone(b.topics)
	settle := func(s *step) {
		for _, t := range s.topics {
			topics[t.Name] = int(t.Partitions)
		}
		for _, q := range after.live((*query).catchingUp) {
			after.promote(q, q.TopicIDs)
		}
	}
	settle(b.step)
	after.redefine(new(*next))
	for _, q := range after.live(anyQuery) {
		// What was outdated before counts as Stuck, so that it cannot fail this statement.
		after.update(q, func(q *query) { q.Stuck = b.engine.lineage(nil).of.outdated(q) })
	}
	for {
		due := after.live(func(q *query) bool { return after.needsRebuild(q) && !after.rebuildWaits(q) })
		if len(due) == 0 {
			return nil
		}
		q := due[0]
		r := b.engine.rebuilder(b.sampler, after, q)
		r.topics = topics
		r.formats = b.formats
		why := after.outdated(q)
		switch s, err := r.bindAgain(); {
		case err == nil:
			b.remark("%s will be built again", b.shown(q.made()))
			b.step.left = append(b.step.left, s.left...)
			settle(s)
		case errors.Is(err, errLostHistory) && b.properties[partialReplace] == "true":
			b.remark("warning: %s has lost a part of its input, and stops following until it is replaced too", b.shown(q.made()))
			after.update(q, func(q *query) { q.Stuck = why })
		case !b.seesQuery(q): // the error must not reveal the query
			return withState(hasDependents, fault.New(fault.PolicyViolation, "a query of another user cannot follow this change of %s",
				next.called()).WithHint("keep the key and the columns, or make the new one under another name"))
		default:
			return withState(hasDependents, fault.New(fault.PolicyViolation, "query %s cannot follow when %s: %v", q.ID, why, err).
				WithHint("replace or DROP that first, or make the new one under another name"))
		}
	}
}

// rebuildProblem returns one without a text unless a query is outdated.
func (e *Engine) rebuildProblem(l *lineage, q *query) problem {
	p := problem{topic: q.Sink.Topic, query: q, detail: l.outdated(q)}
	switch {
	case p.detail == "":
		p.detail = l.goneColumn(q)
		if p.detail != "" {
			p.what = "uses a column that has gone"
			p.stopped = true
		}
	case q.Stuck != "" || !e.rebuildsViews():
		p.what = "cannot follow a change of what it reads; run CREATE OR REPLACE for it"
		p.stopped = true
		p.detail = strings.TrimSuffix(p.detail+": "+q.Stuck, ": ")
	case q.awaitsResume():
		p.what = "is paused"
		p.stopped = true
	default:
		p.what = "is being built again"
	}
	return p
}
