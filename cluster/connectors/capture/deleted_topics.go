package capture

// A topic that is deleted takes the table's snapshot with it, and the next change would create one with only that change. So the sync
// state has the ID of each topic that holds rows of the table, and the IDs are compared with the cluster's about once a second:
//
//	the topic                 the connector
//	was restored              takes its new ID. The runner fails the task if records are missing
//	was created again         reads the table again, or warns where that is impossible or would not be enough
//	is missing                does the same at a flush, or after missingTopicTime
//
// Until then, each node warns its own readers: see capturestate.SourceTable.TopicIDs.

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/capturestate"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	// missingTopicTime lets a user restore a deleted topic, or create it with other settings, before the connector creates it.
	missingTopicTime = time.Minute
	// restoreCheckTime is how long capture waits for the leader of a new topic, at each check.
	restoreCheckTime = 5 * time.Second
	// maxPlacements bounds observer.placed, since transforms may derive topics from rows.
	maxPlacements = 1 << 14
)

// topicDeleted is a Gap.Why.
const topicDeleted = "a topic with its rows was deleted"

// placement is the topic of a record before and after the transforms.
type placement struct {
	from, to string
	id       record.TopicID // of to
}

// Placed implements capturestate.Source.
func (s *source) Placed(from, to string, id record.TopicID) {
	at := placement{from, to, id}
	if s.observer.placed[at] {
		return
	}
	if s.observer.placed == nil || len(s.observer.placed) >= maxPlacements {
		s.observer.placed = map[placement]bool{}
	}
	s.observer.placed[at] = true
	s.queue.putPlacement(at)
	s.barrier.Wake()
}

// savePlacements stores the ID of each topic that has got its first record of a table.
func (s *source) savePlacements(ctx context.Context) error {
	byTopic := s.queue.takePlacements()
	if byTopic == nil {
		return nil
	}
	for _, n := range Sorted(s.tables) {
		p := s.tables[n]
		for _, at := range byTopic[s.settings.Topic(n)] {
			if p.TopicIDs[at.to] != "" || len(p.TopicIDs) >= capturestate.MaxRoutes {
				continue
			}
			p.setTopicID(at.to, at.id.String())
			if err := s.save(ctx, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// setTopicID replaces the map, which checkpoints share. The ID "" removes the topic.
func (p *progress) setTopicID(topic, id string) {
	ids := map[string]string{}
	maps.Copy(ids, p.TopicIDs)
	if ids[topic] = id; id == "" {
		delete(ids, topic)
	}
	p.TopicIDs = ids
}

// adoptTopics belongs to Open. It gives IDs to the tables that have none, such as those of release 0.3.0.
func (s *source) adoptTopics() {
	for n, p := range s.tables {
		if !p.done || len(p.TopicIDs) > 0 || !s.settings.Takes(n) || s.reader == nil {
			continue
		}
		topics := p.Topics
		if len(topics) == 0 {
			topics = []string{s.observer.predict(n, s.settings.Topic(n))}
		}
		for _, topic := range topics {
			if id := s.topicID(topic); id != "" {
				p.setTopicID(topic, id)
				p.unsaved = true
			}
		}
	}
}

// acceptTopics takes a table's topics as they are now. The caller saves the sync state.
func (s *source) acceptTopics(p *progress) {
	for topic := range p.TopicIDs {
		p.setTopicID(topic, s.topicID(topic))
	}
	p.missingSince = time.Time{}
}

// checkTopics finds the tables whose topics were deleted. One that is being read is checked after its snapshot.
func (s *source) checkTopics(ctx context.Context, flush bool) error {
	if err := s.savePlacements(ctx); err != nil || s.reader == nil {
		return err
	}
	for n := range s.ids {
		p := s.tables[n]
		if p == nil || s.isPending(n) {
			continue
		}
		for topic, was := range p.TopicIDs {
			id := s.topicID(topic)
			if id == was {
				continue
			}
			deleted, known := s.wasDeleted(ctx, p, topic, id, flush)
			if !known {
				continue
			}
			if p.setTopicID(topic, id); deleted {
				s.task.Logger.Warn("topic of a table was deleted", "topic", topic)
				p.noteDeletion()
			}
			p.missingSince = time.Time{}
			if err := s.save(ctx, n); err != nil {
				return err
			}
		}
	}
	return nil
}

// wasDeleted judges a topic that has another ID now, or "" for none.
func (s *source) wasDeleted(ctx context.Context, p *progress, topic, id string, flush bool) (deleted, known bool) {
	if id != "" {
		ctx, cancel := context.WithTimeout(ctx, restoreCheckTime)
		defer cancel()
		restored, err := s.reader.Restored(ctx, topic)
		return !restored, err == nil
	}
	if len(p.Topics) > 1 { // such as one for each day. The others lack nothing
		return false, false
	}
	if p.missingSince.IsZero() {
		p.missingSince = s.task.Now()
	}
	return true, flush || s.task.Now().Sub(p.missingSince) >= missingTopicTime
}

// noteDeletion keeps an earlier reason too, so that nobody dismisses the warning for that reason alone.
func (p *progress) noteDeletion() {
	switch p.Why {
	case "", foundDifferent:
		p.Why = topicDeleted
	default:
		p.Why = withReason(p.Why, topicDeleted)
	}
}

// refillsTopic reports whether a table whose topic was deleted is read again without a request. If another warning needs a truncation
// that it cannot have, the user's own snapshot must find the new topic empty.
func (s *source) refillsTopic(n Name, p *progress) bool {
	rowsReplaceRows := len(p.Key) > 0 && !p.Removed && !p.Stale && p.Omitted == ""
	mayTruncate := s.truncates() && s.truncationRisk(n) == ""
	return s.settings.Snapshots() && len(p.Topics) <= 1 && (rowsReplaceRows || mayTruncate)
}

func (q *queue) putPlacement(at placement) {
	q.Lock()
	defer q.Unlock()
	if q.placements == nil {
		q.placements = map[string][]placement{}
	}
	if all := q.placements[at.from]; len(all) < capturestate.MaxRoutes && !slices.Contains(all, at) {
		q.placements[at.from] = append(all, at)
	}
}

func (q *queue) takePlacements() (all map[string][]placement) {
	q.Lock()
	defer q.Unlock()
	all, q.placements = q.placements, nil
	return all
}
