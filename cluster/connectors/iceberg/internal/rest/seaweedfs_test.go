//go:build integration

package rest

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/tests/servers"
	"github.com/millstream-io/millstream/tests/servers/seaweedfs"
)

func TestMain(m *testing.M) {
	code := m.Run()
	servers.StopAll()
	os.Exit(code)
}

// nextSnapshot has an ID that a float64 cannot hold.
func nextSnapshot(base *iceberg.Table) *iceberg.Snapshot {
	return &iceberg.Snapshot{
		ID: math.MaxInt64 - base.LastSequence - 1, ParentID: base.CurrentSnapshotID, Sequence: base.LastSequence + 1,
		TimestampMs: time.Now().UnixMilli(), ManifestList: base.Location + "/metadata/list.avro", SchemaID: new(base.CurrentSchemaID),
		Summary: map[string]string{"operation": "append"},
	}
}

// Goal: the contract of iceberg.Catalog holds on a real catalog. Method: a table's life, in which each commit is also tried on the
// version before it.
func TestRealCatalog(t *testing.T) {
	server, ctx := seaweedfs.SharedCatalog(t), t.Context()
	task := newTask(t, server.Settings())
	if problems := Check(ctx, task); problems != nil {
		t.Fatal(problems)
	}
	c, name := open(t, task), iceberg.Name{Namespace: server.NewNamespace() + ".inner", Table: "orders"}
	if _, err := c.Load(ctx, name); !errors.Is(err, iceberg.ErrNoTable) {
		t.Fatalf("before its creation: %v", err)
	}
	if names, err := c.Tables(ctx, name.Namespace); err != nil || len(names) > 0 {
		t.Errorf("tables before their namespace: %q, %v", names, err)
	}
	d := iceberg.Draft{Fields: draft.Fields, Properties: map[string]string{"first": "1"},
		Partitions: []iceberg.PartitionField{{SourceID: 1, ID: iceberg.FirstPartitionID, Name: "p", Transform: "bucket[4]"}}}
	table, err := c.Create(ctx, name, d)
	if err != nil || table.Properties["first"] != "1" || !slices.Equal(table.Specs[0].Fields, d.Partitions) {
		t.Fatalf("%+v, %v", table, err)
	}
	if names, err := c.Tables(ctx, name.Namespace); err != nil || !slices.Equal(names, []string{name.Table}) {
		t.Errorf("tables %q, %v", names, err)
	}
	parent, _, _ := strings.Cut(name.Namespace, ".")
	for above, want := range map[string]string{"": parent, parent: name.Namespace} {
		if names, err := c.Namespaces(ctx, above); err != nil || !slices.Contains(names, want) {
			t.Errorf("namespaces below %q: %q, %v", above, names, err)
		}
	}
	commit := func(change iceberg.Change) {
		t.Helper()
		stale := table
		if table, err = c.Commit(ctx, stale, change); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Commit(ctx, stale, iceberg.Change{Properties: map[string]string{"stale": "1"}}); !errors.Is(err, iceberg.ErrConflict) {
			t.Fatalf("a commit on the version before: %v", err)
		}
	}
	first := nextSnapshot(table)
	commit(iceberg.Change{Snapshot: first})
	wider := append(table.Schema().Fields, iceberg.Field{ID: 2, Name: "note", Type: iceberg.Type{Kind: iceberg.String}})
	commit(iceberg.Change{Schema: &iceberg.Schema{ID: table.NextSchemaID(), Fields: wider}})
	second := nextSnapshot(table)
	commit(iceberg.Change{Snapshot: second})
	third := nextSnapshot(table)
	third.SchemaID = new(table.NextSchemaID()) // the catalog keeps the first schema's ID for the same fields
	commit(iceberg.Change{Schema: &iceberg.Schema{ID: *third.SchemaID, Fields: draft.Fields}, Snapshot: third,
		Properties: map[string]string{"second": "2"}, Expired: []int64{first.ID, second.ID}})
	if _, err := c.Create(ctx, name, d); !errors.Is(err, iceberg.ErrConflict) {
		t.Errorf("a second creation: %v", err)
	}
	got, err := c.Load(ctx, name)
	if err != nil || got.CurrentSnapshotID != third.ID || len(got.Snapshots) != 1 || *got.Snapshots[0].SchemaID != got.CurrentSchemaID ||
		got.LastColumnID != 2 || got.Properties["second"] != "2" || got.Properties["stale"] != "" || got.MetadataFile != table.MetadataFile {
		t.Fatalf("%+v, %v", got.Metadata, err)
	}
	if err := c.send(ctx, http.MethodDelete, c.tableURL(name), nil, nil); err != nil {
		t.Fatal(err)
	}
	if _, err := c.Commit(ctx, table, iceberg.Change{Snapshot: nextSnapshot(table)}); !errors.Is(err, iceberg.ErrNoTable) {
		t.Errorf("a commit to a dropped table: %v", err)
	}
}

// Goal: a table's files are reached with the connector's keys, through its Dial. Method: a write, also with a wrong secret.
func TestRealBucket(t *testing.T) {
	server := seaweedfs.SharedCatalog(t)
	for secret, want := range map[string]error{seaweedfs.S3SecretKey: nil, "hush-wrong": objectstore.ErrDenied} {
		task := newTask(t, server.Settings())
		var dialed atomic.Bool
		dial := task.Dial
		task.Config[keySecretKey], task.Dial = secret, func(ctx context.Context, network, address string) (net.Conn, error) {
			dialed.CompareAndSwap(false, address == server.Address)
			return dial(ctx, network, address)
		}
		c := open(t, task)
		table, err := c.Create(t.Context(), iceberg.Name{Namespace: server.NewNamespace(), Table: "orders"}, draft)
		if err != nil {
			t.Fatal(err)
		}
		store, key, err := c.Locate(table.Location + "/data/a.parquet")
		if err != nil {
			t.Fatal(err)
		}
		err = store.Put(t.Context(), key, func(w io.Writer) error { _, err := io.WriteString(w, "rows"); return err })
		if !errors.Is(err, want) || !dialed.Load() || strings.Contains(fmt.Sprint(err), secret) {
			t.Errorf("dialed: %t, %v", dialed.Load(), err)
		}
	}
}
