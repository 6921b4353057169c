package meta

import (
	"slices"
	"strings"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// checkStream rejects a binding of subjects that conflicts with other topics, or with the topic's previous binding. The machine
// checks too, because two requests may be planned against the same table.
func checkStream(t *placement.Table, topic string, partitions int, before, after *config.Stream) error {
	if after == nil {
		return nil
	}
	if err := checkStreamPartitions(topic, partitions, after); err != nil {
		return err
	}
	if before != nil && before.Prefix != after.Prefix {
		return fault.New(fault.InvalidConfig, "the keys of topic %s leave out the prefix %q, which cannot become %q", topic,
			before.Prefix, after.Prefix).WithHint("keep the prefix: subjects need not begin with it")
	}
	if err := checkSources(t, topic, before, after); err != nil {
		return err
	}
	if err := checkRepublishing(t, topic, after); err != nil {
		return err
	}
	if before != nil && slices.Equal(before.Subjects, after.Subjects) {
		return nil
	}
	// The first conflict by name is reported, so that every replica returns the same error.
	var taker, mine, theirs string
	for name, other := range t.Topics {
		if name == topic || other.Config.Stream == nil || taker != "" && taker < name {
			continue
		}
		if a, b, ok := overlapping(after.Subjects, other.Config.Stream.Subjects); ok {
			taker, mine, theirs = name, a, b
		}
	}
	if taker == "" {
		return nil
	}
	return fault.New(fault.SubjectsOverlap, "subject %q of topic %s overlaps with %q of topic %s", mine, topic, theirs, taker).
		WithHint("a subject leads to one stream: choose another, or take it from %s", taker)
}

func overlapping(these, those []string) (a, b string, ok bool) {
	if p, q := nats.Prefix(these), nats.Prefix(those); !strings.HasPrefix(p, q) && !strings.HasPrefix(q, p) {
		return "", "", false
	}
	for _, a := range these {
		for _, b := range those {
			if nats.Overlap(a, b) {
				return a, b, true
			}
		}
	}
	return "", "", false
}

func checkStreamPartitions(topic string, partitions int, s *config.Stream) error {
	if s == nil || partitions <= 1 {
		return nil
	}
	return fault.New(fault.InvalidPartitions, "topic %s would have subjects and %d partitions, but a stream is one partition", topic,
		partitions).WithHint("leave it one partition, or take %s away", config.KeyStream)
}
