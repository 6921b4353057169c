package service

import (
	"cmp"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// electionTime is how long a backup that may be partial waits for the leaders of all partitions.
const electionTime = 10 * time.Second

// withSettings adds the node's settings to the options of a backup, and checks them.
func (s *Service) withSettings(o backup.Options) (backup.Options, error) {
	o.URL, o.Rate = cmp.Or(o.URL, s.Config.URL), cmp.Or(o.Rate, s.Config.Rate)
	if o.URL == s.Config.URL {
		o.Exclude = slices.Concat(s.Config.Exclude, o.Exclude)
	}
	err := cmp.Or(s.check(o.URL, o.Rate), archive.CheckPatterns(o.Exclude))
	if err == nil && (len(o.Exclude) > 0 || o.AllowPartial) {
		err = meta.KnowPartialBackups(s.Cluster.Table())
	}
	return o, err
}

// missingFromCut lists the partitions that no leader has cut. It fails for one that the backup needs.
func missingFromCut(responses []response, exclude []string, skipUnavailable bool) (missing []backup.Missing, _ error) {
	const hint = "millstream cluster health names the partitions without a leader; "
	var topics []topicAtCut
	leaders := map[record.TopicPartition]int{}
	for _, r := range responses {
		topics = append(topics, r.Topics...)
		for _, tp := range r.Cut {
			leaders[tp]++
		}
	}
	if leaders[record.TopicPartition{}] != 1 {
		return nil, fault.New(fault.LeaderNotAvailable, "no leader has confirmed the cut of the metadata").
			WithHint(hint + "every backup needs the metadata")
	}
	for _, topic := range topics {
		for n := range topic.Partitions {
			gap := backup.Missing{Topic: topic.Name, Partition: n, To: -1, Reason: backup.Unavailable}
			const unconfirmed = "no leader has confirmed the cut of %s/%d"
			switch count := leaders[record.TopicPartition{Topic: topic.ID, Partition: record.Partition(n)}]; {
			case count == 1:
				continue
			case config.Reserved(topic.Name):
				return nil, fault.New(fault.LeaderNotAvailable, unconfirmed, topic.Name, n).WithHint(hint + "every backup needs this topic")
			case count == 0 && archive.Excludes(exclude, topic.Name):
				gap.Reason = backup.Excluded
			case count > 1 || !skipUnavailable:
				return nil, fault.New(fault.LeaderNotAvailable, unconfirmed, topic.Name, n).
					WithHint(hint + "--allow-partial or --exclude backs up the rest")
			}
			missing = append(missing, gap)
		}
	}
	return missing, nil
}

// excluded describes all offsets of the cut as left out.
func (p *pin) excluded() (archive.Log, *backup.Missing) {
	if p.readOnly != nil {
		return p.uncut(backup.Excluded)
	}
	return archive.EmptyLog(p.cut), &backup.Missing{
		Topic: p.Topic().Name, Partition: int(p.Partition().Partition), From: int64(p.cut.View.Earliest()), To: int64(p.cut.View.HighWatermark),
		Reason: backup.Excluded,
	}
}

// addUncut gives a manifest an empty log for each partition that no leader has cut.
func addUncut(m *archive.Manifest, uncut []backup.Missing) {
	for _, gap := range uncut {
		m.Topics[gap.Topic][gap.Partition] = archive.Log{Epochs: []archive.Epoch{{Epoch: 1}}}
	}
	m.Missing = append(m.Missing, uncut...)
	slices.SortFunc(m.Missing, func(a, b backup.Missing) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.From, b.From))
	})
}

// excludesMore reports whether a backup leaves out a topic that the settings do not.
func excludesMore(made backup.Summary, c backup.Config) bool {
	return made.Partial != nil && slices.ContainsFunc(made.Partial.Missing, func(gap backup.Missing) bool {
		return gap.Reason == backup.Excluded && !archive.Excludes(c.Exclude, gap.Topic)
	})
}
