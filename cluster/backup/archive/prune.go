package archive

// A segment is unused only if no manifest names it, so a prune must know all manifests. A listing can omit some and still look right.
// So, under its lease, a prune goes like this:
//
//  1. It lists the manifests twice, and reads them. Both listings must agree.
//  2. It collects ids elsewhere: from two listings of the receipts, from the recent ids, from Manifest.Earlier, and from its caller.
//     If the store has the manifest of one that was not listed, it stops.
//  3. It deletes the outdated manifests, and checks that they are gone. A locked one is kept.
//  4. It deletes the segments that no kept manifest names, if a deleted one did, or if an abandoned backup has uploaded them before the
//     newest manifest (see provenance.go). Without any manifest, the newest receipt takes its place.
//
// With the backups A, B and C, listings without B are exposed by its receipt and by C. Listings without C are exposed by its receipt.
// If 0.3.0 has made C, which then has no receipt, step 4 spares what it has added and what it may share.

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

// pruning is a Prune in progress.
type pruning struct {
	store    objectstore.Store
	options  backup.PruneOptions
	lease    *Lease // nil in a dry run
	expected map[string]bool
	own      []string

	provenance
	lineages  lineages
	listed    []string // ids
	receipts  map[string]time.Time
	sources   map[string][]string // see outdated
	inventory *inventory
	all       []backup.Summary
	named     map[string]string // the segments of all backups, each with the id of its newest one
	newest    time.Time         // of the manifests, by the store's clock
	result    backup.Pruned

	coverage      map[string]coverage
	keptForLosses map[string][]string // further sources; see beforeLosses
}

// Prune deletes manifests, and then the objects that no remaining backup needs. It may be interrupted at any point. own has the
// ids of backups that the caller has made. It goes on past deletions that the store refuses, and then returns objectstore.ErrDenied.
func Prune(ctx context.Context, store objectstore.Store, o backup.PruneOptions, now time.Time, own ...string) (backup.Pruned, error) {
	if o.Keep < 0 || o.KeepFor < 0 {
		return backup.Pruned{}, fault.New(fault.InvalidRequest, "the number and the age of the backups to keep cannot be negative")
	}
	p := &pruning{store: store, options: o, expected: map[string]bool{}, receipts: map[string]time.Time{}, named: map[string]string{}}
	p.result.Backups, p.sources, p.lineages, p.own = []string{}, map[string][]string{}, lineages{}, own
	p.coverage, p.keptForLosses = map[string]coverage{}, map[string][]string{}
	p.expect(own)
	if o.DryRun {
		err := p.run(ctx, now)
		return p.result, err
	}
	err := withLease(ctx, store, pruneLease, func(ctx context.Context, l *Lease) error {
		running, expired, err := l.others(ctx, backupLease)
		if err != nil {
			return err
		}
		p.lease, p.result.Deferred = l, running
		if err := p.run(ctx, now); err != nil {
			return err
		}
		_, err = p.delete(ctx, expired)
		return err
	})
	if err == nil && p.result.Locked > 0 {
		err = fault.New(fault.StorageError, "the deletion of %d of the objects in %s %w", p.result.Locked, store.URL(""), objectstore.ErrDenied).
			WithHint("use credentials that may delete, or keep backups for as long as the bucket locks them")
	}
	return p.result, err
}

func (p *pruning) run(ctx context.Context, now time.Time) error {
	if err := p.list(ctx); err != nil {
		return err
	}
	if err := p.read(ctx); err != nil {
		return err
	}
	if err := p.readRuns(ctx, p.store); err != nil {
		return err
	}
	if err := p.readReleases(ctx, p.store); err != nil {
		return err
	}
	ids := p.outdatedDespiteLosses(now)
	if !p.result.Deferred { // a running backup may add its manifest between the listings
		if err := p.proveComplete(ctx, ids); err != nil {
			return err
		}
	}
	p.release(ctx, ids, now)
	if err := p.deleteManifests(ctx, ids); err != nil || p.result.Deferred {
		return err
	}
	if err := p.findReleased(ctx); err != nil {
		return err
	}
	if err := p.deleteSegments(ctx); err != nil {
		return err
	}
	return p.deleteRemains(ctx)
}

func (p *pruning) expect(ids []string) {
	for _, id := range ids {
		p.expected[id] = true
	}
}

// list takes the ids that both listings have as listed, and expects all others.
func (p *pruning) list(ctx context.Context) error {
	for round := range 2 {
		ids, err := listIDs(ctx, p.store)
		if err != nil {
			return err
		}
		p.expect(ids)
		p.listed = slices.DeleteFunc(ids, func(id string) bool { return round > 0 && !p.isListed(id) })
		if err := listReceipts(ctx, p.store, p.receipts); err != nil {
			return err
		}
	}
	for id := range p.receipts {
		p.expected[id] = true
	}
	recent, _, err := recentIDs(ctx, p.store)
	p.expect(recent)
	return err
}

func (p *pruning) isListed(id string) bool {
	_, found := slices.BinarySearch(p.listed, id)
	return found
}

// read holds one manifest at a time.
func (p *pruning) read(ctx context.Context) (err error) {
	if p.inventory, err = takeInventory(ctx, p.store); err != nil {
		return err
	}
	for _, id := range p.listed {
		s, m, err := p.inventory.describe(ctx, id)
		if err != nil {
			return fault.New(fault.CodeOf(err), "backup %s is listed, and cannot be checked: %w", id, err)
		}
		if p.all = append(p.all, s); m != nil {
			p.expect(m.Earlier)
			p.lineages[id] = lineageOf(m.Table)
			_, p.sources[id] = m.withheld()
			p.coverage[id], p.keptForLosses[id] = coverageOf(m), p.beforeLosses(s, m)
			for _, ref := range m.Refs() {
				p.named[ref.Key] = id
			}
		}
	}
	if len(p.listed) == 0 {
		for _, written := range p.receipts {
			p.newest = later(p.newest, written)
		}
		return nil
	}
	last, err := p.store.Stat(ctx, manifestKey(p.listed[len(p.listed)-1]))
	if p.newest = last.Modified; errors.Is(err, objectstore.ErrNoKey) { // proveComplete explains it
		return nil
	}
	return err
}

// proveComplete fails unless the segments of all backups that remain are known.
func (p *pruning) proveComplete(ctx context.Context, outdated []string) error {
	for id := range p.expected {
		if p.isListed(id) {
			continue
		}
		if _, err := p.store.Stat(ctx, manifestKey(id)); err == nil {
			return unlisted(p.store, manifestKey(id))
		} else if !errors.Is(err, objectstore.ErrNotFound) {
			return err
		}
	}
	for _, s := range p.all {
		if s.Time.IsZero() && !slices.Contains(outdated, s.ID) {
			if _, err := p.loadKept(ctx, s.ID); err != nil {
				return err
			}
		}
	}
	return nil
}

func unlisted(store objectstore.Store, key string) error {
	return fault.New(fault.StorageError, "object %s exists, and a listing of the store omits it", store.URL(key)).
		WithHint("nothing was deleted; run the command again, and if it recurs, check the store and any proxy or cache before it")
}

func (p *pruning) loadKept(ctx context.Context, id string) (*Manifest, error) {
	m, err := load(ctx, p.store, id)
	if unreadable(err) {
		err = fault.New(fault.StorageError, "the objects of backup %s are unknown: %w", id, err).WithHint("or delete it with --id")
	}
	return m, err
}

func (p *pruning) deleteManifests(ctx context.Context, ids []string) error {
	for _, id := range p.options.Delete {
		if !p.isListed(id) {
			return unknownBackup(p.store, id)
		}
	}
	for _, id := range ids {
		deleted, err := p.delete(ctx, []string{manifestKey(id)})
		if err != nil {
			return err
		}
		if len(deleted) == 0 {
			p.result.Locked++
			continue
		}
		if err := p.confirmGone(ctx, manifestKey(id)); err != nil {
			return err
		}
		p.result.Backups = append(p.result.Backups, id)
	}
	return nil
}

func (p *pruning) confirmGone(ctx context.Context, key string) error {
	if p.options.DryRun {
		return nil
	}
	switch _, err := p.store.Stat(ctx, key); {
	case err == nil:
		return fault.New(fault.StorageError, "object %s still exists after its deletion", p.store.URL(key)).WithHint("run the command again")
	case !errors.Is(err, objectstore.ErrNotFound):
		return err
	}
	return nil
}

func (p *pruning) deleteSegments(ctx context.Context) error {
	unused := p.inventory.segments
	for _, id := range p.listed {
		if slices.Contains(p.result.Backups, id) {
			continue
		}
		m, err := p.loadKept(ctx, id)
		if err != nil {
			return err
		}
		delete(p.receipts, id)
		for _, ref := range m.Refs() {
			delete(unused, ref.Key)
		}
	}
	var keys []string
	keys, p.result.Unexplained = p.provenUnused(unused)
	deleted, err := p.delete(ctx, keys)
	if err != nil {
		return err
	}
	p.result.Objects, p.result.Locked = len(deleted), p.result.Locked+len(keys)-len(deleted)
	var marks []string
	for _, key := range deleted {
		if p.result.Bytes += unused[key].Size; p.inventory.marked[key] {
			marks = append(marks, markKey(key))
		}
		delete(unused, key)
	}
	_, err = p.delete(ctx, append(marks, p.spentRecords(unused)...))
	return err
}

// deleteRemains deletes the receipts without a manifest, and the parts of interrupted backups.
func (p *pruning) deleteRemains(ctx context.Context) error {
	var keys []string
	for id := range p.receipts {
		keys = append(keys, receiptsDir+id)
	}
	for o, err := range p.store.List(ctx, partsDir) {
		if err != nil {
			return err
		}
		if partPattern.MatchString(o.Key) {
			keys = append(keys, o.Key)
		}
	}
	_, err := p.delete(ctx, keys)
	return err
}

// delete removes objects for as long as the lease holds, and returns the keys of those that the store has not locked.
func (p *pruning) delete(ctx context.Context, keys []string) ([]string, error) {
	if p.options.DryRun {
		return keys, nil
	}
	jobs, deleted := make([]Job, len(keys)), make([]string, len(keys))
	for i, key := range keys {
		jobs[i] = func(ctx context.Context) error {
			if err := p.lease.Check(); err != nil {
				return err
			}
			if err := p.store.Delete(ctx, key); err == nil {
				deleted[i] = key
			} else if !errors.Is(err, objectstore.ErrDenied) {
				return err
			}
			return nil
		}
	}
	err := NewTransfer(0, nil).Run(ctx, jobs)
	return slices.DeleteFunc(deleted, func(key string) bool { return key == "" }), err
}
