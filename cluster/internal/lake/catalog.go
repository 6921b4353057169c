package lake

// A commit writes a metadata file under a new name, and then moves the pointer from its base to that file:
//
//	pointer at 7-a    write 8-b    compare-and-set 7-a → 8-b    delete the files that have left the metadata log
//
// A failed condition does not prove that the commit is lost: the first attempt of a retried request may have succeeded. The current file's
// metadata log decides. If it has … 7-a, 8-b …, the commit has succeeded. If it has … 7-a, 8-c …, the commit never will, and 8-b is
// deleted. If it no longer has 7-a, the outcome is unknown.

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/google/uuid"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state/objectstore"
)

const (
	// keptFiles is the length of a table's metadata log.
	keptFiles = 10
	// maxFileBytes bounds a metadata file, which is read whole.
	maxFileBytes = 16 << 20
)

// catalog is the iceberg.Catalog of one connector.
type catalog struct {
	*Lake
	namespace string
	owner     definition.Owner
}

// Catalog returns the catalog of a connector, which reaches only the namespace of that name. The tables that it writes record its
// owner. It does not block. Error: fault.InvalidConfig in a cluster without an object store.
func (l *Lake) Catalog(connector string, owner definition.Owner) (iceberg.Catalog, error) {
	if _, _, err := l.storeForNew(); err != nil {
		return nil, err
	}
	if objectstore.CheckPrefix(l.folderOf(connector)) != nil {
		return nil, fault.New(fault.InvalidConfig, "%.250q cannot be a folder of the object store", connector).
			WithHint("give the connector another name")
	}
	return catalog{l, connector, owner}, nil
}

// Close leaves the stores to the node.
func (catalog) Close() error { return nil }

func (c catalog) Locate(url string) (objectstore.Store, string, error) {
	folder := c.folderOf(c.namespace)
	for _, store := range []objectstore.Store{c.shared, c.local} {
		if store == nil {
			continue
		}
		rest, ok := strings.CutPrefix(url, store.URL(strings.TrimSuffix(folder, "/"))+"/")
		if ok && objectstore.CheckKey(folder+strings.TrimSuffix(rest, "/")) == nil {
			return store, folder + rest, nil
		}
	}
	return nil, "", fault.New(fault.InvalidRequest, "%.1000q is outside the files of connector %s", url, c.namespace)
}

// admit checks that the connector may write a table now, and waits for the newest metadata.
func (c catalog) admit(ctx context.Context, name iceberg.Name) error {
	if name.Namespace != c.namespace {
		return fault.New(fault.InvalidConfig, "connector %s cannot write the namespace %.250q of the built-in catalog",
			c.namespace, name.Namespace).WithHint("its namespace has the connector's name: name the table without one")
	}
	if err := checkName(name.Table); err != nil {
		return err
	}
	if err := c.c.CatchUp(ctx); err != nil {
		return fmt.Errorf("look up table %s: %w", name, err)
	}
	return c.checkOriginal()
}

func (c catalog) Load(ctx context.Context, name iceberg.Name) (*iceberg.Table, error) {
	_, t, err := c.load(ctx, name, nil)
	return t, err
}

func (c catalog) Tables(ctx context.Context, namespace string) (names []string, _ error) {
	if namespace != c.namespace {
		return nil, nil
	}
	if err := c.c.CatchUp(ctx); err != nil {
		return nil, fmt.Errorf("list the tables of namespace %s: %w", namespace, err)
	}
	for _, e := range Entries(c.c.Table(), namespace) {
		names = append(names, e.Name.Table)
	}
	return names, nil
}

func (c catalog) Namespaces(_ context.Context, parent string) ([]string, error) {
	if parent != "" {
		return nil, nil
	}
	return []string{c.namespace}, nil
}

// load returns a table with its pointer. It does not read the metadata file of known, which may be nil, again.
func (c catalog) load(ctx context.Context, name iceberg.Name, known *iceberg.Table) (Entry, *iceberg.Table, error) {
	var missed Entry
	var missing error
	for {
		if err := c.admit(ctx, name); err != nil {
			return Entry{}, nil, err
		}
		e, ok := find(c.c.Table(), name)
		switch {
		case !ok || e.Removing:
			return e, nil, noTable(name)
		case missing != nil && e.version == missed.version:
			return e, nil, missing
		case known != nil && known.MetadataFile == e.MetadataFile():
			return e, known, nil
		}
		m, err := c.ReadMetadata(ctx, e)
		if err == nil {
			return e, &iceberg.Table{Name: name, Metadata: m, MetadataFile: e.MetadataFile()}, nil
		} else if !errors.Is(err, objectstore.ErrNotFound) {
			return e, nil, err
		}
		missed, missing = e, err // later commits may have deleted the file
	}
}

// ReadFile fills into, which has e.FileBytes, with a table's current metadata file. It blocks.
func (l *Lake) ReadFile(ctx context.Context, e Entry, into []byte) error {
	store, folder, err := l.storeToRead(e)
	if err != nil {
		return err
	}
	if err := store.Get(ctx, folder+e.File, 0, into); err != nil {
		return err
	}
	if !json.Valid(into) {
		return objectstore.Damaged(e.MetadataFile(), "it is not JSON")
	}
	return nil
}

// ReadMetadata parses a table's current metadata file. It blocks.
func (l *Lake) ReadMetadata(ctx context.Context, e Entry) (*iceberg.Metadata, error) {
	text := make([]byte, e.FileBytes)
	if err := l.ReadFile(ctx, e, text); err != nil {
		return nil, err
	}
	m, err := iceberg.ParseMetadata(text)
	if err != nil {
		return nil, objectstore.Damaged(e.MetadataFile(), err.Error())
	}
	if m.UUID != e.UUID || m.Location != e.Location {
		return nil, objectstore.Damaged(e.MetadataFile(), "it is that of another table")
	}
	return m, nil
}

func (c catalog) Create(ctx context.Context, name iceberg.Name, d iceberg.Draft) (*iceberg.Table, error) {
	if err := c.admit(ctx, name); err != nil {
		return nil, err
	}
	if was, exists := find(c.c.Table(), name); was.Removing {
		return nil, unfinished(name)
	} else if exists {
		return nil, fmt.Errorf("create table %s: %w", name, iceberg.ErrConflict)
	}
	store, node, err := c.storeForNew()
	if err != nil {
		return nil, err
	}
	e := Entry{Name: name, Pointer: Pointer{Form: pointerVersion, UUID: uuid.NewString(), Node: node}}
	e.Location = store.URL(c.folderOf(c.namespace) + e.UUID)
	t, err := c.publish(ctx, e, iceberg.NewMetadata(d, e.UUID, e.Location, c.c.Now().UnixMilli()))
	if !errors.Is(err, fault.ConditionFailed) {
		return orNil(t, err)
	}
	if err := c.admit(ctx, name); err != nil {
		return nil, err
	}
	if is, _ := find(c.c.Table(), name); is.UUID == e.UUID {
		return t, nil
	}
	c.discard(ctx, t.MetadataFile)
	return nil, fmt.Errorf("create table %s: %w", name, iceberg.ErrConflict)
}

func orNil(t *iceberg.Table, err error) (*iceberg.Table, error) {
	if err != nil {
		return nil, err
	}
	return t, nil
}

func (c catalog) Commit(ctx context.Context, base *iceberg.Table, change iceberg.Change) (*iceberg.Table, error) {
	e, current, err := c.load(ctx, base.Name, base)
	for err == nil {
		if done, err := checkBase(current, base, change); done || err != nil {
			return orNil(current, err)
		}
		m, dropped := apply(current, change, c.c.Now().UnixMilli())
		from := current.MetadataFile
		var next *iceberg.Table
		e.Commits++
		if next, err = c.publish(ctx, e, m); err != nil && !errors.Is(err, fault.ConditionFailed) {
			break
		}
		successor := next.MetadataFile
		if err != nil {
			if e, current, err = c.load(ctx, base.Name, nil); errors.Is(err, iceberg.ErrNoTable) || err == nil && current.UUID != base.UUID {
				c.discard(ctx, next.MetadataFile) // its table is gone
				continue
			} else if err != nil {
				break
			}
			successor = successorOf(from, current)
		}
		switch successor {
		case next.MetadataFile:
			c.discard(ctx, dropped...)
			return next, nil
		case "":
			return nil, fmt.Errorf("commit to table %s: too many other commits have followed to tell whether it has succeeded", base.Name)
		}
		c.discard(ctx, next.MetadataFile)
	}
	return nil, err
}

// checkBase rejects a change whose base is outdated. done means that an earlier call, whose outcome was unknown, has applied it.
func checkBase(current, base *iceberg.Table, c iceberg.Change) (done bool, _ error) {
	if c.Snapshot != nil && current.UUID == base.UUID {
		if current.CurrentSnapshotID == c.Snapshot.ID {
			return true, nil
		} else if _, has := current.Snapshot(c.Snapshot.ID); has {
			return false, fmt.Errorf("commit to table %s: it has snapshot %d already, and later ones", base.Name, c.Snapshot.ID)
		}
	}
	if current.UUID != base.UUID || current.CurrentSnapshotID != base.CurrentSnapshotID || current.CurrentSchemaID != base.CurrentSchemaID ||
		current.LastColumnID != base.LastColumnID {
		return false, fmt.Errorf("commit to table %s: %w", base.Name, iceberg.ErrConflict)
	}
	return false, nil
}

// apply returns the metadata after a change, and the files that leave its metadata log.
func apply(t *iceberg.Table, c iceberg.Change, nowMs int64) (m *iceberg.Metadata, dropped []string) {
	m = t.Apply(c, nowMs)
	m.MetadataLog = append(slices.Clone(t.MetadataLog), iceberg.MetadataEntry{TimestampMs: t.LastUpdatedMs, File: t.MetadataFile})
	for len(m.MetadataLog) > keptFiles {
		dropped, m.MetadataLog = append(dropped, m.MetadataLog[0].File), m.MetadataLog[1:]
	}
	return m, dropped
}

// successorOf returns the metadata file that has replaced one in a table's history, or "" if its log does not tell.
func successorOf(file string, t *iceberg.Table) string {
	switch i := slices.IndexFunc(t.MetadataLog, func(e iceberg.MetadataEntry) bool { return e.File == file }); {
	case i < 0:
		return ""
	case i+1 < len(t.MetadataLog):
		return t.MetadataLog[i+1].File
	}
	return t.MetadataFile
}

// publish writes a metadata file, and moves the pointer from e's version to it. With fault.ConditionFailed it returns the table too.
func (c catalog) publish(ctx context.Context, e Entry, m *iceberg.Metadata) (*iceberg.Table, error) {
	text, err := json.Marshal(m)
	if err == nil {
		_, err = iceberg.ParseMetadata(text) // a table that could not be loaded would be lost
	}
	if err != nil {
		return nil, fmt.Errorf("encode table %s: %w", e.Name, err)
	}
	if len(text) > maxFileBytes {
		return nil, fault.New(fault.PolicyViolation, "the metadata of table %s, with %d snapshots, would exceed %d MiB",
			e.Name, len(m.Snapshots), maxFileBytes>>20).WithHint("let the connector commit less often, or keep its snapshots for less time")
	}
	e.describe(m)
	e.Owner = c.owner
	e.File, e.FileBytes = fmt.Sprintf("metadata/%05d-%s.metadata.json", e.Commits, uuid.NewString()), int64(len(text))
	store, folder, err := c.storeOf(e)
	if err = cmp.Or(err, meta.KnowTables(c.c.Table()), checkRoom(c.c.Table(), e)); err != nil {
		return nil, err
	}
	if err := objectstore.PutBytes(ctx, store, folder+e.File, text); err != nil {
		return nil, fmt.Errorf("write the metadata of table %s: %w", e.Name, err)
	}
	if err = c.c.Define(ctx, []definition.Change{e.change()}); err != nil {
		if c.refused(ctx, e, err) {
			c.discard(ctx, e.MetadataFile())
		}
		err = fmt.Errorf("move the pointer of table %s: %w", e.Name, err)
	}
	return &iceberg.Table{Name: e.Name, Metadata: m, MetadataFile: e.MetadataFile()}, err
}

// refused reports whether the metadata has rejected a move of e's pointer for good. The error alone does not prove that, since the first
// attempt of a retried request may have succeeded.
func (c catalog) refused(ctx context.Context, e Entry, err error) bool {
	definite := []fault.Code{fault.PolicyViolation, fault.InvalidRequest, fault.UnsupportedVersion}
	if !slices.Contains(definite, fault.CodeOf(err)) || c.c.CatchUp(ctx) != nil {
		return false
	}
	is, _ := find(c.c.Table(), e.Name)
	return is.version == e.version
}

// discard deletes metadata files that no pointer will name. What it leaves is removed with the table's other unreferenced files.
func (c catalog) discard(ctx context.Context, files ...string) {
	for _, file := range files {
		store, key, err := c.Locate(file)
		if err == nil {
			err = store.Delete(ctx, key)
		}
		if err != nil {
			c.c.Logger.Warn("unused metadata file of a table not deleted", "file", file, "err", err)
		}
	}
}
