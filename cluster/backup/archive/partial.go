package archive

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/proto/fault"
)

// CheckPatterns rejects patterns of topics that are malformed, or name an internal topic. Error: fault.InvalidRequest.
func CheckPatterns(patterns []string) error {
	for _, pattern := range patterns {
		if _, err := path.Match(pattern, ""); err != nil || pattern == "" {
			return fault.New(fault.InvalidRequest, "%.100q is no pattern of topics", pattern).WithHint("use a name, or one such as logs-*")
		}
		if config.Reserved(pattern) {
			return fault.New(fault.InvalidRequest, "topic %s cannot be left out: the other topics depend on it", pattern)
		}
	}
	return nil
}

// Excludes reports whether one of the patterns leaves out a topic. None matches an internal topic.
func Excludes(patterns []string, topic string) bool {
	return !config.Reserved(topic) && slices.ContainsFunc(patterns, func(pattern string) bool {
		matches, _ := path.Match(pattern, topic) // CheckPatterns has passed
		return matches
	})
}

// Skipped counts the partitions of which a backup lacks records that nobody asked to leave out.
func Skipped(s backup.Summary) int {
	if s.Partial == nil {
		return 0
	}
	partitions := map[namedPartition]bool{}
	for _, m := range s.Partial.Missing {
		if m.Reason != backup.Excluded {
			partitions[namedPartition{m.Topic, m.Partition}] = true
		}
	}
	return len(partitions)
}

// withheld lists the partitions that a restore of the cluster had left without records, and the backups that it was restored from.
func (m *Manifest) withheld() (missing []backup.Missing, sources []string) {
	for _, topic := range m.Table.TopicsByName() {
		state := TopicStateOf(m.Table, topic)
		if !state.Withheld {
			continue
		}
		sources = append(sources, state.Backup)
		gap := backup.Missing{Topic: topic.Name, To: -1, Reason: backup.Unavailable, Detail: "withheld by the restore of backup " + state.Backup}
		if slices.Contains(m.ExcludedWithheld, topic.Name) {
			gap.Reason = backup.Excluded
		}
		for gap.Partition = range topic.Partitions {
			missing = append(missing, gap)
		}
	}
	return missing, sources
}

// ExcludeWithheld notes the withheld topics that match one of the patterns.
func (m *Manifest) ExcludeWithheld(patterns []string) {
	for _, topic := range m.Table.TopicsByName() {
		if TopicStateOf(m.Table, topic).Withheld && Excludes(patterns, topic.Name) {
			m.ExcludedWithheld = append(m.ExcludedWithheld, topic.Name)
		}
	}
}

// partial is nil for a complete backup.
func (m *Manifest) partial() *backup.Partial {
	missing, _ := m.withheld()
	if missing = append(missing, m.Missing...); len(missing) == 0 {
		return nil
	}
	slices.SortStableFunc(missing, func(a, b backup.Missing) int { return cmp.Compare(a.Topic, b.Topic) })
	return &backup.Partial{Missing: missing}
}

// errHole is the cause of a gap that the backup has had from the start.
var errHole = errors.New("the backup lacks these offsets")

// objects returns the segments that are no holes.
func (l *Log) objects() []Segment {
	return slices.DeleteFunc(slices.Clone(l.Segments), func(s Segment) bool { return s.Lost != "" })
}

// Holes lists the offsets that damage has kept out of the log of a partition.
func (l *Log) Holes(topic string, n int) (holes []backup.Missing) {
	for _, s := range l.Segments {
		if s.Lost != "" {
			hole := backup.Missing{Topic: topic, Partition: n, From: int64(s.From), To: int64(s.To), Reason: backup.Damaged, Detail: s.Lost}
			holes = append(holes, hole)
		}
	}
	return holes
}

// validateMissing checks that Missing has every hole, and otherwise only what lies before the start of a log.
func (m *Manifest) validateMissing() error {
	holes := map[backup.Missing]bool{}
	for name, logs := range m.Topics {
		for n, l := range logs {
			for _, hole := range l.Holes(name, n) {
				holes[hole] = true
			}
		}
	}
	for _, gap := range m.Missing {
		logs := m.Topics[gap.Topic]
		before := gap.Partition >= 0 && gap.Partition < len(logs) && int64(logs[gap.Partition].Start) == max(gap.To, 0)
		if config.Reserved(gap.Topic) || !before && !holes[gap] {
			return fmt.Errorf("it cannot lack %s", gap)
		}
		delete(holes, gap)
	}
	if len(holes) > 0 {
		return fmt.Errorf("it does not list %d of its holes", len(holes))
	}
	return nil
}
