package meta

// The rules for a stream's mirror and sources that involve other topics, or the topic's previous settings.

import (
	"slices"
	"strconv"
	"strings"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// FindStream returns the partition that NATS clients know by a name, such as "orders" or "orders~3"; nil if there is none. The name
// is that of the topic, or what it would be.
func FindStream(t *placement.Table, stream string) (_ *placement.Topic, _ record.Partition, name string) {
	name, number, numbered := strings.Cut(stream, "~")
	topic := t.Topics[name]
	if topic == nil && strings.Contains(name, "_") {
		for other, candidate := range t.Topics {
			if config.Collide(name, other) && (topic == nil || other < topic.Name) {
				topic = candidate
			}
		}
	}
	if topic == nil || topic.Internal {
		return nil, 0, name
	}
	// A stream without a number is gone once its topic has more partitions: copying only the first would skip records.
	p, err := strconv.Atoi(number)
	if numbered != (len(topic.Partitions) > 1) || numbered && (err != nil || p < 0 || p >= len(topic.Partitions)) {
		return nil, 0, topic.Name
	}
	return topic, record.Partition(p), topic.Name
}

// StreamReadOnly is the error for a write to a stream that is a mirror.
func StreamReadOnly(t *placement.Topic) error {
	return fault.New(fault.PolicyViolation, "topic %s is read-only: it is a mirror of stream %s until that setting is removed", t.Name,
		t.Config.Stream.Mirror.Name).WithHint("write to the origin, or update the stream without its mirror")
}

// checkSources is the part of checkStream for a mirror and for sources.
func checkSources(t *placement.Table, topic string, before, after *config.Stream) error {
	if after.IsMirror() && t.Topics[topic] != nil && (!before.IsMirror() || !before.Mirror.Equal(*after.Mirror)) {
		return fault.New(fault.InvalidConfig, "topic %s exists, so its mirror can only be kept or removed", topic).
			WithHint("a mirror keeps the sequences of its origin: create another stream for it")
	}
	if err := checkRetaining(t, topic, before, after); err != nil {
		return err
	}
	for _, source := range after.Origins() {
		walk := cycleSearch{table: t, topic: topic, filter: source.Filter, seen: map[cycleStep]bool{}}
		if walk.returns(after, source, true, false) {
			return fault.New(fault.InvalidConfig, "detected cycle: topic %s would copy its own messages through stream %s", topic, source.Name).
				WithHint("give the sources on the cycle filters that do not overlap, and no transforms")
		}
	}
	return nil
}

// checkRetaining rejects a change of retention after which a stream would remove messages that a mirror or a source has yet to copy. It
// does not name that stream, which the caller may not be allowed to know.
func checkRetaining(t *placement.Table, topic string, before, after *config.Stream) error {
	retains := func(s *config.Stream) bool { return s != nil && s.Retention != config.RetainToLimits }
	if t.Topics[topic] == nil || retains(before) || !retains(after) {
		return nil
	}
	wouldMiss := func(s config.StreamSource) bool {
		return s.Queue == "" && s.Name == strings.ReplaceAll(topic, ".", "_")
	}
	for _, other := range t.Topics {
		if slices.ContainsFunc(other.Config.Stream.Origins(), wouldMiss) {
			return fault.New(fault.InvalidConfig, "another stream copies topic %s without a consumer, and would miss messages with %s retention",
				topic, after.Retention).WithHint("`nats stream report` shows it: promote its mirror, or first give its source a consumer. So that " +
				"nothing is copied twice, pause the publishers, wait for a lag of 0, and create the consumer with the source's filter and the " +
				"deliver policy by_start_sequence, at 1 more than the source's seq in `nats request '$JS.API.STREAM.INFO.COPY' ''`, where COPY " +
				"is that stream")
		}
	}
	return nil
}

// cycleSearch follows the sources that begin with one source of a stream. It rejects a way back to that stream in two cases:
//   - as in nats-server, the last source has no filter, or one that overlaps with its own stream's subjects;
//   - a message could go round for ever: every filter on the way overlaps with the first, or a transform changes its subject.
//
// So streams may copy each other's own subjects: a has a.> and copies b.> from b, which has b.> and copies a.> from a.
type cycleSearch struct {
	table  *placement.Table
	topic  string
	filter string // of the first source
	seen   map[cycleStep]bool
}

type cycleStep struct {
	topic           string
	passes, renamed bool
}

// returns follows one source of a stream. passes says that all filters so far overlap with the first, and renamed that a transform
// is on the way.
func (c *cycleSearch) returns(of *config.Stream, source config.StreamSource, passes, renamed bool) bool {
	passes = passes && filtersOverlap(c.filter, source.Filter)
	renamed = renamed || slices.ContainsFunc(source.Transforms, func(m config.Mapping) bool { return m.Destination != "" }) ||
		of.Transform != nil && filtersOverlap(of.Transform.Source, source.Filter)
	if source.Name == strings.ReplaceAll(c.topic, ".", "_") {
		isOwn := func(subject string) bool { return nats.Overlap(subject, source.Filter) }
		return passes || renamed || source.Filter == "" || of.IsMirror() || slices.ContainsFunc(of.Subjects, isOwn)
	}
	origin, _, name := FindStream(c.table, source.Name)
	step := cycleStep{name, passes, renamed}
	if origin == nil || c.seen[step] {
		return false
	}
	c.seen[step] = true
	return slices.ContainsFunc(origin.Config.Stream.Origins(), func(next config.StreamSource) bool {
		return c.returns(origin.Config.Stream, next, passes, renamed)
	})
}

// filtersOverlap takes an empty filter for all subjects.
func filtersOverlap(a, b string) bool { return a == "" || b == "" || nats.Overlap(a, b) }
