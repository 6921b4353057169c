package cluster

import (
	"context"
	"time"

	"github.com/millstream-io/millstream/cluster/backup"
	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/cluster/internal/offline"
	"github.com/millstream-io/millstream/state/objectstore"
)

// BackupStore is a location of backups. Its methods need no running node, and block.
type BackupStore struct {
	URL     string               // s3://BUCKET/PREFIX, file:///PATH or a path
	Drivers []objectstore.Driver // as in ObjectStore

	KeyFile        string // as in ObjectStore; Restore also encrypts the tiered segments of the new cluster with it
	AllowPlaintext bool   // also read backups that are not encrypted
}

// List describes the backups, oldest first. It lists their objects too, for Summary.Unrestorable.
func (b BackupStore) List(ctx context.Context) (all []backup.Summary, err error) {
	err = b.with(func(store objectstore.Store) error {
		all, err = archive.Survey(ctx, store)
		return err
	})
	return all, err
}

// Verify reads a whole backup, or the newest for an empty id. progress may be nil. Errors: fault.ResourceNotFound without such a
// backup; a joined fault.StorageError for each missing, archived or damaged object, which names it. With write access it marks
// them, and the next backup uploads them again.
func (b BackupStore) Verify(ctx context.Context, id string, progress func(backup.Progress)) (s backup.Summary, err error) {
	err = b.with(func(store objectstore.Store) error {
		m, err := archive.Open(ctx, store, id)
		if err != nil {
			return err
		}
		s = m.Summary()
		return m.Verify(ctx, store, archive.NewTransfer(0, progress))
	})
	return s, err
}

// Restore writes the data directory of one node of a new cluster from a backup. Start the nodes on their directories afterwards.
// If it is interrupted, the directory cannot be started until Restore has run again, which resumes it. It waits up to 15 minutes
// for a store that is throttled or down. Errors: fault.InvalidRequest for the options, a partial backup without AllowPartial
// or a directory with data, fault.InvalidConfig for a tiered topic without an object store, those of Verify and of the disk.
func (b BackupStore) Restore(ctx context.Context, o backup.RestoreOptions) (backup.Restored, error) {
	return offline.Restore(ctx, offline.Backups{URL: b.URL, Opener: b.opener(), Encrypts: b.KeyFile != ""}, o)
}

// Prune deletes backups, and the objects that no other backup needs. It is safe while a backup is being made. It goes on past
// deletions that the store refuses, and returns its result with objectstore.ErrDenied.
func (b BackupStore) Prune(ctx context.Context, o backup.PruneOptions) (p backup.Pruned, err error) {
	err = b.with(func(store objectstore.Store) error {
		p, err = archive.Prune(ctx, store, o, time.Now())
		return err
	})
	return p, err
}

func (b BackupStore) opener() objectstore.Opener {
	return ObjectStore{Drivers: b.Drivers, KeyFile: b.KeyFile, AllowPlaintext: b.AllowPlaintext}.Opener()
}

func (b BackupStore) with(do func(objectstore.Store) error) error {
	store, err := b.opener().Open(b.URL)
	if err != nil {
		return err
	}
	defer func() { _ = store.Close() }() // it only releases connections
	return do(store)
}
