package tieredstore

import (
	"context"
	"log/slog"
	"time"

	"github.com/millstream-io/millstream/actors/tiering"
	"github.com/millstream-io/millstream/cluster/internal/clocks"
	"github.com/millstream-io/millstream/cluster/internal/directory"
	"github.com/millstream-io/millstream/cluster/internal/memory"
	"github.com/millstream-io/millstream/cluster/internal/peers"
	"github.com/millstream-io/millstream/cluster/internal/remotelog"
	"github.com/millstream-io/millstream/cluster/internal/storage"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/encrypted"
)

// Config is the object store's settings; see cluster.ObjectStore.
type Config struct {
	URL        string // empty: no tiered storage
	Drivers    []objectstore.Driver
	Encryption encrypted.Options
	CacheBytes int64
	ScrubRate  int64
	TakeOver   time.Time

	Dir      string // the data directory
	Plan     memory.Plan
	Observer objectstore.Observer
	Logger   *slog.Logger
	Now      func() time.Time
}

// Node is what the store needs of the node, once that has its identity and its log. All fields but Peers are required.
type Node struct {
	Self      record.MemberID
	Metadata  record.ReplicaID
	Table     func() *placement.Table
	Define    func(context.Context, []definition.Change) error
	Storage   *storage.Storage
	Directory *directory.Directory
	Peers     *peers.Peers
	Clocks    *clocks.Tracker
}

// Store is a node's object store and tiered storage. Call Open, Attach and Start, in this order. The zero value can be closed.
type Store struct {
	Objects objectstore.Store  // of tiered topics; nil without a URL
	Opener  objectstore.Opener // for other URLs, such as those of backups
	Reader  *remotelog.Reader  // nil without Objects
	Tiering tiering.Service

	c    Config
	node Node
	keys *encrypted.KeyFile // nil without encryption
}

// Open sends no request: a node starts and serves its local logs while the store is unreachable.
func (s *Store) Open(c Config) (err error) {
	s.c, s.keys = c, c.Encryption.Keys
	if _, err := s.keys.Read(); err != nil { // for the first heartbeat
		return err
	}
	c.Encryption.BeforeWrite = s.admitUpload
	s.Opener = objectstore.Opener{Drivers: c.Drivers, Observer: c.Observer, Wrap: c.Encryption.Wrap}
	if c.URL != "" {
		s.Objects, err = s.Opener.Open(c.URL)
	}
	return err
}

// Attach connects the store with its node, and starts the reader of remote segments.
func (s *Store) Attach(n Node) {
	s.node = n
	s.openRemoteReader()
}

// admitUpload records in the metadata that the cluster encrypts, before its first encrypted object. From then on it rejects plaintext.
func (s *Store) admitUpload(ctx context.Context) error {
	t := s.node.Table()
	switch hasKeys := s.keys != nil; {
	case hasKeys == meta.Encrypts(t):
		return nil
	case !hasKeys:
		return fault.New(fault.StorageError, "node %d %w: the cluster encrypts its uploads", s.node.Self, objectstore.ErrNoKey).
			WithHint("start every node with --object-store-key-file")
	}
	err := meta.KnowEncryption(t)
	if err == nil {
		err = s.node.Define(ctx, meta.BeginEncryption())
	}
	if err == nil || meta.Encrypts(s.node.Table()) {
		return nil
	}
	return fault.New(fault.StorageError, "uploads wait until they can be encrypted: %w", err)
}

// Close releases the store's connections. Close Tiering and Reader before it.
func (s *Store) Close() error {
	if s.Objects == nil {
		return nil
	}
	return s.Objects.Close()
}
