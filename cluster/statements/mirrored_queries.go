package statements

// A mirror of another Millstream cluster copies the results, offsets and changelogs of its queries, but not their statements. Each
// cluster counts its own queries, so equal numbers mean nothing. For a new query into x, the group sql-x-7 of the other cluster is:
//
//	its output topic         the new query
//	is no copy               begins anew, under a number that has no copied group or topic
//	is still mirrored        is rejected: it could not write, and its offsets would no longer be copied
//	is a promoted copy       resumes as sql-x-7, if that is the only group that fits; otherwise it is rejected, since it would write its
//	                         rows a second time
//
// Nothing shows that the two statements are the same, and a wrong state stays wrong. So a query with state resumes only on request.

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/sql/syntax"
)

// The values of mirrorResume, besides the name of a group.
const (
	resumeStateless = "stateless"
	resumeAll       = "all"
	resumeNone      = "none"
)

// copies has the topics that mirrors have created, promoted or not, by name.
type copies map[string]*placement.Mirror

// copiedQuery is a group of the other cluster, as seen by a new query that might resume it.
type copiedQuery struct {
	app     string
	offsets []client.GroupOffset
	graph   *plan.Graph // of the new query under that name
}

// copies leaves out the topics that earlier steps delete.
func (b *binder) copies() copies {
	all := copies{}
	for name, t := range b.ports.Table().Topics {
		if _, changed := b.topics[name]; t.Mirror != nil && !changed {
			all[name] = t.Mirror
		}
	}
	return all
}

// claimApp decides on the application of a candidate that continues no query of this cluster.
func (b *binder) claimApp(n *candidate) error {
	copied := b.copies()
	if len(copied) == 0 {
		return nil
	}
	output := copied[n.Sink.Topic]
	if output != nil && output.Promotion == nil {
		return notYet{copied.unpromoted(n.Sink.Topic)}
	} else if output != nil {
		n.PromotedMs = output.Promotion.TimeMs
	}
	ctx, cancel := context.WithTimeout(b.sampler.ctx, requestTime)
	defer cancel()
	groups, err := b.foreignGroups(ctx, n)
	if err != nil {
		return err
	}
	if output != nil && !n.Materialized && b.properties[mirrorResume] != resumeNone {
		if resumed, err := b.resume(ctx, n, copied, groups); resumed || err != nil {
			return err
		}
	}
	for slices.Contains(groups, n.App) || len(copied.topicsOf(n.App)) > 0 {
		b.draft.given++
		n.App, n.ID = renumbered(n.App, b.draft.given+1), renumbered(n.ID, b.draft.given+1)
	}
	return nil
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

// foreignGroups lists the groups that are named like a candidate's application, and belong to no query here.
func (b *binder) foreignGroups(ctx context.Context, n *candidate) (names []string, _ error) {
	all, err := b.ports.Client.Groups(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for offsets that a mirror has copied: %w", err)
	}
	for _, g := range all {
		if b.isForeign(n, g.Name) {
			names = append(names, g.Name)
		}
	}
	return names, nil
}

func (b *binder) isForeign(n *candidate, app string) bool {
	isOwn := b.draft.queries[app] != nil || b.before != nil && b.before.queries[app] != nil
	return !isOwn && appNumber(app) > 0 && renumbered(n.App, appNumber(app)) == app
}

// resume gives a candidate the application of the query that has written its topic in the other cluster.
func (b *binder) resume(ctx context.Context, n *candidate, copied copies, groups []string) (resumed bool, _ error) {
	choice := b.properties[mirrorResume]
	named := b.isForeign(n, choice)
	if named {
		groups = []string{choice}
	}
	var all []copiedQuery
	for _, app := range groups {
		offsets, err := b.ports.Client.GroupOffsets(ctx, app)
		if err != nil {
			return false, fmt.Errorf("read the offsets of group %s: %w", app, err)
		}
		r := n.recipe
		r.App = app
		p, err := r.compile((&resolver{binder: b}).env(), b.engine.cluster(app))
		if err != nil {
			return false, err
		}
		offsets = slices.DeleteFunc(offsets, func(o client.GroupOffset) bool { return o.Offset < 0 })
		all = append(all, copiedQuery{app: app, offsets: offsets, graph: p.Topology.Graph()})
	}
	from, err := copied.predecessor(&n.query, all, named || choice == resumeAll)
	if err == nil && from != nil && !named {
		err = b.needUnwritten(n, copied[n.Sink.Topic].Promotion.Cut, from.app)
	}
	if err != nil {
		return false, notYet{err} // a headless node must start nevertheless
	} else if from == nil {
		return false, nil
	}
	n.App = from.app
	if id := renumbered(n.ID, appNumber(n.App)); !b.draft.hasID(id) {
		n.ID = id
	}
	b.remark("query %s resumes at the offsets of group %s, which a mirror has copied", n.ID, n.App)
	if from.hasState() {
		b.remark("it takes over that query's state, which is right only if the statement and the release are the same as there")
	}
	if !copied.stoodStill(&n.query, *from) {
		n.Inexact = from.risk()
		b.remark(warningPrefix+"query %s %s: %s", n.ID, resumedAtWork, n.inexactRemedy())
	}
	return true, nil
}

const resumedAtWork = "has resumed one that may still have been at work in another cluster"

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
func (b *binder) needUnwritten(n *candidate, cut []record.Offset, app string) error {
	if len(b.draft.live(func(q *query) bool { return q.Sink.Topic == n.Sink.Topic })) > 0 {
		return nil
	}
	_, ends, err := b.offsets(n.Sink.Topic, client.TimestampLatest)
	if err != nil || len(ends) >= len(cut) && slices.Equal(ends[:len(cut)], cut) {
		return err
	}
	return fault.New(fault.PolicyViolation, "topic %s has got records since its promotion, which the query may repeat if it resumes at the "+
		"copied offsets of group %s", n.Sink.Topic, app).
		WithHint("if it has not run here before, first SET '%s' = '%s'; otherwise delete the topic or use another", mirrorResume, app)
}

func (c *catalog) hasID(id string) bool {
	for _, q := range c.queries {
		if q.ID == id {
			return true
		}
	}
	return false
}

// predecessor returns the group that a query into a promoted topic resumes, or nil if it may begin anew.
func (c copies) predecessor(q *query, all []copiedQuery, withState bool) (*copiedQuery, error) {
	var fitting, misfits []string
	var found copiedQuery
	for _, one := range all {
		if why := c.misfit(q, one); why != "" {
			misfits = append(misfits, "; group "+one.app+" "+why)
		} else {
			fitting, found = append(fitting, one.app), one
		}
	}
	written := slices.ContainsFunc(c[q.Sink.Topic].Promotion.Cut, func(end record.Offset) bool { return end > 0 })
	has := "topic " + q.Sink.Topic + " was written in another cluster"
	switch {
	case len(fitting) == 0 && !written:
		return nil, nil
	case len(fitting) == 0:
		return nil, fault.New(fault.PolicyViolation, "%s, and the query has no offsets from there, so it may repeat those rows%s", has,
			strings.Join(misfits, "")).
			WithHint("to compute all rows anew, delete the topic or use another; to add to it, first SET '%s' = '%s', and for new records "+
				"only also SET '%s' = 'latest'", mirrorResume, resumeNone, offsetReset)
	case len(fitting) > 1:
		return nil, fault.New(fault.PolicyViolation, "%s, and several of its queries fit this one: %s", has, strings.Join(fitting, ", ")).
			WithHint("they are numbered in the order of their creation; name the one that had the same statement, as in SET '%s' = '%s'",
				mirrorResume, found.app)
	}
	for _, topic := range ownTopics(found.graph) {
		if c[topic] != nil && c[topic].Promotion == nil {
			return nil, c.unpromoted(topic)
		}
	}
	if !found.hasState() || withState {
		return &found, nil
	}
	caveat := ""
	if !c.stoodStill(q, found) {
		caveat = "; that may still have been at work, so " + found.risk()
	}
	return nil, fault.New(fault.PolicyViolation, "%s, and the query would resume with the state of %s%s", has, found.app, caveat).
		WithHint("if the statement and the release are the same as there, first SET '%s' = '%s'; to compute all rows anew, delete the topic "+
			"or use another", mirrorResume, resumeAll)
}

// misfit returns why a query cannot resume a group, or "".
func (c copies) misfit(q *query, one copiedQuery) string {
	own := ownTopics(one.graph)
	if len(one.offsets) == 0 {
		return "has no offsets"
	}
	for _, o := range one.offsets {
		if !slices.Contains(q.topics(), o.Topic) && !slices.Contains(own, o.Topic) {
			return "reads other topics"
		}
	}
	if beside := topicBeside(q.Sink.Topic, appNumber(one.app)); c[beside] != nil {
		return "has written topic " + beside + ", which KAFKA_TOPIC can name"
	}
	for _, topic := range c.topicsOf(one.app) {
		if !slices.Contains(own, topic) {
			return "keeps another state"
		}
	}
	for _, topic := range slices.Concat(q.topics(), own) {
		if c[topic] == nil && topic != one.graph.DeadLetter {
			return "has no copy of topic " + topic
		}
	}
	return ""
}

// stoodStill reports whether a group's offsets, state and results are known to be of one moment: it had read all that was promoted.
func (c copies) stoodStill(q *query, one copiedQuery) bool {
	for _, topic := range slices.Concat(q.topics(), ownTopics(one.graph), []string{q.Sink.Topic}) {
		if m := c[topic]; m != nil && (m.Promotion == nil || m.Promotion.Forced) {
			return false
		}
	}
	const markerOffsets = 1 // a partition may end with the marker of a transaction
	return !slices.ContainsFunc(one.offsets, func(o client.GroupOffset) bool {
		cut := c[o.Topic].Promotion.Cut
		return int(o.Partition) < len(cut) && o.Offset+markerOffsets < cut[o.Partition]
	})
}

func (one copiedQuery) hasState() bool { return len(one.graph.Stores) > 0 }

func (one copiedQuery) risk() string {
	if one.hasState() {
		return "its state may count the last records before the promotion twice, or lack them, for good"
	}
	return "the last rows before the promotion may be repeated or missing"
}

// topicsOf lists the internal topics and dead letters of an application, in no order.
func (c copies) topicsOf(app string) (all []string) {
	for name := range c {
		if strings.HasPrefix(name, app+"-") {
			all = append(all, name)
		}
	}
	return all
}

func (c copies) unpromoted(topic string) error {
	return fault.New(fault.PolicyViolation, "the query would write topic %s, which is read-only while it is mirrored", topic).
		WithHint("create the query after `millstream mirror promote %s`", c[topic].Mirror)
}

// appNumber returns 0 for a name that is not a query's, and for a number that would leave too few for later queries.
func appNumber(app string) uint64 {
	if m := appPattern.FindStringSubmatch(app); m != nil {
		if number, err := strconv.ParseUint(m[1], 10, 64); err == nil && number <= math.MaxUint32 {
			return number
		}
	}
	return 0
}

// renumbered replaces the number at the end of an application's name or a query's ID.
func renumbered(name string, number uint64) string {
	return strings.TrimRight(name, "0123456789") + strconv.FormatUint(number, 10)
}
