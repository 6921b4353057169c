package cutover

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/site"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
)

// stillTime is how long the ends of the other cluster must not change before a promotion.
const stillTime = time.Second

// hold is a reason why a topic cannot be promoted yet.
type hold int

const (
	unreadableThere hold = iota
	unreadableHere
	fewerPartitions
	growing
	inTransaction
	stuck
	lagging
	ahead
	settling // nothing is wrong, but the ends have not been watched for long enough
)

// holdTexts take the topics, and the name of the mirror. None spells out the promotion: without the topics and options of the request,
// that command would promote everything.
var holdTexts = map[hold]string{
	unreadableThere: "%s cannot be read in the other cluster: `millstream mirror status %s` says why; if that cluster is lost, add --force",
	unreadableHere:  "%s cannot be read in this cluster: see `millstream cluster health`, and then `millstream mirror status %s`",
	fewerPartitions: "the other cluster has more partitions of %s: `millstream mirror status %s` says why they are not here",
	growing:         "producers still write to %[1]s in the other cluster: stop them, and repeat the command",
	inTransaction: "a transaction is open in %[1]s in the other cluster: let its producer end it, or wait for its timeout, and repeat " +
		"the command",
	stuck: "the copy of %s lags and does not advance: if the mirror is paused, run `millstream mirror resume %[2]s`; " +
		"else `millstream mirror status %[2]s` says why",
	lagging:  "the copy of %s has not caught up: wait until `millstream mirror status %s` shows no lag, or raise --wait",
	ahead:    "the other cluster has lost records of %s that are here: see `millstream mirror status %s`, or add --force",
	settling: "%[1]s appeared during the promotion: repeat the command",
}

// holds has the topics that each reason holds up.
type holds map[hold][]string

// onlySettling reports whether waiting is certain to help.
func (h holds) onlySettling() bool { return len(h) == 1 && h[settling] != nil }

// lines names the topics and the remedies.
func (h holds) lines(mirrorName string) (all []string) {
	for _, reason := range slices.Sorted(maps.Keys(h)) {
		if reason != settling || len(h) == 1 {
			all = append(all, fmt.Sprintf(holdTexts[reason], joined(distinct(h[reason]), ", "), mirrorName))
		}
	}
	return all
}

// sighting is a partition in both clusters. Ours was read first.
type sighting struct {
	mirror.Partition
	local   mirror.Range
	source  site.Offsets
	lacking bool // the topic has more partitions in the other cluster
}

// track is what has been seen of a partition.
type track struct {
	end, sourceEnd record.Offset
	since          time.Time // sourceEnd was seen no later than this
	grew, advanced bool      // sourceEnd and end have changed at some time
}

// standstill decides when topics can be promoted. The zero value has seen nothing.
type standstill struct {
	tracks map[mirror.Partition]track
	// changes counts the observations that have found a new partition or a new end.
	changes int
	// changed has the value of changes after each topic's last one.
	changed map[string]int
}

// observe takes sightings that were made between two times. Without holds, the topics can be promoted.
func (s *standstill) observe(began, ended time.Time, sightings []sighting) holds {
	if s.tracks == nil {
		s.tracks, s.changed = map[mirror.Partition]track{}, map[string]int{}
	}
	found, changed := holds{}, false
	for _, seen := range sightings {
		reasons, moved := s.follow(began, ended, seen)
		for _, reason := range reasons {
			found[reason] = append(found[reason], seen.Topic)
		}
		if moved {
			changed, s.changed[seen.Topic] = true, s.changes+1
		}
	}
	if changed {
		s.changes++
	}
	return found
}

func (s *standstill) follow(began, ended time.Time, seen sighting) (reasons []hold, moved bool) {
	switch {
	case seen.source.Err != nil:
		return []hold{unreadableThere}, false
	case seen.local.Err != nil:
		return []hold{unreadableHere}, false
	}
	was, known := s.tracks[seen.Partition]
	t := track{seen.local.End, seen.source.End, was.since, was.grew, was.advanced || known && seen.local.End != was.end}
	if !known || t.sourceEnd != was.sourceEnd {
		t.since, t.grew = ended, known
	}
	s.tracks[seen.Partition] = t
	if seen.lacking {
		reasons = append(reasons, fewerPartitions)
	}
	if still := began.Sub(t.since) >= stillTime; !still && t.grew {
		reasons = append(reasons, growing)
	} else if !still {
		reasons = append(reasons, settling)
	}
	if seen.source.Stable < t.sourceEnd {
		reasons = append(reasons, inTransaction)
	}
	switch lags := t.end < min(seen.source.Stable, t.sourceEnd); {
	case t.end > t.sourceEnd:
		reasons = append(reasons, ahead)
	case lags && t.advanced:
		reasons = append(reasons, lagging)
	case lags:
		reasons = append(reasons, stuck)
	}
	return reasons, !known || t.end != was.end || t.sourceEnd != was.sourceEnd
}

// cut returns the ends of a topic that has no holds.
func (s *standstill) cut(t mirror.Topic) []record.Offset {
	ends := make([]record.Offset, t.Partitions)
	for n := range ends {
		ends[n] = s.tracks[t.Partition(n)].end
	}
	return ends
}
