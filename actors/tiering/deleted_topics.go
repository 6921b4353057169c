package tiering

import (
	"context"
	"maps"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	firstSearch    = time.Minute // after this node has become the controller
	searchEvery    = 24 * time.Hour
	removalRetry   = 30 * time.Second
	removalTimeout = time.Hour
	minTopicDelay  = 3 * scanEvery // until the leaders have cancelled their uploads
)

// deletedTopics is the removal of the objects of deleted topics, which the leader of the metadata does. It learns of a deletion from
// the table. It also searches the store, for the topics that were deleted before its term.
type deletedTopics struct {
	table     *placement.Table
	anyTiered bool
	known     map[record.TopicID]int64 // the topics that this process has seen tiered, with their delay in ms
	due       map[string]time.Time     // by topic id in hex

	term              record.Epoch
	searchAt, retryAt time.Time
	running           bool
	err               error
}

func (s *scheduler) noteTopics(t *placement.Table) {
	d := &s.topics
	if d.table == t {
		return
	}
	if d.table == nil {
		d.known, d.due = map[record.TopicID]int64{}, map[string]time.Time{}
	}
	d.table, d.anyTiered = t, false
	for id, topic := range t.ByID {
		if topic.Config.Tiering != nil {
			d.anyTiered, d.known[id] = true, min(topic.Config.DeleteDelayMs(), searchEvery.Milliseconds())
		}
	}
	for id, delayMs := range d.known {
		if t.ByID[id] == nil {
			d.due[id.String()] = s.p.Now().Add(max(time.Duration(delayMs)*time.Millisecond, minTopicDelay))
			delete(d.known, id)
		}
	}
}

// removeDeletedTopics starts the next removal or search. metadata is nil unless this node leads that log.
func (s *scheduler) removeDeletedTopics(t *placement.Table, metadata *leader) {
	d, now := &s.topics, s.p.Now()
	if metadata == nil || s.p.Objects == nil {
		clear(d.due)
		d.err = nil
		return
	}
	if d.term != metadata.term {
		d.term, d.searchAt = metadata.term, now.Add(firstSearch)
	}
	if d.running || s.probe.twin || now.Before(d.retryAt) {
		return
	}
	dir := tiered.TopicsDir(t.ClusterID)
	for id, at := range d.due {
		if !now.Before(at) {
			var deleted int64
			s.upkeepTopics(func(ctx context.Context) error { return s.removeAll(ctx, dir+id+"/", &deleted) }, func() {
				s.totals.DeletedObjects += deleted
				delete(d.due, id)
			})
			return
		}
	}
	if !now.Before(d.searchAt) {
		found := map[string]time.Time{}
		s.upkeepTopics(func(ctx context.Context) error { return s.findDeleted(ctx, dir, *metadata, found) }, func() {
			maps.Copy(found, d.due)
			d.due, d.searchAt = found, now.Add(searchEvery)
		})
	}
}

// upkeepTopics runs work on the pool, and succeeded on the actor.
func (s *scheduler) upkeepTopics(work func(context.Context) error, succeeded func()) {
	d := &s.topics
	d.running = true
	s.submit(s.upkeep, func() error {
		ctx, cancel := context.WithTimeout(s.ctx, removalTimeout)
		defer cancel()
		return work(ctx)
	}, func(err error) {
		if d.running, d.err = false, err; err != nil {
			d.retryAt = s.p.Now().Add(removalRetry)
			s.totals.Failures++
			return
		}
		succeeded()
	})
}

// findDeleted adds the topics to found that have objects and do not exist. It blocks. A topic is in the metadata before its first
// object is written, so the table must be confirmed as current after the listing.
func (s *scheduler) findDeleted(ctx context.Context, dir string, metadata leader, found map[string]time.Time) error {
	for object, err := range s.p.Objects.List(ctx, dir) {
		if err != nil {
			return err
		}
		if id, _, ok := strings.Cut(strings.TrimPrefix(object.Key, dir), "/"); ok {
			found[id] = time.Time{}
		}
	}
	if _, err := metadata.query(ctx, partition.Leads{}); err != nil {
		return err
	}
	for id := range s.p.Table().ByID {
		delete(found, id.String())
	}
	return nil
}

// removeAll deletes the segments and pages below a prefix, and leaves files of other forms. It blocks.
func (s *scheduler) removeAll(ctx context.Context, prefix string, deleted *int64) error {
	for object, err := range s.p.Objects.List(ctx, prefix) {
		if err != nil {
			return err
		}
		if _, ours := tiered.ParseKey(object.Key); ours {
			if err := s.p.Objects.Delete(ctx, object.Key); err != nil {
				return err
			}
			*deleted++
		}
	}
	return nil
}
