package table

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"reflect"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
)

// Env is what all tables of a task share.
type Env struct {
	Catalog            iceberg.Catalog
	Index              *Index
	Cluster, Connector string
	Codec              string // a key of datafile.Codecs

	TargetBytes int64         // of a merged file
	Retention   time.Duration // of snapshots
	External    bool          // other programs may set tags, and write below a table's location

	Now    func() time.Time
	Logger *slog.Logger
}

// Table is the writer of a table, which need not exist yet.
type Table struct {
	Name iceberg.Name
	// Ledger and Properties are stored by the next Commit. The caller changes the Ledger's mode, offsets, warnings and routing.
	Ledger     Ledger
	Properties map[string]string
	// RolledBackTo is the current snapshot, after ErrRolledBack.
	RolledBackTo int64

	env  *Env
	base *iceberg.Table // nil if there is no table
	contents

	fields      []iceberg.Field // with the changes that are not committed yet
	lastID      int
	partitioner *cell.Partitioner
	keyColumns  []int // the positions of Ledger.Key.Columns
	indexed     bool  // the index has been checked, and is up to date
	isKeyNew    bool  // the rows were written under another key

	pending
	upkeep
}

// ErrReplaced means that another task attempt or program has changed the table, so that the buffered rows have to be read again.
var ErrReplaced = errors.New("another task has committed to it, or another program has changed its columns")

// ErrDropped means that a table has left its catalog while it was open.
var ErrDropped = &Unusable{"it was dropped"}

// ErrRolledBack means that the current snapshot does not descend from the sink's last one.
var ErrRolledBack = &Unusable{"it was rolled back to an earlier snapshot, so it lacks records that the sink has passed"}

// Open reads a table's metadata and manifests. Error: *Unusable.
func Open(ctx context.Context, env *Env, name iceberg.Name) (*Table, error) {
	t := &Table{Name: name, env: env, Properties: map[string]string{}}
	base, err := env.Catalog.Load(ctx, name)
	if errors.Is(err, iceberg.ErrNoTable) {
		t.Ledger, _ = ledgerOf(nil)
		return t, nil
	} else if err != nil {
		return nil, err
	}
	return t, t.begin(ctx, base)
}

// OwnLedger reads only a table's metadata, and stores its review. It returns an empty Ledger unless this connector of this cluster has
// written the table. With an *Unusable, it returns the Ledger too. topics have given the table rows, also if it has no offset of them.
func OwnLedger(ctx context.Context, env *Env, name iceberg.Name) (_ Ledger, topics []string, _ error) {
	base, err := env.Catalog.Load(ctx, name)
	if err != nil {
		return Ledger{}, nil, err
	}
	l, err := ledgerOf(base.Metadata)
	if l.Cluster != env.Cluster || l.Connector != env.Connector {
		return Ledger{}, nil, nil
	}
	if err == nil && isRolledBack(base.Metadata, l) {
		err = ErrRolledBack
	} else if err == nil {
		l.warnOfOthers(base.Metadata)
		_, _ = storeReview(ctx, env.Catalog, base) // as in StoreReview
	}
	return l, base.Topics(), err
}

// Create makes the table, with a Ledger that has the caller's changes.
func (t *Table) Create(ctx context.Context, d iceberg.Draft) error {
	t.Ledger.Cluster, t.Ledger.Connector = t.env.Cluster, t.env.Connector
	d.Properties[ledgerProperty] = t.Ledger.String()
	base, err := t.env.Catalog.Create(ctx, t.Name, d)
	if errors.Is(err, iceberg.ErrConflict) {
		return ErrReplaced
	} else if err != nil {
		return err
	}
	return t.begin(ctx, base)
}

// begin takes everything from a table's metadata.
func (t *Table) begin(ctx context.Context, base *iceberg.Table) (err error) {
	if t.Ledger, err = ledgerOf(base.Metadata); err != nil {
		return err
	}
	switch l := t.Ledger; {
	case l.Version == 0:
		t.Ledger.Cluster, t.Ledger.Connector = t.env.Cluster, t.env.Connector
	case l.Cluster != t.env.Cluster:
		return &Unusable{"another cluster has written it, or this one before a restore or a recovery, so its offsets name other records"}
	case l.Connector != t.env.Connector:
		return &Unusable{fmt.Sprintf("the connector %.200q has written it, and a table has one writer", l.Connector)}
	}
	t.base, t.fields, t.lastID = base, base.Schema().Fields, base.LastColumnID
	if err := t.load(ctx, base); err != nil {
		return err
	}
	return t.bind()
}

// bind finds the columns of the key and of the partitions in t.fields.
func (t *Table) bind() (err error) {
	t.keyColumns = nil
	for _, id := range t.Ledger.Key.Columns {
		if at := slices.IndexFunc(t.fields, func(f iceberg.Field) bool { return f.ID == id }); at >= 0 {
			t.keyColumns = append(t.keyColumns, at)
		} else if !t.Ledger.Key.Repeats {
			return &Unusable{"another program has dropped a column of its key"}
		}
	}
	spec, _ := t.base.Spec(t.base.DefaultSpecID)
	if t.IsDirty() { // the buffered rows are divided by the earlier spec
		spec = t.partitioner.Spec
	}
	t.partitioner, err = cell.NewPartitioner(spec, t.fields, t.base.Schemas)
	return err
}

// Metadata returns the metadata as of the last commit, or nil if the table does not exist.
func (t *Table) Metadata() *iceberg.Metadata {
	if t.base == nil {
		return nil
	}
	return t.base.Metadata
}

// Fields returns the columns for the next rows, and the highest field ID that the table has had.
func (t *Table) Fields() (fields []iceberg.Field, lastID int) { return t.fields, t.lastID }

// SetFields evolves the columns. Each earlier field keeps its position and its values, unless the table HasNoRows, or no row is
// buffered and the field is replaced by a new one.
func (t *Table) SetFields(fields []iceberg.Field, lastID int) error {
	t.fields, t.lastID = fields, lastID
	return t.bind()
}

// KeyColumns returns the positions of the key's columns.
func (t *Table) KeyColumns() []int { return t.keyColumns }

// SetKey changes what identifies a row. No row may be buffered.
func (t *Table) SetKey(k Key) error {
	t.isKeyNew = !k.Repeats
	t.Ledger.Key, t.indexed = k, false
	return t.bind()
}

// Refresh looks for the commits of others. Errors: *Unusable, ErrReplaced.
func (t *Table) Refresh(ctx context.Context) error {
	now, err := t.env.Catalog.Load(ctx, t.Name)
	switch {
	case t.base == nil && errors.Is(err, iceberg.ErrNoTable):
		return nil
	case t.base == nil && err == nil:
		return ErrReplaced
	}
	return t.follow(ctx, now, err)
}

// follow continues on the result of a Load. What is buffered stays valid, or there is an error.
func (t *Table) follow(ctx context.Context, now *iceberg.Table, err error) error {
	if errors.Is(err, iceberg.ErrNoTable) || err == nil && now.UUID != t.base.UUID {
		return ErrDropped
	} else if err != nil {
		return err
	}
	sameColumns := now.CurrentSchemaID == t.base.CurrentSchemaID && now.LastColumnID == t.base.LastColumnID
	if !sameColumns || now.Properties[ledgerProperty] != t.base.Properties[ledgerProperty] {
		return ErrReplaced
	}
	if now.CurrentSnapshotID != t.base.CurrentSnapshotID {
		t.env.Logger.Info("another program has committed to a table", "identity", t.Name.String())
		if err := t.load(ctx, now); err != nil {
			return err
		}
	}
	t.base = now
	return t.bind()
}

// newSchema returns the schema that the next commit adds, or nil.
func (t *Table) newSchema(fields []iceberg.Field) *iceberg.Schema {
	if was := t.base.Schema(); !reflect.DeepEqual(was.Fields, fields) {
		return &iceberg.Schema{ID: t.base.NextSchemaID(), Fields: fields, Identifiers: was.Identifiers}
	}
	return nil
}
