package cluster

import (
	"cmp"
	"time"

	"github.com/millstream-io/millstream/cluster/backup/archive"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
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

	// ScrubRate is how many bytes of remote segments the node verifies per second. Zero means 256 KiB, and a negative rate none.
	ScrubRate int64

	// TakeOver makes this cluster the owner of its objects, whatever another copy of its data directories has done up to that time.
	// It then deletes the objects that only the other needs. Use a fixed time, never time.Now(): a later copy would take over too.
	TakeOver time.Time

	// KeyFile is the path of a file of `millstream secure key`. Its first key encrypts tiered segments and backups, and all decrypt. It
	// is read at each use. Once a cluster has encrypted an object, a node without keys uploads nothing.
	KeyFile string

	// AllowPlaintext lets a node with a KeyFile read the objects from before it.
	AllowPlaintext bool
}

const (
	defaultRemoteCacheBytes = 1 << 30
	defaultRemoteScrubRate  = 256 << 10
	minRemoteCacheBytes     = 1 << 20
)

// Opener returns what opens the URLs of these drivers, and folders, with these keys.
func (o ObjectStore) Opener() objectstore.Opener {
	return objectstore.Opener{Drivers: o.Drivers, Wrap: o.encryption().Wrap}
}

func (o ObjectStore) encryption() encrypted.Options {
	return encrypted.Options{Keys: encrypted.NewKeyFile(o.KeyFile), AllowPlaintext: o.AllowPlaintext, Exempt: archive.Unencrypted}
}

func (o ObjectStore) withDefaults() ObjectStore {
	o.CacheBytes = cmp.Or(o.CacheBytes, defaultRemoteCacheBytes)
	o.ScrubRate = cmp.Or(o.ScrubRate, defaultRemoteScrubRate)
	return o
}

func (o ObjectStore) validate(bad func(field, format string, args ...any)) {
	if time.Until(o.TakeOver) > time.Minute {
		bad("ObjectStore.TakeOver", "%s is in the future, and would let later copies take over too", o.TakeOver.Format(time.RFC3339))
	}
	if o.CacheBytes < minRemoteCacheBytes {
		bad("ObjectStore.CacheBytes", "%d is below %d, the size of one chunk", o.CacheBytes, minRemoteCacheBytes)
	}
	if _, err := o.encryption().Keys.Read(); err != nil {
		bad("ObjectStore.KeyFile", "%v; copy that of the other nodes, or create the first with `millstream secure key`", err)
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

func (o ObjectStore) shownTakeOver() string {
	if o.TakeOver.IsZero() {
		return ""
	}
	return o.TakeOver.Format(time.RFC3339)
}
