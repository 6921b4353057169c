package lake

import (
	"context"
	"errors"
	"log/slog"
	"path/filepath"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
)

// localFolder is in the data directory. `millstream dev` has its object store there too, so its tables work under `millstream server`.
const localFolder = "objects"

// Config holds a Lake's dependencies on its node.
type Config struct {
	Self    record.MemberID
	DataDir string
	// URL is that of the node's object store, or empty. Opener must not encrypt.
	URL    string
	Opener objectstore.Opener
	// Encrypted means that the node encrypts its other objects.
	Encrypted bool

	Table func() *placement.Table
	// Define makes all changes or none. Error for a wrong Expect: fault.ConditionFailed.
	Define func(context.Context, []definition.Change) error
	// CatchUp waits until Table has all changes that were committed before the call.
	CatchUp func(context.Context) error
	// AwaitUnused waits until the tasks of a namespace's connector have ended. It returns an error unless that is stopped or gone.
	AwaitUnused func(ctx context.Context, namespace string) error
	// CopiedMs returns 0 unless the cluster may be an unacknowledged copy.
	CopiedMs func() (ms int64, decided bool)

	Logger *slog.Logger
	Now    func() time.Time
}

// Lake is the built-in catalog on one node. It is safe for concurrent use.
type Lake struct {
	c      Config
	shared objectstore.Store // nil: the node has no object store
	local  objectstore.Store // for the tables that a single node creates without one

	decoded atomic.Pointer[decoded] // the pointers of the last listing
}

// Open neither sends a request nor creates a folder. The Lake must be closed.
func Open(c Config) (_ *Lake, err error) {
	l := &Lake{c: c}
	if l.local, err = c.Opener.Open(filepath.Join(c.DataDir, localFolder)); err == nil && c.URL != "" {
		l.shared, err = c.Opener.Open(c.URL)
	}
	if err != nil {
		return nil, err
	}
	return l, nil
}

// Close releases the store's connections. l may be nil.
func (l *Lake) Close() error {
	if l == nil || l.shared == nil {
		return nil
	}
	return errors.Join(l.shared.Close(), l.local.Close())
}

// Encrypted reports whether the node encrypts its other objects.
func (l *Lake) Encrypted() bool { return l.c.Encrypted }

// folderOf returns the key prefix of a namespace's files.
func (l *Lake) folderOf(namespace string) string {
	return "iceberg/" + l.c.Table().ClusterID + "/" + namespace + "/"
}

// storeForNew returns the store of new tables, and this node if no other can reach that store.
func (l *Lake) storeForNew() (objectstore.Store, record.MemberID, error) {
	switch {
	case l.shared != nil:
		return l.shared, 0, nil
	case len(l.c.Table().Members) > 1:
		return nil, 0, fault.New(fault.InvalidConfig, "the built-in catalog of a cluster needs an object store, and node %d has none", l.c.Self).
			WithHint("start every node with the same --object-store-url, or set iceberg.catalog.uri")
	}
	return l.local, l.c.Self, nil
}

// rebuildHint is the remedy for a table whose files no node can reach any more.
const rebuildHint = "stop its connector, remove the table with `millstream iceberg rm`, delete its topics' offsets, and resume it"

// storeOf returns the store of a table's files, and their key prefix. Error: fault.InvalidConfig if this node may not write there.
func (l *Lake) storeOf(e Entry) (objectstore.Store, string, error) {
	return l.storeAt(e, l.folderOf(e.Name.Namespace)+e.UUID)
}

// storeToRead is storeOf also for a table from before a recovery, which has given the cluster a new ID. The nodes that were given up may
// return and use its files, so nothing there is written or deleted.
func (l *Lake) storeToRead(e Entry) (objectstore.Store, string, error) {
	if at := strings.LastIndex(strings.TrimSuffix(e.Location, "/"+e.Name.Namespace+"/"+e.UUID), "/iceberg/"); at >= 0 {
		if store, folder, err := l.storeAt(e, e.Location[at+1:]); err == nil {
			return store, folder, nil
		}
	}
	return l.storeOf(e)
}

func (l *Lake) storeAt(e Entry, key string) (objectstore.Store, string, error) {
	switch {
	case e.Unreadable:
		return nil, "", fault.New(fault.UnsupportedVersion, "table %s was written by a later build", e.Name).
			WithHint("ask a node that runs that one")
	case l.shared != nil && l.shared.URL(key) == e.Location:
		return l.shared, key + "/", nil
	case e.Node != 0 && e.Node != l.c.Self: // another machine may have a data directory with the same path
		return nil, "", fault.New(fault.InvalidConfig, "table %s is in the data directory of node %d, which node %d cannot reach",
			e.Name, e.Node, l.c.Self).WithHint("read it at node %d; to write it anew into the object store, %s", e.Node, rebuildHint)
	case l.local.URL(key) == e.Location:
		return l.local, key + "/", nil
	}
	return nil, "", fault.New(fault.InvalidConfig, "table %s is in %s, which is outside this node's object store", e.Name, e.Location).
		WithHint("start the node with its earlier --object-store-url and data directory; or %s", rebuildHint)
}

// Check returns why this node cannot serve a table, or nil. It does not block.
func (l *Lake) Check(e Entry) error {
	if e.Removing {
		return unfinished(e.Name)
	}
	_, _, err := l.storeToRead(e)
	return err
}

func unfinished(name iceberg.Name) error {
	return fault.New(fault.PolicyViolation, "the removal of table %s is not finished", name).WithHint("repeat `millstream iceberg rm`")
}

// checkOriginal rejects a change while the original of a copied cluster may still write the same tables.
func (l *Lake) checkOriginal() error {
	if ms, _ := l.c.CopiedMs(); ms != 0 {
		return fault.New(fault.PolicyViolation, "the cluster runs on copied data directories, and its original may use the same tables").
			WithHint("if the original will not run again, acknowledge the copy: see `millstream cluster losses`")
	}
	return nil
}

// S3 is what a reader needs to reach a bucket, apart from credentials.
type S3 struct {
	Endpoint  string `json:"endpoint,omitempty"` // empty for Amazon S3
	Region    string `json:"region"`
	PathStyle bool   `json:"path_style"`
}

// S3Of returns nil unless a table is in the node's bucket.
func (l *Lake) S3Of(e Entry) *S3 {
	bucket, ok := l.shared.(interface {
		Connection() (endpoint, region string, pathStyle bool)
	})
	if !ok || !strings.HasPrefix(e.Location, l.shared.URL("")+"/") {
		return nil
	}
	s := &S3{}
	s.Endpoint, s.Region, s.PathStyle = bucket.Connection()
	return s
}

// Properties returns the settings under the names of Iceberg's clients. s may be nil.
func (s *S3) Properties() map[string]string {
	if s == nil {
		return map[string]string{}
	}
	all := map[string]string{"s3.region": s.Region, "client.region": s.Region, "s3.path-style-access": strconv.FormatBool(s.PathStyle)}
	if s.Endpoint != "" {
		all["s3.endpoint"], all["s3.force-virtual-addressing"] = s.Endpoint, strconv.FormatBool(!s.PathStyle)
	}
	return all
}
