package cluster

import (
	"cmp"

	"github.com/millstream-io/millstream/state/objectstore"
)

// ObjectStore configures the object stores of tiered storage and backups.
type ObjectStore struct {
	// URL is where topics with remote.storage.enable keep their segments: s3://BUCKET/PREFIX, file:///PATH or a path. All nodes of a
	// cluster must reach the same objects by it. Empty means no tiered storage.
	URL string

	// Drivers open the URLs that are not folders, also those of backups. For s3://, add the Driver of state/objectstore/s3: a
	// program that does not name it links no S3 client.
	Drivers []objectstore.Driver

	// CacheBytes bounds the cache of remote segments in the data directory, in bytes. Zero means 1 GiB.
	CacheBytes int64
}

const (
	defaultRemoteCacheBytes = 1 << 30
	minRemoteCacheBytes     = 1 << 20
)

// Opener returns what opens the URLs of these drivers, and folders.
func (o ObjectStore) Opener() objectstore.Opener { return objectstore.Opener{Drivers: o.Drivers} }

func (o ObjectStore) withDefaults() ObjectStore {
	o.CacheBytes = cmp.Or(o.CacheBytes, defaultRemoteCacheBytes)
	return o
}

func (o ObjectStore) validate(bad func(field, format string, args ...any)) {
	if o.CacheBytes < minRemoteCacheBytes {
		bad("ObjectStore.CacheBytes", "%d is below %d, the size of one chunk", o.CacheBytes, minRemoteCacheBytes)
	}
	if o.URL == "" {
		return
	}
	store, err := o.Opener().Open(o.URL)
	if err != nil {
		bad("ObjectStore.URL", "%v", err)
		return
	}
	_ = store.Close() // it has no connection yet
}

// openObjectStore sends no request: a node starts and serves its local logs while the store is unreachable.
func (m *Member) openObjectStore() (err error) {
	m.objectOpener = m.config.ObjectStore.Opener()
	m.objectOpener.Observer = m.metrics.ObjectStore()
	if location := m.config.ObjectStore.URL; location != "" {
		m.objects, err = m.objectOpener.Open(location)
	}
	return err
}

func (m *Member) closeObjectStore() error {
	if m.objects == nil {
		return nil
	}
	return m.objects.Close()
}
