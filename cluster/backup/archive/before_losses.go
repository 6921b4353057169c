package archive

// A backup after a loss counts as complete without the lost records, so an earlier one may have their only copy. A prune may have nothing
// but the location. So each manifest says which losses were open at its cut, and keeps the backups from before them while it is kept:
//
//	recorded, and not acknowledged    are in its metadata
//	pending in a node's own file      are in Manifest.PendingLosses
//	unknown, as a node was absent     Manifest.Absent names it; the node's last backup stays, if losses were or could become pending then
//
// For example, during an upgrade: A is taken, node 2 accepts a loss, B is taken, node 2 stops, C is taken. C keeps B, and B keeps A.
// Once the loss is acknowledged, D keeps none of them.

import (
	"slices"
	"time"
	"unique"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/record"
)

// ToReleaseBeforeLosses is the remedy for backup.Pruned.BeforeLosses.
const ToReleaseBeforeLosses = "finish any upgrade with all nodes running, acknowledge what `millstream cluster losses` lists, " +
	"and take a backup; it is pruned once the backups from before that step have expired"

// OpenLoss is what a prune needs to know of a loss. Its keys are a stored format.
type OpenLoss struct {
	Topic  string `json:"topic,omitempty"` // empty if it is not known yet
	TimeMs int64  `json:"time_ms"`
}

// OpenLosses returns the unacknowledged losses, once for each topic and time.
func OpenLosses(losses []meta.Loss) (open []OpenLoss) {
	seen := map[OpenLoss]bool{}
	for _, l := range losses {
		if o := (OpenLoss{l.Name, l.TimeMs}); !l.Acknowledged && !seen[o] {
			open, seen[o] = append(open, o), true
		}
	}
	return open
}

// coverage is what the losses of later backups need to know of a manifest.
type coverage struct {
	topics        []unique.Handle[string] // all backups share the names
	absent        []record.MemberID
	lossesMayWait bool // a node had a pending loss, or would not have recorded a new one
}

func coverageOf(m *Manifest) coverage {
	c := coverage{absent: m.Absent, lossesMayWait: len(m.PendingLosses) > 0 || meta.KnowLosses(m.Table) != nil}
	for name := range m.Topics {
		c.topics = append(c.topics, unique.Make(name))
	}
	return c
}

// beforeLosses returns the backups that m keeps because of losses. It needs the earlier manifests to have been read.
func (p *pruning) beforeLosses(of backup.Summary, m *Manifest) (ids []string) {
	earlier := slices.DeleteFunc(slices.Clone(p.all), func(s backup.Summary) bool { return s.ID == of.ID || !p.lineages.descends(of, s) })
	recorded := meta.Losses(m.Table)
	for _, l := range slices.Concat(OpenLosses(recorded), m.PendingLosses) {
		ids = slices.Concat(ids, lastBefore(earlier, l.TimeMs), p.withTopicBefore(earlier, l))
	}
	for _, l := range recorded {
		for _, s := range earlier {
			if l.Merged && !l.Acknowledged && s.Time.UnixMilli() < l.TimeMs { // it has only the time of the newest loss that it covers
				ids = append(ids, s.ID)
			}
		}
	}
	for _, node := range m.Absent {
		for _, s := range slices.Backward(earlier) {
			if c := p.coverage[s.ID]; !slices.Contains(c.absent, node) {
				if c.lossesMayWait { // s stays even if it cannot be restored, since it names the node's losses
					ids = append(append(ids, s.ID), lastBefore(earlier, s.Time.UnixMilli()+1)...)
				}
				break
			}
		}
	}
	slices.Sort(ids)
	return slices.Clone(slices.Compact(ids))
}

// lastBefore returns the last restorable backup before a time, and the last complete one. all is sorted by age.
func lastBefore(all []backup.Summary, timeMs int64) (ids []string) {
	for _, s := range slices.Backward(all) {
		if s.Time.UnixMilli() >= timeMs || !restorable(s) {
			continue
		}
		if s.Partial == nil {
			return append(ids, s.ID)
		}
		if len(ids) == 0 {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// withTopicBefore returns the backups before a loss that have records of its topic, back to the last one that has all of them. The last
// complete backup is not enough: a topic is deleted before it is restored, and with a standing exclusion no backup is complete.
func (p *pruning) withTopicBefore(all []backup.Summary, l OpenLoss) (ids []string) {
	name := unique.Make(l.Topic)
	for _, s := range slices.Backward(all) {
		if s.Time.UnixMilli() >= l.TimeMs || !restorable(s) || !slices.Contains(p.coverage[s.ID].topics, name) {
			continue
		}
		i := -1
		if s.Partial != nil {
			i = slices.IndexFunc(s.Partial.Missing, func(m backup.Missing) bool { return m.Topic == l.Topic })
		}
		if i < 0 {
			return append(ids, s.ID)
		}
		if s.Partial.Missing[i].Reason != backup.Excluded {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// outdatedDespiteLosses returns the backups to delete, and reports those that only losses have saved.
func (p *pruning) outdatedDespiteLosses(now time.Time) []string {
	withoutLosses := p.outdated(now)
	for id, kept := range p.keptForLosses {
		p.sources[id] = append(p.sources[id], kept...)
	}
	ids := p.outdated(now)
	for _, id := range withoutLosses {
		if !slices.Contains(ids, id) {
			p.result.BeforeLosses = append(p.result.BeforeLosses, id)
		}
	}
	return ids
}
