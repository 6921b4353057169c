package statements

// A mirror of another Millstream cluster copies the results, offsets and changelogs of its queries, but not their statements. Each
// cluster counts its own queries, so equal numbers mean nothing; the identity in a group's offsets tells whose they are. For a new query
// into x, the group sql-x-7 of the other cluster, which has written topic x or x-7, is:
//
//	its output topic         the new query
//	is no copy               begins anew, under a number that has no copied group or topic
//	is still mirrored        is rejected: it could not write, and its offsets would no longer be copied
//	is a promoted copy       resumes as sql-x-7 in that topic, if that is the only group with its identity; otherwise it is rejected, since
//	                         it would write its rows a second time
//
// A wrong state stays wrong. So the user must name a group that has no identity, or whose offsets may not fit its topics.

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The values of mirrorResume, besides the name of a group.
const (
	resumeAuto = "auto"
	resumeAll  = "all"
	resumeNone = "none"
)

func setResume(value string) string { return fmt.Sprintf("SET '%s' = '%s'", mirrorResume, value) }

// claimOutput is claimApp for a CREATE, with the checks of its topic. mayMove lets it take a topic beside the one that it names.
func (b *binder) claimOutput(n *candidate, mayMove bool) error {
	check := func() error {
		if err := b.need(access.Write, topicNamed(n.Sink.Topic)); err != nil {
			return err
		}
		return b.writable(n.Sink.Topic, n.Sink.Name)
	}
	topic := n.Sink.Topic
	if err := check(); err != nil {
		return err
	}
	if err := b.claimApp(n, mayMove); err != nil || n.Sink.Topic == topic {
		return err
	}
	return check()
}

// claimApp decides on the application of a candidate, unless that continues a query of this cluster.
func (b *binder) claimApp(n *candidate, mayMove bool) error {
	if n.isNew = !b.draft.gave(n.App); !n.isNew {
		return nil
	}
	copied := b.copies()
	if len(copied) == 0 {
		return nil
	}
	if m := copied[n.Sink.Topic]; m != nil && m.Promotion == nil {
		return notYet{copied.unpromoted(n.Sink.Topic)}
	}
	ctx, cancel := context.WithTimeout(b.sampler.ctx, requestTime)
	defer cancel()
	groups, err := b.copiedQueries(ctx, n, copied)
	if err != nil {
		return err
	}
	resumed := false
	if !n.Materialized && b.properties[mirrorResume] != resumeNone {
		if resumed, err = b.resume(ctx, n, copied, groups, mayMove); err != nil {
			return err
		}
	}
	if m := copied[n.Sink.Topic]; m != nil {
		n.PromotedMs = m.Promotion.TimeMs
	}
	b.warnOfUnresumed(n, copied, groups)
	for !resumed && (slices.ContainsFunc(groups, func(one copiedQuery) bool { return one.app == n.App }) || len(copied.topicsOf(n.App)) > 0) {
		b.draft.given++
		n.App, n.ID = renumbered(n.App, b.draft.given+1), renumbered(n.ID, b.draft.given+1)
	}
	return nil
}

// warnOfUnresumed names what a result has left in other topics than that of its new query.
func (b *binder) warnOfUnresumed(n *candidate, copied copies, groups []copiedQuery) {
	for _, one := range groups {
		m := copied[one.output]
		if m != nil && m.Promotion != nil && one.output != n.Sink.Topic && b.draft.over(one.output) == nil &&
			b.may(access.Describe, topicNamed(one.output)) {
			b.remark(warningPrefix+"the copied query %s is not resumed, so nothing writes topic %s: move its consumers to topic %s; once the "+
				"mirror is removed, delete it, the group, and with `millstream app reset %[1]s --execute` the state", one.app, one.output, n.Sink.Topic)
		}
	}
}

// needOwnOutput keeps a query from running if a copy has replaced its topic, which has the rows that it would write.
func (e *Engine) needOwnOutput(q *query) error {
	t := e.ports.Table().Topics[q.Sink.Topic]
	if t == nil || t.Mirror == nil || t.Mirror.Promotion != nil && t.Mirror.Promotion.TimeMs == q.PromotedMs {
		return nil
	}
	remedy := "drop the query's result and create it again after the promotion"
	if e.config.Headless != "" {
		remedy = "start the node once without the query's statement in its file, and then with it"
	}
	return fmt.Errorf("a copy from mirror %s has replaced topic %s, whose rows the query would repeat; %s", t.Mirror.Mirror, t.Name, remedy)
}

// resume gives a candidate the application and the topic of the same query in the other cluster.
func (b *binder) resume(ctx context.Context, n *candidate, copied copies, groups []copiedQuery, mayMove bool) (resumed bool, _ error) {
	choice := b.properties[mirrorResume]
	named := b.isForeign(n, choice)
	var all []copiedQuery
	for _, one := range groups {
		if named && one.app != choice {
			continue
		}
		if !mayMove && one.output != n.Sink.Topic {
			one.output = ""
		}
		r := n.recipe
		r.App = one.app
		p, err := r.compile((&resolver{binder: b}).env(), b.engine.cluster(one.app))
		if err != nil {
			return false, err
		}
		one.graph = p.Topology.Graph()
		all = append(all, one)
	}
	if named && len(all) == 0 {
		all = []copiedQuery{{app: choice}}
	}
	from, err := copied.predecessor(&n.query, all, named)
	if err == nil && from != nil {
		err = b.judge(ctx, n, copied, *from, named)
	}
	if err != nil {
		return false, notYet{err} // a headless node must start nevertheless
	} else if from == nil {
		return false, nil
	}
	n.App = from.app
	n.writeTo(from.output)
	if id := renumbered(n.ID, appNumber(n.App)); !b.draft.hasID(id) {
		n.ID = id
	}
	b.remark("query %s resumes at the offsets of group %s, which a mirror has copied", n.ID, n.App)
	if n.Inexact != "" {
		b.remark(warningPrefix+"query %s %s: %s", n.ID, resumedInexactly, n.inexactRemedy())
	}
	return true, nil
}

// judge sets Inexact if a group's offsets, state and rows may not fit each other or the query. It rejects that unless the user accepts it.
func (b *binder) judge(ctx context.Context, n *candidate, copied copies, from copiedQuery, named bool) error {
	sign, forced, err := b.mismatch(ctx, &n.query, copied, from)
	if err != nil {
		return fmt.Errorf("compare the offsets of group %s with its topics: %w", from.app, err)
	}
	if sign != "" || forced {
		n.Inexact = from.risk()
	}
	if from.hasState() && from.id == (identity{}) {
		const unchecked = "the state that it has taken over is right only if the statement and the release are the same as there"
		n.Inexact = strings.TrimPrefix(n.Inexact+"; "+unchecked, "; ")
	}
	if called := n.mayCall(b.config.Functions); from.hasState() && len(called) > 0 {
		n.Inexact = strings.TrimPrefix(n.Inexact+"; the state that it has taken over is right only if the program there had the same code for "+
			strings.Join(called, ", "), "; ")
	}
	const anew = "to compute all rows anew, delete topic %s; to accept that, first %s"
	switch {
	case named:
		return nil
	case sign != "":
		return fault.New(fault.PolicyViolation, "the copied offsets of group %s may not fit its rows: %s; if the query resumes there, %s",
			from.app, sign, from.risk()).WithHint(anew, from.output, setResume(from.app))
	case forced && from.hasState() && b.properties[mirrorResume] != resumeAll:
		return fault.New(fault.PolicyViolation, "the query would resume with the state of %s after a forced promotion, so %s", from.app,
			from.risk()).WithHint(anew, from.output, setResume(resumeAll))
	}
	return b.needUnwritten(from, copied[from.output].Promotion.Cut)
}

const resumedInexactly = "may be inexact, since it has resumed one of another cluster"

// inexactRemedy is for a query with Inexact.
func (q *query) inexactRemedy() string {
	return q.Inexact + "; drop the result with its topic and create it again, or accept it as it is with RESUME " + q.ID
}

// acceptsInexact reports whether a statement is the RESUME of inexactRemedy. A headless node takes it, since no file can say that.
func (b *binder) acceptsInexact(st syntax.Statement) bool {
	c, ok := st.(*syntax.Control)
	return ok && c.Verb == "RESUME" && !c.All &&
		len(b.draft.live(func(q *query) bool { return q.Inexact != "" && c.Query.Matches(q.ID) && b.seesQuery(q) })) > 0
}

// needUnwritten rejects a group that an earlier query of this cluster may have overtaken. Records of a running query are no sign of one.
func (b *binder) needUnwritten(from copiedQuery, cut []record.Offset) error {
	if len(b.draft.live(func(q *query) bool { return q.Sink.Topic == from.output })) > 0 {
		return nil
	}
	_, ends, err := b.offsets(from.output, client.TimestampLatest)
	if err != nil || len(ends) >= len(cut) && slices.Equal(ends[:len(cut)], cut) {
		return err
	}
	return fault.New(fault.PolicyViolation, "topic %s has got records since its promotion, which the query may repeat if it resumes at the "+
		"copied offsets of group %s", from.output, from.app).
		WithHint("if it has not run here before, first %s; otherwise delete the topic or use another", setResume(from.app))
}

func (c *catalog) hasID(id string) bool {
	for _, q := range c.queries {
		if q.ID == id {
			return true
		}
	}
	return false
}

// predecessor returns the group that a query resumes, or nil if it may begin anew.
func (c copies) predecessor(q *query, all []copiedQuery, named bool) (*copiedQuery, error) {
	var fitting, misfits []string
	var found copiedQuery
	id := q.identity()
	for _, one := range all {
		if why := c.misfit(q, id, one, named); why != "" {
			misfits = append(misfits, "; group "+one.app+" "+why)
		} else {
			fitting, found = append(fitting, one.app+" into topic "+one.output), one
		}
	}
	if len(fitting) == 0 {
		return nil, c.needNoRows(q.Sink.Topic, strings.Join(misfits, ""))
	}
	for _, topic := range append(ownTopics(found.graph), found.output) {
		if c[topic] != nil && c[topic].Promotion == nil {
			return nil, c.unpromoted(topic)
		}
	}
	const anew = "to compute all rows anew, delete those topics"
	switch {
	case len(fitting) > 1:
		return nil, fault.New(fault.PolicyViolation, "several queries of another cluster fit this one: %s", strings.Join(fitting, ", ")).
			WithHint("they are numbered in the order of their creation; name the one that had this statement last, as in %s; %s",
				setResume(found.app), anew)
	case found.id == identity{} && !named:
		return nil, fault.New(fault.PolicyViolation, "query %s of another cluster may be this one, but its offsets do not say so: release "+
			"0.3.0 has committed them, or they were beyond the copied records", fitting[0]).
			WithHint("if it had this statement, first %s; to compute all rows anew, delete that topic", setResume(found.app))
	}
	return &found, nil
}

// needNoRows rejects a query that would begin anew in a promoted topic with rows. misfits says why it resumes no group.
func (c copies) needNoRows(topic, misfits string) error {
	if c[topic] == nil || !slices.ContainsFunc(c[topic].Promotion.Cut, func(end record.Offset) bool { return end > 0 }) {
		return nil
	}
	return fault.New(fault.PolicyViolation, "topic %s was written in another cluster, and the query has no offsets from there, so it may "+
		"repeat those rows%s", topic, misfits).
		WithHint("run that cluster's statement; to compute all rows anew, delete the topic or use another; to add to it, first %s, and for "+
			"new records only also SET '%s' = 'latest'", setResume(resumeNone), offsetReset)
}
