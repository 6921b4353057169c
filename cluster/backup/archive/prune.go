package archive

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

// Prune deletes manifests, and then the objects that no remaining backup needs. It may be interrupted at any point.
func Prune(ctx context.Context, store objectstore.Store, o backup.PruneOptions, now time.Time) (backup.Pruned, error) {
	if o.Keep < 0 || o.KeepFor < 0 {
		return backup.Pruned{}, fault.New(fault.InvalidRequest, "the number and the age of the backups to keep cannot be negative")
	}
	all, err := List(ctx, store)
	if err != nil {
		return backup.Pruned{}, err
	}
	for _, id := range o.Delete {
		if !slices.ContainsFunc(all, func(s backup.Summary) bool { return s.ID == id }) {
			return backup.Pruned{}, unknownBackup(store, id)
		}
	}
	p := backup.Pruned{Backups: outdated(all, o, now)}
	if o.DryRun {
		_, err := garbage(ctx, store, &p)
		return p, err
	}
	err = withLease(ctx, store, pruneLease, func(ctx context.Context, l *Lease) error {
		running, expired, err := l.others(ctx, backupLease)
		if err != nil {
			return err
		}
		var manifests, objects []string
		if p.Deferred = running; !running {
			if objects, err = garbage(ctx, store, &p); err != nil {
				return err
			}
		}
		for _, id := range p.Backups {
			manifests = append(manifests, manifestKey(id))
		}
		if err := l.delete(ctx, manifests); err != nil {
			return err
		}
		return l.delete(ctx, append(objects, expired...))
	})
	return p, err
}

// outdated returns the ids to delete of backups that are sorted by age, oldest first.
func outdated(all []backup.Summary, o backup.PruneOptions, now time.Time) []string {
	ids, newer := []string{}, map[string]int{}
	for _, s := range slices.Backward(all) {
		ruled := o.Retention != backup.Retention{} && s.Damage == "" && (o.Cluster == "" || o.Cluster == s.Cluster)
		young := o.KeepFor > 0 && now.Sub(s.Time) < o.KeepFor
		if slices.Contains(o.Delete, s.ID) || ruled && !young && newer[s.Cluster] >= max(o.Keep, 1) {
			ids = append(ids, s.ID)
		} else {
			newer[s.Cluster]++
		}
	}
	slices.Reverse(ids)
	return ids
}

// garbage lists the objects that only p.Backups need, or no backup, and counts them in p. It lists the manifests again, because a
// backup may have ended just before the lease was taken.
func garbage(ctx context.Context, store objectstore.Store, p *backup.Pruned) (keys []string, _ error) {
	ids, err := listIDs(ctx, store)
	if err != nil {
		return nil, err
	}
	needed := map[string]bool{}
	for _, id := range slices.DeleteFunc(ids, func(id string) bool { return slices.Contains(p.Backups, id) }) {
		m, err := load(ctx, store, id)
		if errors.Is(err, objectstore.ErrDamaged) {
			err = fault.New(fault.StorageError, "the objects of backup %s are unknown: %w", id, err).WithHint("or delete it with --id")
		}
		if err != nil {
			return nil, err
		}
		for _, ref := range m.Refs() {
			needed[ref.Key] = true
		}
	}
	for _, dir := range []string{dataDir, partsDir} {
		for o, err := range store.List(ctx, dir) {
			if err != nil {
				return nil, err
			}
			if _, _, segment := parseSegment(o); segment && !needed[o.Key] || partPattern.MatchString(o.Key) {
				keys, p.Objects, p.Bytes = append(keys, o.Key), p.Objects+1, p.Bytes+o.Size
			}
		}
	}
	return keys, nil
}

// delete removes objects for as long as the lease holds.
func (l *Lease) delete(ctx context.Context, keys []string) error {
	jobs := make([]Job, len(keys))
	for i, key := range keys {
		jobs[i] = func(ctx context.Context) error {
			if err := l.Check(); err != nil {
				return err
			}
			return l.store.Delete(ctx, key)
		}
	}
	return NewTransfer(0, nil).Run(ctx, jobs)
}
