package statements

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/statements/transient/scan"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/plan"
)

// copies has the topics that mirrors have created, promoted or not, by name.
type copies map[string]*placement.Mirror

// copiedQuery is a group of the other cluster, as seen by a new query that might resume it.
type copiedQuery struct {
	app     string
	offsets []client.GroupOffset
	id      identity
	output  string      // the copy of the topic that it has written, or ""; a guess without id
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

// copiedQueries lists the groups that are named like a candidate's application, and belong to no query here.
func (b *binder) copiedQueries(ctx context.Context, n *candidate, copied copies) (all []copiedQuery, _ error) {
	groups, err := b.ports.Client.Groups(ctx)
	if err != nil {
		return nil, fmt.Errorf("look for offsets that a mirror has copied: %w", err)
	}
	for _, g := range groups {
		if !b.isForeign(n, g.Name) {
			continue
		}
		offsets, err := b.ports.Client.GroupOffsets(ctx, g.Name)
		if err != nil {
			return nil, fmt.Errorf("read the offsets of group %s: %w", g.Name, err)
		}
		offsets = slices.DeleteFunc(offsets, func(o client.GroupOffset) bool { return o.Offset < 0 })
		one := copiedQuery{app: g.Name, offsets: offsets, id: identityOf(offsets)}
		one.output = copied.outputOf(one, cmp.Or(n.Named, n.Sink.Topic))
		all = append(all, one)
	}
	return all, nil
}

func (b *binder) isForeign(n *candidate, app string) bool {
	isOwn := b.draft.queries[app] != nil || b.before != nil && b.before.queries[app] != nil
	return !isOwn && appNumber(app) > 0 && renumbered(n.App, appNumber(app)) == app
}

// outputOf finds a group's topic, if that is the given one or beside it.
func (c copies) outputOf(one copiedQuery, topic string) string {
	if one.id == (identity{}) {
		if beside := topicBeside(topic, appNumber(one.app)); c[beside] != nil {
			return beside
		} else if c[topic] != nil {
			return topic
		}
		return ""
	}
	for name := range c {
		if (name == topic || isBeside(name, topic)) && factsDigest(name) == one.id.output {
			return name
		}
	}
	return ""
}

func isBeside(name, topic string) bool {
	number := appNumber("sql--" + name[strings.LastIndexByte(name, '-')+1:])
	return number > 0 && topicBeside(topic, number) == name
}

// topicsOf lists the internal topics and dead letters of an application.
func (c copies) topicsOf(app string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c)), func(name string) bool { return !strings.HasPrefix(name, app+"-") })
}

func (c copies) unpromoted(topic string) error {
	return fault.New(fault.PolicyViolation, "the query would write topic %s, which is read-only while it is mirrored", topic).
		WithHint("create the query after `millstream mirror promote %s`", c[topic].Mirror)
}

// topics lists those whose records must fit the group's offsets.
func (one copiedQuery) topics(q *query) []string {
	own := slices.DeleteFunc(ownTopics(one.graph), func(topic string) bool { return topic == one.graph.DeadLetter })
	return slices.Concat([]string{one.output}, q.topics(), own)
}

// misfit returns why a query cannot resume a group, or "". named means that the user has chosen the group.
func (c copies) misfit(q *query, id identity, one copiedQuery, named bool) string {
	known := one.id != identity{}
	switch {
	case len(one.offsets) == 0:
		return "has no offsets"
	case one.output == "":
		return "has written another topic, or one that is deleted"
	case known && one.id.state != id.state:
		return "is of another statement or release, with another state or format"
	case known && one.id.plan != id.plan && !named:
		return "is of another statement or release; to go on from it as CREATE OR REPLACE would, first " + setResume(one.app)
	}
	own := ownTopics(one.graph)
	for _, o := range one.offsets {
		if !slices.Contains(q.topics(), o.Topic) && !slices.Contains(own, o.Topic) {
			return "reads other topics"
		}
	}
	for _, topic := range c.topicsOf(one.app) {
		if !slices.Contains(own, topic) {
			return "keeps another state"
		}
	}
	for _, topic := range one.topics(q) {
		if c[topic] == nil {
			return "has no copy of topic " + topic
		}
	}
	return ""
}

// mismatch returns a sign that a group's offsets, state and rows are not of one moment, or "". After a forced promotion they are not
// expected to be, and only forced is set.
func (b *binder) mismatch(ctx context.Context, q *query, c copies, one copiedQuery) (sign string, forced bool, _ error) {
	topics, with := one.topics(q), c[one.output].Promotion
	for _, topic := range topics {
		switch p := c[topic].Promotion; {
		case p == nil:
			return "topic " + topic + " is still mirrored", false, nil
		case p.Forced != with.Forced || !p.Forced && p.TimeMs != with.TimeMs:
			return fmt.Sprintf("topics %s and %s were not promoted together", one.output, topic), false, nil
		}
	}
	if with.Forced {
		return "", true, nil
	}
	for _, sub := range one.graph.Subs {
		for _, topic := range sub.SourceTopics() {
			if unread, err := b.hasUnread(ctx, one, topic, c[topic].Promotion.Cut); unread || err != nil {
				return "it has not read all of topic " + topic + ", so it was behind, or the promotion has not copied its offsets", false, err
			}
		}
	}
	return "", false, nil
}

// hasUnread reports whether a topic has records between a group's offsets and the cut. Offsets alone do not tell, because of markers.
func (b *binder) hasUnread(ctx context.Context, one copiedQuery, topic string, cut []record.Offset) (bool, error) {
	from := slices.Repeat([]record.Offset{-1}, len(cut))
	for _, o := range one.offsets {
		if o.Topic == topic && int(o.Partition) < len(from) {
			from[o.Partition] = o.Offset
		}
	}
	t, err := b.ports.Port.Topic(engineCaller, broker.TopicRef{Name: topic})
	if err != nil {
		return false, err
	}
	s := &scan.Scanner{Port: b.ports.Port, Who: engineCaller, Formats: b.formats, Topics: map[string]broker.Topic{topic: t}}
	return s.HadRecords(ctx, topic, from, cut)
}

func (one copiedQuery) hasState() bool { return len(one.graph.Stores) > 0 }

func (one copiedQuery) risk() string {
	if one.hasState() {
		return "its state may count records from before the promotion twice, or lack them, for good"
	}
	return "rows from before the promotion may be repeated or missing"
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
