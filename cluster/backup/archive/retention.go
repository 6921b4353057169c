package archive

// Retention goes through a cluster's backups from the newest to the oldest, and tracks what none of the kept, restorable ones has.
// A backup that has some of that stays. If C lacks x/0 and y/0, B lacks y/0, and A lacks x/0, then B stays for x/0 and A for y/0.

import (
	"maps"
	"math"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/record"
)

type namedPartition struct {
	topic  string
	number int
}

// lacking has, for each incomplete partition, the missing offsets.
type lacking map[namedPartition]Gaps

func lackingOf(s backup.Summary) lacking {
	l := lacking{}
	if s.Partial == nil {
		return l
	}
	for _, gap := range s.Partial.Missing {
		if gap.Reason != backup.Damaged {
			gap.From, gap.To = 0, math.MaxInt64
		}
		at := namedPartition{gap.Topic, gap.Partition}
		if gaps := l[at]; len(gaps) > 0 && gaps[len(gaps)-1].To == record.Offset(gap.From) {
			gaps[len(gaps)-1].To = record.Offset(gap.To)
		} else {
			l[at] = append(gaps, Gap{record.Offset(gap.From), record.Offset(gap.To)})
		}
	}
	return l
}

// keptBackups is what retention has kept of a cluster's newer backups.
type keptBackups struct {
	count    int     // of the restorable ones
	complete bool    // a restorable one is complete
	lacking  lacking // in all restorable ones; nil without any
}

// lackingWith returns what would still be missing with one more backup.
func (k keptBackups) lackingWith(s backup.Summary) lacking {
	l := lackingOf(s)
	if k.lacking == nil {
		return l
	}
	both := lacking{}
	for at, gaps := range l {
		for _, gap := range gaps {
			for _, other := range k.lacking[at].after(gap.From) {
				if other.From >= gap.To {
					break
				}
				both[at] = append(both[at], Gap{max(gap.From, other.From), min(gap.To, other.To)})
			}
		}
	}
	return both
}

func (k keptBackups) replace(s backup.Summary) bool {
	return k.lacking != nil && maps.EqualFunc(k.lacking, k.lackingWith(s), slices.Equal) && (k.complete || s.Partial != nil)
}

func restorable(s backup.Summary) bool {
	return s.Unrestorable == "" && s.NeedsKey == "" && s.Damage == ""
}

// outdated returns the ids to delete of backups that are sorted by age, oldest first. sources has, by id, the backups with the records
// of its withheld topics and of its losses; they stay as long as it does.
func outdated(all []backup.Summary, sources map[string][]string, o backup.PruneOptions, now time.Time) []string {
	ids, clusters, needed := []string{}, map[string]keptBackups{}, map[string]bool{}
	for _, s := range slices.Backward(all) {
		kept := clusters[s.Cluster]
		ruled := o.Retention != backup.Retention{} && !s.Time.IsZero() && (o.Cluster == "" || o.Cluster == s.Cluster)
		selected := kept.count < o.Keep || o.KeepFor > 0 && now.Sub(s.Time) < o.KeepFor
		if slices.Contains(o.Delete, s.ID) || ruled && !selected && !needed[s.ID] && kept.replace(s) {
			ids = append(ids, s.ID)
			continue
		}
		if restorable(s) {
			kept.count++
			kept.complete, kept.lacking = kept.complete || s.Partial == nil, kept.lackingWith(s)
		}
		clusters[s.Cluster] = kept
		for _, id := range sources[s.ID] {
			needed[id] = true
		}
	}
	slices.Reverse(ids)
	return ids
}
