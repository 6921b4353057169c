package iceberg

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// SinkName is the connector.class of the sink.
const SinkName = "iceberg-sink"

// Name identifies a table in its catalog. In an external catalog, dots divide the levels of the namespace.
type Name struct{ Namespace, Table string }

// String returns NAMESPACE.TABLE.
func (n Name) String() string { return n.Namespace + "." + n.Table }

// The errors of a Catalog, for errors.Is.
var (
	ErrNoTable  = errors.New("the table does not exist")
	ErrConflict = errors.New("the table has changed meanwhile")
	// ErrForeign is about a table whose format version the sink does not write.
	ErrForeign = errors.New("the table cannot be written")
)

// Catalog keeps the pointer to each table's current metadata. One goroutine at a time calls its methods, which block.
type Catalog interface {
	// Load returns a table with every commit that was confirmed before the call. Errors: ErrNoTable, ErrForeign.
	Load(ctx context.Context, name Name) (*Table, error)
	// Tables returns the names, without the namespace, of the tables in a namespace, which need not exist.
	Tables(ctx context.Context, namespace string) ([]string, error)
	// Namespaces returns the full names of the namespaces directly below one, or for "" those of the first level.
	Namespaces(ctx context.Context, parent string) ([]string, error)
	// Create makes a table without rows, and its namespace. The catalog chooses the location, and may give the fields other IDs.
	// Error: ErrConflict if the table exists.
	Create(ctx context.Context, name Name, d Draft) (*Table, error)
	// Commit applies a change if the table still has the UUID, the current snapshot, the current schema and the last column ID of
	// base. An expiry also needs the Refs of base to be unmoved, but cannot exclude new ones. After ErrConflict or ErrNoTable, the
	// change was not and will never be applied. After any other error it may have been, or may still be.
	Commit(ctx context.Context, base *Table, c Change) (*Table, error)
	// Locate returns the store and the key of a URL in a table's metadata. The store lasts until Close. It does not block.
	Locate(url string) (store objectstore.Store, key string, err error)
	Close() error
}

// Table is one version of a table.
type Table struct {
	Name Name
	*Metadata
	MetadataFile string // its URL
	Bytes        int64  // of the metadata as an external catalog has sent it, or 0
	Version      uint64 // for the catalog's own use
}

// Draft describes a new table.
type Draft struct {
	Fields     []Field
	Partitions []PartitionField
	Properties map[string]string
}

// Change is one commit. Each part is optional.
type Change struct {
	Schema     *Schema   // becomes the current schema
	Snapshot   *Snapshot // becomes the current snapshot
	Properties map[string]string
	Expired    []int64 // the snapshots to remove
}

// Services is what a node lends the sink, in connect.Task.Services.
type Services struct {
	// Catalog returns the built-in catalog, which reaches only the namespace and the files of this connector. Its error says why the
	// node has none, and what to do. It does not block.
	Catalog func() (Catalog, error)
	// Inputs returns the existing topics that the connector reads now, each with the number of its task among so many. It does not block.
	Inputs func(tasks int) map[string]int
	// Encrypted means that the node encrypts its objects. The files of tables are never encrypted.
	Encrypted bool
	// LargeResponses is a semaphore of the node. A task has an element in it while it reads a large response of an external catalog.
	LargeResponses chan struct{}
	// OpenIndex opens the task's database on this node, after emptying it if wipe is set. The database outlasts the task attempt, and
	// the caller closes it. It is nil in Check and in a preview.
	OpenIndex func(wipe bool) (state.StateDB, error)
	// LeavesOut reports whether stored bytes have fields or decimal places that their record lacks, because it was read as a row of a
	// table or a stream of SQL. Only Write may call it. It may be nil.
	LeavesOut func(topic string, key, value []byte) bool
	// IsEvent reports whether a record that a source has captured is known to be an outbox's event, and no row. Only Write may call it.
	IsEvent func(source []byte, r *connect.Record) bool
	// CapturedRow returns the schema of the rows that a connector of this cluster captures into a topic, as its database has them
	// later than a time of the node's clock, and after that connector's transforms. It returns nil if no connector describes the topic,
	// and an error if one that may write the topic cannot reach its database. It blocks.
	CapturedRow func(ctx context.Context, topic string, after time.Time) (*data.Schema, error)
}
