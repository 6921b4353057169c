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
			add(s.Changelog, "the changelog of store "+s.Name, changelogConfigs())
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
	return h.removeRetention(ctx, v)
}

// removeRetention gives mailboxes and the changelogs of windows an unlimited retention. Release 0.3.0 has limited that of such changelogs.
// A topic's retention follows the wall clock and a store's the stream time, so a pause of the input would delete open windows.
func (h *Host) removeRetention(ctx context.Context, v *view) error {
	var changes []Retention
	var names []string
	var isOptional []bool
	add := func(topic string, toleratedMs int64) {
		if t, ok := h.c.Port.Topic(v.who, topic); ok && t.hasRetention() {
			changes, names = append(changes, Retention{Topic: topic, RetentionMs: KeepAll}), append(names, topic)
			h.c.Logger.Info("removing the retention of an internal topic", "topic", topic, "retention_ms", t.RetentionMs)
			isOptional = append(isOptional, t.RetentionMs == KeepAll || t.RetentionMs >= toleratedMs)
		}
	}
	for _, s := range v.graph.Stores {
		if hadRetention(s) {
			add(s.Changelog, (s.Retention + 24*time.Hour).Milliseconds()) // with this, 0.3.0 has needed no right to change the topic
		}
	}
	for _, m := range v.graph.Mailboxes {
		add(m.Source.Topic, math.MaxInt64)
	}
	if len(changes) == 0 {
		return nil
	}
	errs, err := caller.Await(ctx, func(done func([]error)) { h.c.Port.Retain(v.who, changes, h.by(ctx), done) })
	for i := range errs {
		t, _ := h.c.Port.Topic(v.who, names[i])
		keepsSizeLimit := errs[i] == nil && t.LimitsSize // hosted services refuse that setting, which is no error of Retain
		if keepsSizeLimit || errs[i] != nil && isOptional[i] {
			h.c.Logger.Warn("retention may delete open windows or unread messages: set the topic's retention.ms and retention.bytes to -1",
				"topic", names[i], "err", errs[i])
			errs[i] = nil
		}
	}
	return first(err, each(names, errs, "raise the retention of changelog"))
}

// changelogsExpire reports whether any changelog may have a retention: one that has outlasted removeRetention, or that a user has set.
func (h *Host) changelogsExpire(v *view) bool {
	return slices.ContainsFunc(v.graph.Stores, func(s *plan.Store) bool {
		if s.Changelog == "" {
			return false
		}
		t, ok := h.c.Port.Topic(v.who, s.Changelog)
		return ok && (t.hasRetention() || t.IsOpaque)
	})
}

func hadRetention(s *plan.Store) bool {
	return s.Kind == plan.StoreWindow && s.Retention > 0 && s.Changelog != ""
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

// changelogConfigs returns settings that keep the newest change of every row. Operators delete the rows that expire.
func changelogConfigs() map[string]string {
	return map[string]string{keyCleanup: "compact", keyRetentionMs: strconv.Itoa(KeepAll), keyTimestampAfter: anyTime}
}

// anyTime allows event times arbitrarily far in the future.
var anyTime = strconv.FormatInt(math.MaxInt64, 10)
