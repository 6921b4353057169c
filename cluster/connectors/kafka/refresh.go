package kafka

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

// copied lists the settings that decide which records a topic keeps. Those marked true are copied even if they have Kafka's
// default. Settings for replication and the timestamp type belong to each cluster.
var copied = map[string]bool{
	"cleanup.policy": true, "retention.ms": true, "retention.bytes": true, "delete.retention.ms": false, "max.message.bytes": false,
	"min.compaction.lag.ms": false, "max.compaction.lag.ms": false, "min.cleanable.dirty.ratio": false,
}

// refresh refreshes the metadata of the other cluster. A recreated topic ends the task attempt, and the next attempt starts from
// the new state.
func (s *source) refresh(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, 4*messages.Timeout)
	defer cancel()
	defer func() { s.refreshed = s.task.Now() }()
	s.warnings, s.previousWarnings = map[string]string{}, s.warnings
	s.retryDenied()
	found, err := listTopics(ctx, s.admin, s.chosen.listed)
	if err != nil {
		return fmt.Errorf("list the topics of the other cluster: %w", err)
	}
	for name, t := range s.topics {
		if now, ok := found[name]; !ok || errors.Is(now.Err, kerr.UnknownTopicOrPartition) {
			return fmt.Errorf("topic %s has been deleted in the other cluster; its copy stays", name)
		} else if now.Err == nil && now.ID != t.id {
			return fmt.Errorf("topic %s has been recreated in the other cluster, and will be read from its beginning", name)
		}
	}
	if s.refreshed.IsZero() {
		s.warnOfUnlisted(found)
	}
	maps.DeleteFunc(found, func(name string, d kadm.TopicDetail) bool {
		if d.Err != nil && s.chosen.hasTopic(name) && s.owns(name, 0) {
			s.warn("a topic of the other cluster cannot be read yet", name, d.Err)
		}
		mine := func(n int32) bool { return s.owns(name, n) }
		return d.Err != nil || !s.chosen.hasTopic(name) || !slices.ContainsFunc(d.Partitions.Numbers(), mine)
	})
	if len(found) == 0 {
		return nil
	}
	if err := s.shape(ctx, found); err != nil || len(found) == 0 {
		return err
	}
	if err := s.follow(ctx, found); err != nil {
		return err
	}
	if s.chosen.groups != nil && s.task.Cluster != nil {
		s.copyGroups(ctx)
	}
	return nil
}

// owns does not depend on which other topics there are, so that a new one moves no partition.
func (s *source) owns(topic string, n int32) bool {
	return (messages.Hash(topic)+uint64(n))%uint64(s.task.Count) == uint64(s.task.Number)
}

// shape gives the local topics the partitions and settings of the remote ones, before their records arrive. It removes from found
// the topics whose settings are denied.
func (s *source) shape(ctx context.Context, found kadm.TopicDetails) error {
	all, err := s.settings(ctx, found.Names())
	if err != nil {
		return err
	}
	for name, d := range found {
		if _, told := all[name]; all != nil && !told {
			delete(found, name)
			continue
		}
		t := s.topics[name]
		if t == nil {
			t = &topic{here: s.chosen.prefix + name, id: d.ID, partitions: map[int32]*partition{}}
			s.topics[name] = t
		}
		if s.task.Cluster == nil {
			continue
		}
		// Settings are copied only when they change in the other cluster; otherwise two mutual mirrors would undo every change.
		changed, settings := all[name], fmt.Sprint(all[name])
		if t.settings == settings {
			changed = nil
		}
		if err := s.task.Cluster.Shape(ctx, t.here, len(d.Partitions), changed); err != nil {
			return fmt.Errorf("make %s like %s of the other cluster: %w", t.here, name, err)
		}
		t.settings = settings
	}
	return nil
}

// settings fails rather than let a copy have a shorter retention than intended.
func (s *source) settings(ctx context.Context, topics []string) (map[string]map[string]string, error) {
	if s.task.Cluster == nil || !s.task.Config.Bool("sync.topic.configs.enabled") {
		return nil, nil
	}
	described, err := s.describe(ctx, topics)
	all := map[string]map[string]string{}
	for _, d := range described {
		err, all[d.Name] = cmp.Or(err, d.Err), map[string]string{}
		for _, c := range d.Configs {
			if always, ok := copied[c.Key]; ok && c.Value != nil && (always || c.Source != kmsg.ConfigSourceDefaultConfig) {
				all[d.Name][c.Key] = *c.Value
			}
		}
	}
	if err != nil {
		return nil, fmt.Errorf("read the settings of topics in the other cluster, which sync.topic.configs.enabled asks for: %w", err)
	}
	return all, nil
}

// follow starts reading new partitions. A partition without a leader waits for the next metadata refresh, and delays no other.
func (s *source) follow(ctx context.Context, found kadm.TopicDetails) error {
	starts, err := s.admin.ListStartOffsets(ctx, found.Names()...)
	ends, errOfEnds := s.admin.ListEndOffsets(ctx, found.Names()...)
	if err = cmp.Or(err, errOfEnds); err != nil && (len(starts) == 0 || len(ends) == 0) {
		return fmt.Errorf("list the offsets of the other cluster: %w", err)
	}
	begin := map[string]map[int32]kgo.Offset{}
	for name, d := range found {
		for n := range d.Partitions {
			start, hasStart := starts.Lookup(name, n)
			end, hasEnd := ends.Lookup(name, n)
			switch p := s.topics[name].partitions[n]; {
			case !s.owns(name, n):
			case !hasStart || !hasEnd || start.Err != nil || end.Err != nil:
				s.warn("a partition of the other cluster cannot be read yet", fmt.Sprint(name, "/", n), cmp.Or(start.Err, end.Err, err))
			case p != nil:
				p.end = end.Offset
			default:
				if begin[name] == nil {
					begin[name] = map[int32]kgo.Offset{}
				}
				begin[name][n] = kgo.NoResetOffset().At(s.begin(name, n, start.Offset, end.Offset))
			}
		}
	}
	if len(begin) > 0 {
		s.client.AddConsumePartitions(begin)
	}
	return nil
}

// begin returns the first offset to read. A log that ends before the offset already read also counts as a new log: older clusters
// have no topic IDs, and a cluster that has lost records reuses their offsets.
func (s *source) begin(name string, n int32, start, end int64) int64 {
	t, where := s.topics[name], fmt.Sprint(name, "/", n)
	id := messages.Hash(string(t.id[:]))
	unknown := messages.Hash(string(make([]byte, len(t.id))))
	from := s.logs.Start(where, func(m connect.Mark) bool {
		return m[2] != id && m[2] != unknown && id != unknown || m[1] >= uint64(end)
	})
	p := &partition{
		here: connect.Partition{Topic: t.here, Number: record.Partition(n)}, next: start, end: end,
		position: connect.Position{Where: where, At: connect.Mark{from.Generation, 0, id}},
	}
	t.partitions[n], s.partitions[where] = p, p
	if from.Anew {
		s.task.Logger.Warn("a partition of the other cluster has been recreated or has lost records, and is read from its beginning",
			"topic", name, "partition", n)
		s.losses.Add(s.task.Now(), "anew "+where, fmt.Sprintf("%s of the other cluster has been recreated or has lost records, "+
			"and is appended to %s from its beginning: look there for records that are missing or double", where, t.here))
	}
	if from.Next > 0 {
		p.next, p.moved = int64(from.Next), parseNote(s.from.Positions[where].Note)
		p.position.Note = p.moved.note()
		s.miss(p, start)
	}
	return p.next
}

// copyGroups does not stop the records when it fails.
func (s *source) copyGroups(ctx context.Context) {
	listed, err := s.admin.ListGroups(ctx)
	if err != nil {
		s.warn("the groups of the other cluster cannot be listed", "", err)
	}
	names := slices.DeleteFunc(listed.Groups(), func(name string) bool { return !s.chosen.hasGroup(name) })
	for name, group := range s.admin.FetchManyOffsets(ctx, names...) {
		next := map[connect.Partition]record.Offset{}
		group.Fetched.Each(func(o kadm.OffsetResponse) {
			// An offset after the end is left over from a topic of the same name.
			if p := s.partitions[fmt.Sprint(o.Topic, "/", o.Partition)]; p != nil && o.Err == nil && o.At <= p.end {
				if here, ok := p.moved.next(o.At); ok {
					next[p.here] = record.Offset(here)
				}
			}
		})
		if err = group.Err; len(next) > 0 {
			err = s.task.Cluster.Advance(ctx, name, next)
		}
		if err != nil {
			s.warn("the offsets of a group cannot be copied", name, err)
		}
	}
}
