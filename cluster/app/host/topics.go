package host

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
)

// changelogGrace is how much longer a changelog keeps windows than the state store does. The topic measures age from the append,
// the store in stream time.
const changelogGrace = 24 * time.Hour

// The setting keys of the internal topics of applications.
const (
	keyCleanup        = "cleanup.policy"
	keyRetentionMs    = "retention.ms"
	keyRetentionBytes = "retention.bytes"
	keySegmentMs      = "segment.ms"
	keyTimestampAfter = "message.timestamp.after.max.ms"
	keyMessageBytes   = "max.message.bytes"
)

// largeRowBytes is the highest max.message.bytes that a topic can have.
const largeRowBytes = 10 << 20

// ensureTopics creates the topics that a topology names, or reports which are missing and where the topology names them.
func (h *Host) ensureTopics(ctx context.Context, v *view) error {
	var missing []NewTopic
	names := slices.Concat(v.graph.SourceTopics(), v.graph.SinkTopics(), v.graph.GlobalTopics())
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if _, ok := h.c.Port.Topic(v.who, name); !ok {
			missing = append(missing, NewTopic{Name: name, Partitions: h.partitionsBeside(v.graph, name), Configs: globalConfigs(v.graph, name)})
		}
	}
	if len(missing) == 0 {
		return nil
	}
	if h.c.OnlyKnownTopics {
		var faults []error
		for _, t := range missing {
			faults = append(faults, fault.New(fault.UnknownTopicOrPartition, "topic %q of %s does not exist",
				t.Name, placeOf(v.graph, t.Name)).WithHint("create it before Run, or leave out Config.OnlyKnownTopics"))
		}
		return errors.Join(faults...)
	}
	return h.createTopics(ctx, v.who, missing)
}

// partitionsBeside returns the partition count for a missing input: that of an existing topic with which it must be
// co-partitioned, or -1 for the default.
func (h *Host) partitionsBeside(g *plan.Graph, topic string) int {
	for _, sub := range g.Subs {
		for _, group := range sub.CoPartitioned {
			if !slices.ContainsFunc(group, func(n *plan.Node) bool { return n.Topic == topic }) {
				continue
			}
			for _, n := range group {
				if there := h.partitions(n.Topic); there > 0 {
					return there
				}
			}
		}
	}
	return -1
}

// placeOf names the operator that uses a topic, with its line in the user's program.
func placeOf(g *plan.Graph, topic string) string {
	for _, n := range g.Nodes {
		if n.Topic == topic {
			return n.String()
		}
	}
	for _, s := range g.Globals {
		if s.Node.Topic == topic {
			return s.Node.String()
		}
	}
	return g.App
}

func (h *Host) createTopics(ctx context.Context, who caller.Who, topics []NewTopic) error {
	names := make([]string, len(topics))
	for i, t := range topics {
		names[i] = t.Name
	}
	errs, err := caller.Await(ctx, func(done func([]error)) { h.c.Port.CreateTopics(who, topics, h.by(ctx), done) })
	if err != nil {
		return fmt.Errorf("create topics: %w", err)
	}
	for i := range errs {
		if errors.Is(errs[i], fault.TopicAlreadyExists) {
			errs[i] = nil
		}
	}
	return each(names, errs, "create topic")
}

// ensureInternal creates an application's repartition topics and changelogs, with as many partitions as its tasks need. An
// existing topic with another count is an error, because its keys would be looked up in the wrong partitions.
func (h *Host) ensureInternal(ctx context.Context, v *view) error {
	g := v.graph
	if len(g.Repartitions)+len(g.Stores) == 0 {
		return nil
	}
	counts, err := plan.Partitions(g, h.partitions)
	if err != nil {
		return err
	}
	var missing []NewTopic
	var faults []error
	add := func(topic, what string, configs map[string]string) {
		if g.LargeRows {
			configs[keyMessageBytes] = strconv.Itoa(largeRowBytes)
		}
		want := counts[topic]
		switch t, ok := h.c.Port.Topic(v.who, topic); {
		case !ok:
			missing = append(missing, NewTopic{Name: topic, Partitions: want, Configs: configs})
		case t.Partitions != want:
			faults = append(faults, fault.New(fault.InvalidRequest,
				"topic %q, %s, has %d partitions and needs %d: the topics that the application reads have been changed",
				topic, what, t.Partitions, want).
				WithHint("reset the application, which deletes what it keeps, or give the topology another id"))
		}
	}
	for _, r := range g.Repartitions {
		if !r.Source.Mailbox {
			add(r.Topic, "the repartition topic of "+r.Sink.String(), repartitionConfigs())
		}
	}
	for _, m := range g.Mailboxes { // callers look for the mailbox, so it comes second
		add(m.Replies.Topic, "the replies of actor type "+m.Type, repliesConfigs())
		add(m.Source.Topic, "the mailbox of actor type "+m.Type, repartitionConfigs())
	}
	for _, s := range g.Stores {
		if s.Changelog != "" {
			add(s.Changelog, "the changelog of store "+s.Name, changelogConfigs(s))
		}
	}
	if err := errors.Join(faults...); err != nil {
		return err
	}
	if len(missing) > 0 {
		if err := h.createTopics(ctx, v.who, missing); err != nil {
			return err
		}
	}
	return h.keepLonger(ctx, v)
}

// keepLonger raises the retention of changelogs that were created when their stores had a shorter retention. Otherwise rows would
// be missing after a restore. A longer retention is not changed. Mailboxes get their unlimited retention back.
func (h *Host) keepLonger(ctx context.Context, v *view) error {
	var raise []Retention
	var names []string
	for _, s := range v.graph.Stores {
		t, ok := h.c.Port.Topic(v.who, s.Changelog)
		if !ok || t.RetentionMs == KeepAll || !windowed(s) {
			continue
		}
		if want := changelogRetention(s); t.RetentionMs < want {
			raise, names = append(raise, Retention{Topic: s.Changelog, RetentionMs: want}), append(names, s.Changelog)
		}
	}
	for _, m := range v.graph.Mailboxes {
		if t, ok := h.c.Port.Topic(v.who, m.Source.Topic); ok && t.RetentionMs != KeepAll {
			raise, names = append(raise, Retention{Topic: m.Source.Topic, RetentionMs: KeepAll}), append(names, m.Source.Topic)
		}
	}
	if len(raise) == 0 {
		return nil
	}
	errs, err := caller.Await(ctx, func(done func([]error)) { h.c.Port.Retain(v.who, raise, h.by(ctx), done) })
	return first(err, each(names, errs, "raise the retention of changelog"))
}

// partitions returns how many partitions a topic has, 0 where it does not exist.
func (h *Host) partitions(topic string) int {
	t, _ := h.c.Port.Topic(inside, topic)
	return t.Partitions
}

// repartitionConfigs returns an unlimited retention, because the reading task deletes what it has committed.
func repartitionConfigs() map[string]string {
	return map[string]string{
		keyCleanup: "delete", keyRetentionMs: strconv.Itoa(KeepAll), keyRetentionBytes: strconv.Itoa(KeepAll),
		keyTimestampAfter: anyTime,
	}
}

// repliesRetention is how long a reply can be read by its caller. A retry gets a new copy from the actor's store.
const repliesRetention = time.Hour

func repliesConfigs() map[string]string {
	ms := strconv.FormatInt(repliesRetention.Milliseconds(), 10)
	return map[string]string{keyCleanup: "delete", keyRetentionMs: ms, keySegmentMs: ms, keyTimestampAfter: anyTime}
}

// changelogConfigs returns settings that keep the newest change of every row, and keep windows only for their retention.
func changelogConfigs(s *plan.Store) map[string]string {
	policy, retention := "compact", int64(KeepAll)
	if windowed(s) {
		policy, retention = "compact,delete", changelogRetention(s)
	}
	return map[string]string{
		keyCleanup: policy, keyRetentionMs: strconv.FormatInt(retention, 10), keyTimestampAfter: anyTime,
	}
}

// windowed reports whether the rows of a store expire.
func windowed(s *plan.Store) bool { return s.Kind == plan.StoreWindow && s.Retention > 0 }

// changelogRetention is how long the changelog of a windowed store keeps its records, in milliseconds.
func changelogRetention(s *plan.Store) int64 { return (s.Retention + changelogGrace).Milliseconds() }

// anyTime allows event times arbitrarily far in the future.
var anyTime = strconv.FormatInt(math.MaxInt64, 10)
