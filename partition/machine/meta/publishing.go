package meta

// A build without the settings of config.Stream.NeedsPublishing would ignore them: it would store an increment without its total, and
// never fire a schedule. So they wait until all nodes know them, and their commands and snapshots have the versions of schema id
// validation, which came with the same release.

import (
	"slices"

	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/nats"
)

// KnowPublishing rejects the stream settings of config.Stream.NeedsPublishing while a node has a build without them. Error:
// fault.UnsupportedVersion.
func KnowPublishing(t *placement.Table) error {
	return know(t, versionOfTables, "streams have batches, counters, schedules, transforms, republishing, advisories, a first "+
		"sequence, a mirror and sources when every node has a build that knows them")
}

// checkPublishing checks the settings that a topic is about to have.
func checkPublishing(t *placement.Table, name string, c config.Topic) error {
	if !c.Stream.NeedsPublishing() {
		return nil
	}
	if c.Stream.AllowSchedules && c.Compact {
		return fault.New(fault.InvalidConfig, "topic %s cannot have both schedules and compaction, which could remove the proof that "+
			"a schedule has fired", name).WithHint("set %s=delete, or keep the schedules in another stream", config.KeyCleanupPolicy)
	}
	return KnowPublishing(t)
}

// markLateRollups sets config.Stream.LateRollups in a change that allows rollups, and keeps it in later ones. A stream that has no
// checkpoint yet would otherwise obey the rollups that its log already has. A mirrored topic has the settings of its original.
func markLateRollups(t *placement.Table, topic *placement.Topic, change config.Change) (err error) {
	if change.Set[config.KeyStream] == "" || topic.Mirrored() || KnowPublishing(t) != nil {
		return nil
	}
	before, after := topic.Config.Stream, config.Stored(change.Apply(topic.Config.Overrides)).Stream
	if after != nil && after.AllowRollup && (before == nil || !before.AllowRollup || before.LateRollups) {
		change.Set[config.KeyStream], err = after.WithLateRollups()
	}
	return err
}

// checkRepublishing rejects a stream that republishes to the subjects of another, or the reverse. Only subscribers get republished
// messages, so that stream would silently stay empty.
func checkRepublishing(t *placement.Table, topic string, s *config.Stream) error {
	own := s.RepublishesTo()
	var conflicts []string
	for name, other := range t.Topics {
		if theirs := other.Config.Stream; name != topic && theirs != nil && (captures(theirs, own) || captures(s, theirs.RepublishesTo())) {
			conflicts = append(conflicts, name)
		}
	}
	if len(conflicts) == 0 {
		return nil
	}
	other := slices.Min(conflicts) // every replica returns the same error
	return fault.New(fault.SubjectsOverlap, "one of the topics %s and %s would republish to subjects of the other, and streams do not "+
		"store republished messages", topic, other).WithHint("choose another destination, and copy records with SQL or a topology")
}

// captures reports whether a stream has a subject that overlaps with a filter, which may be empty.
func captures(s *config.Stream, filter string) bool {
	return filter != "" && slices.ContainsFunc(s.Subjects, func(subject string) bool { return nats.Overlap(subject, filter) })
}
