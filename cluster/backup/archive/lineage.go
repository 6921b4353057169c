package archive

// A copy of a cluster's disks has the cluster's id, so the id does not tell their backups apart. Before each backup, its coordinator
// therefore takes the next number in the metadata, under a random name of its process. A manifest has that version vector with the
// rest of the metadata:
//
//	A  p:1          before the copy
//	B  p:2          the original goes on
//	C  p:1 q:2      the copy
//
// B and C descend from A, and neither from the other. So each heads a branch, which has its own retention. Until B exists, nothing
// tells the copy from a cluster that has moved. 0.3.0 takes no number, but it carries the vector along. So a backup without
// any, and from after the first number, is of another branch.

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	lineageKind = "backup"
	lineageName = "lineage"

	maxLineage  = 256 // processes
	maxCompared = 8   // the newest manifests that OtherWriter reads
)

// lineage has the last number that each process has taken, ascending.
type lineage []lineageEntry

// lineageEntry has the keys of a stored format.
type lineageEntry struct {
	Process uint64 `json:"process"`
	Number  int64  `json:"number"`
	FirstMs int64  `json:"first_ms"` // when the number 1 was taken
}

func lineageOf(t *placement.Table) (l lineage) {
	if d, _ := t.Definition(lineageKind, lineageName); Decode(d.Body, &l) != nil {
		return nil
	}
	return l
}

// NumberBackup returns the change of the metadata with which a process takes the next number.
func NumberBackup(t *placement.Table, process uint64, now time.Time) (definition.Change, error) {
	before, _ := t.Definition(lineageKind, lineageName)
	body, err := Encode(lineageOf(t).next(process, now))
	return definition.Change{Definition: definition.Definition{Kind: lineageKind, Name: lineageName, Body: body}, Expect: before.Version}, err
}

func (l lineage) next(process uint64, now time.Time) lineage {
	taken := lineageEntry{process, 1, now.UnixMilli()}
	if len(l) > 0 {
		taken.Number, taken.FirstMs = l[len(l)-1].Number+1, l[0].FirstMs
	}
	l = append(slices.DeleteFunc(slices.Clone(l), func(e lineageEntry) bool { return e.Process == process }), taken)
	return l[max(0, len(l)-maxLineage):]
}

// descends is also true for an equal lineage, and for one that is older than all that l remembers.
func (l lineage) descends(from lineage) bool {
	if len(from) == 0 {
		return true
	}
	last := from[len(from)-1]
	return len(l) == maxLineage && last.Number < l[0].Number ||
		slices.ContainsFunc(l, func(e lineageEntry) bool { return e.Process == last.Process && e.Number >= last.Number })
}

// descendsFromBackup is descends for the lineage of a backup that was cut at a time.
func (l lineage) descendsFromBackup(from lineage, at time.Time) bool {
	if len(from) == 0 && len(l) > 0 {
		return at.UnixMilli() <= l[0].FirstMs
	}
	return l.descends(from)
}

// lineages are those of a location's backups, by id.
type lineages map[string]lineage

func (ls lineages) descends(s, from backup.Summary) bool {
	return s.Cluster == from.Cluster && ls[s.ID].descendsFromBackup(ls[from.ID], from.Time)
}

// heads returns the last backup of each branch of each cluster.
func (ls lineages) heads(all []backup.Summary) (heads []backup.Summary) {
	for _, s := range slices.Backward(all) {
		if !slices.ContainsFunc(heads, func(head backup.Summary) bool { return ls.descends(head, s) }) {
			heads = append(slices.DeleteFunc(heads, func(head backup.Summary) bool { return ls.descends(s, head) }), s)
		}
	}
	return heads
}

// outdated is the function outdated for each branch: a backup stays if any branch keeps it. A cluster's own prune
// spares all other branches, with what they share with its own.
func (p *pruning) outdated(now time.Time) []string {
	ls, all, o, kept := p.lineages, p.all, p.options, map[string]bool{}
	for _, head := range ls.heads(all) {
		seen := slices.DeleteFunc(slices.Clone(all), func(s backup.Summary) bool { return s.Cluster == head.Cluster && !ls.descends(head, s) })
		options := o
		if head.Cluster == o.Cluster && slices.ContainsFunc(p.own, func(id string) bool { return !ls[head.ID].descends(ls[id]) }) {
			options.Retention = backup.Retention{}
		}
		ids := outdated(seen, p.sources, options, now)
		for _, s := range seen {
			kept[s.ID] = kept[s.ID] || !slices.Contains(ids, s.ID)
		}
	}
	var ids []string
	for _, s := range all {
		if stays, judged := kept[s.ID]; judged && !stays {
			ids = append(ids, s.ID)
		}
	}
	return ids
}

// OtherWriter returns the id of a backup in the location of m that a relative of its cluster has made, or none. That is one of another
// branch, or one that the other side of a restore has made after since. It reads the newest few, and known, its last result.
func (m *Manifest) OtherWriter(ctx context.Context, store objectstore.Store, since time.Time, known string) (string, error) {
	ids, own := m.Earlier[max(0, len(m.Earlier)-maxCompared):], lineageOf(m.Table)
	if known != "" {
		ids = append([]string{known}, ids...)
	}
	for _, id := range slices.Backward(ids) {
		switch _, other, err := describe(ctx, store, id); {
		case err != nil && !errors.Is(err, objectstore.ErrNotFound):
			return known, err
		case other == nil:
		case other.Table.ClusterID == m.Table.ClusterID:
			if l := lineageOf(other.Table); !own.descendsFromBackup(l, other.Time) && !l.descendsFromBackup(own, m.Time) {
				return id, nil
			}
		case other.Time.After(since) && m.sharesTopic(other) && !m.succeeds(other):
			if l := lineageOf(other.Table); len(l) == 0 || !own.descends(l) { // otherwise it is a predecessor's, whatever the clocks say
				return id, nil
			}
		}
	}
	return "", nil
}
