package tiering

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/offload"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/partition/tiered"
	"github.com/millstream-io/millstream/proto/backoff"
	"github.com/millstream-io/millstream/proto/record"
)

const (
	foundDelay     = time.Minute // from a search to the removal of what it has found
	searchEvery    = 24 * time.Hour
	removalRetry   = 30 * time.Second
	removalTimeout = time.Hour
	minTopicDelay  = 3 * scanEvery // until the leaders have cancelled their uploads
)

// searchRetries is for an unknown topic, whose marker another node may still write.
var searchRetries = backoff.Policy{Min: 10 * time.Second, Max: time.Hour}

// deletedTopics is the removal of the objects of deleted topics, which the leader of the metadata does. It learns of a deletion from
// the table. It also searches the store, for the topics that were deleted before its term. Each node that knew such a topic has left a
// marker. A topic without one may belong to another copy of the cluster, and stops all deletions.
type deletedTopics struct {
	table     *placement.Table
	anyTiered bool
	known     map[record.TopicID]int64 // the topics that this process has seen tiered, with their delay in ms
	due       map[string]time.Time     // by topic id in hex

	term              record.Epoch
	searchAt, retryAt time.Time
	searchDelay       time.Duration
	unsearched        bool   // in this term
	unknown           string // the URL of a topic without a marker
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
			if _, known := d.known[id]; !known {
				s.own.stale = true
			}
			d.anyTiered, d.known[id] = true, min(topic.Config.DeleteDelayMs(), searchEvery.Milliseconds())
		}
	}
	for id, delayMs := range d.known {
		if t.ByID[id] == nil {
			d.due[id.String()] = s.p.Now().Add(max(time.Duration(delayMs)*time.Millisecond, minTopicDelay))
			delete(d.known, id)
			s.own.stale = true
		}
	}
	maps.DeleteFunc(s.terms, func(tp record.TopicPartition, _ record.Epoch) bool { return t.ByID[tp.Topic] == nil })
}

// noteController plans a search for each term. metadata is nil unless this node leads that log.
func (s *scheduler) noteController(metadata *leader) {
	switch d := &s.topics; {
	case metadata == nil || s.p.Objects == nil:
		clear(d.due)
		d.term, d.err, d.unsearched, d.unknown = 0, nil, false, ""
	case d.term != metadata.term:
		d.term, d.searchAt, d.unsearched = metadata.term, time.Time{}, true
	}
}

// removeDeletedTopics starts the next search or removal.
func (s *scheduler) removeDeletedTopics(t *placement.Table, metadata *leader) {
	d, now := &s.topics, s.p.Now()
	if metadata == nil || d.running || *s.blocked.Load() != nil || s.own.running || s.own.stale || now.Before(d.retryAt) {
		return
	}
	if !now.Before(d.searchAt) {
		s.searchTopics(t, *metadata)
		return
	}
	for id, at := range d.due {
		if !now.Before(at) && !s.orders.Load().keep {
			var deleted int64
			s.upkeepTopics(func(ctx context.Context) error { return s.removeAll(ctx, t.ClusterID, id, &deleted) }, func() {
				s.totals.DeletedObjects += deleted
				delete(d.due, id)
			})
			return
		}
	}
}

func (s *scheduler) searchTopics(t *placement.Table, metadata leader) {
	d, takenOver := &s.topics, s.own.takenOver
	var deleted map[string]bool
	s.upkeepTopics(func(ctx context.Context) (err error) {
		deleted, err = s.findAbsent(ctx, t.ClusterID, metadata, takenOver)
		return err
	}, func() {
		s.noteTopics(s.p.Table()) // a topic that was deleted during the search has no marker yet
		now := s.p.Now()
		d.unsearched, d.unknown, d.searchAt = false, "", now.Add(searchEvery)
		for _, id := range slices.Sorted(maps.Keys(deleted)) {
			switch _, due := d.due[id]; {
			case due:
			case deleted[id]:
				d.due[id] = now.Add(foundDelay)
			default:
				d.unknown = s.p.Objects.URL(tiered.TopicsDir(t.ClusterID) + id)
			}
		}
		if d.unknown != "" {
			d.searchDelay = searchRetries.Next(d.searchDelay)
			d.searchAt = now.Add(d.searchDelay)
			s.p.Logger.Warn("the object store has an unknown topic", "err", placement.UnknownTopicText(d.unknown)+"; "+placement.TakeOverRemedy)
		}
	})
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

// findAbsent returns the topics that have objects and do not exist, each with whether its objects may go: a node has seen its deletion,
// or the operator has taken them over. It blocks. A topic is in the metadata before its first object is written, so the table must be
// confirmed as current after the listing.
func (s *scheduler) findAbsent(ctx context.Context, clusterID string, metadata leader, takenOver int64) (map[string]bool, error) {
	dir, newest := tiered.TopicsDir(clusterID), map[string]int64{}
	for object, err := range s.p.Objects.List(ctx, dir) {
		if err != nil {
			return nil, err
		}
		id, _, below := strings.Cut(strings.TrimPrefix(object.Key, dir), "/")
		if _, ours := tiered.ParseKey(object.Key); ours && below {
			newest[id] = max(newest[id], object.Modified.Unix(), 1)
		}
	}
	dir = offload.SuspectsDir(clusterID)
	for marker, err := range s.p.Objects.List(ctx, dir) {
		if err != nil {
			return nil, err
		}
		if id, _, below := strings.Cut(strings.TrimPrefix(marker.Key, dir), "/"); below && newest[id] == 0 {
			newest[id] = 0 // only markers are left
		}
	}
	if err := metadata.Confirm(ctx); err != nil {
		return nil, err
	}
	for id := range s.p.Table().ByID {
		delete(newest, id.String())
	}
	deleted := map[string]bool{}
	for id, at := range newest {
		_, marked, err := findMarker(ctx, s.p.Objects, tiered.ClusterDir(clusterID)+deletedDir+id)
		if err != nil {
			return nil, err
		}
		if marked || at > 0 {
			deleted[id] = marked || at <= takenOver
		}
	}
	return deleted, nil
}

// removeAll deletes the segments, pages and suspect markers of a topic, and leaves files of other forms. It blocks.
func (s *scheduler) removeAll(ctx context.Context, clusterID, id string, deleted *int64) error {
	for object, err := range s.p.Objects.List(ctx, tiered.TopicsDir(clusterID)+id+"/") {
		if err != nil {
			return err
		}
		if _, ours := tiered.ParseKey(object.Key); ours {
			if err := offload.Delete(ctx, s.p.Objects, object.Key); err != nil {
				return err
			}
			*deleted++
		}
	}
	for marker, err := range s.p.Objects.List(ctx, offload.SuspectsDir(clusterID)+id+"/") {
		if err == nil {
			err = offload.Delete(ctx, s.p.Objects, marker.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
