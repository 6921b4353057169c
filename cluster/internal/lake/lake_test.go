package lake

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/partition/machine/meta"
	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/definition"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
)

var (
	orders       = iceberg.Name{Namespace: "lake", Table: "orders"}
	errCondition = fault.New(fault.ConditionFailed, "changed")
	errTimeout   = fault.New(fault.RequestTimedOut, "no response")
)

// world is the metadata and the object store of a cluster, on one goroutine.
type world struct {
	*testing.T
	table    placement.Table
	version  uint64
	store    objectstoretest.Memory
	dir      string
	copiedMs int64
	stopping func() // runs while a removal waits for the tasks
	// next replaces the next Define, and may call apply to make its change.
	next func(apply func() error) error
}

func newWorld(t *testing.T) *world {
	return &world{T: t, dir: t.TempDir(), stopping: func() {}, table: placement.Table{
		ClusterID: "c1", Members: map[record.MemberID]*placement.Member{1: {ID: 1, Newest: meta.Newest}},
		Definitions: map[string][]definition.Definition{},
	}}
}

func (w *world) define(_ context.Context, changes []definition.Change) error {
	apply := func() error {
		c := changes[0]
		if was, _ := w.table.Definition(c.Kind, c.Name); was.Version != c.Expect {
			return errCondition
		}
		all := slices.DeleteFunc(slices.Clone(w.table.Definitions[c.Kind]), func(d definition.Definition) bool { return d.Name == c.Name })
		if w.version++; !c.Drop {
			c.Version = w.version
			all = append(all, c.Definition)
		}
		slices.SortFunc(all, func(a, b definition.Definition) int { return strings.Compare(a.Name, b.Name) })
		w.table.Definitions[c.Kind] = all
		return nil
	}
	if next := w.next; next != nil {
		w.next = nil
		return next(apply)
	}
	return apply()
}

func (w *world) node(id record.MemberID, url string) *Lake {
	l, err := Open(Config{
		Self: id, DataDir: w.dir, URL: url, Opener: objectstore.Opener{Drivers: []objectstore.Driver{w.store.Driver()}},
		Table: func() *placement.Table { return &w.table }, Define: w.define, CatchUp: func(context.Context) error { return nil },
		AwaitUnused: func(context.Context, string) error { w.stopping(); return nil }, CopiedMs: func() (int64, bool) { return w.copiedMs, true },
		Logger: slog.New(slog.DiscardHandler), Now: time.Now,
	})
	w.ok(err)
	return l
}

func (w *world) lake() *Lake { return w.node(1, w.store.URL("")) }

func (w *world) catalog(l *Lake) iceberg.Catalog {
	c, err := l.Catalog("lake", definition.Owner{})
	w.ok(err)
	return c
}

func (w *world) ok(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) fails(err error, part string) {
	w.Helper()
	if err == nil || !strings.Contains(err.Error(), part) {
		w.Fatalf("got %v, want an error with %q", err, part)
	}
}

func (w *world) must(t *iceberg.Table, err error) *iceberg.Table {
	w.Helper()
	w.ok(err)
	return t
}

func failure[T any](_ T, err error) error { return err }

func draft() iceberg.Draft {
	return iceberg.Draft{
		Fields:     []iceberg.Field{{ID: 1, Name: "id", Type: iceberg.Type{Kind: iceberg.Long}}},
		Properties: map[string]string{iceberg.PropertyTopics: "a,b"},
	}
}

func snapshot(id int64) iceberg.Change {
	return iceberg.Change{Snapshot: &iceberg.Snapshot{ID: id, Sequence: id, TimestampMs: 1000 * id, Summary: map[string]string{
		iceberg.TotalRows: fmt.Sprint(10*id - 3), iceberg.TotalBytes: "77",
	}}}
}

// missing returns the metadata files of a table that the store lacks.
func (w *world) missing(t *iceberg.Table) (files []string) {
	for _, e := range append(slices.Clone(t.MetadataLog), iceberg.MetadataEntry{File: t.MetadataFile}) {
		if !slices.Contains(w.store.Keys(), strings.TrimPrefix(e.File, w.store.URL("")+"/")) {
			files = append(files, e.File)
		}
	}
	return files
}

// Goal: commits follow each other, the pointer describes the last, and exactly the files of the log remain. Method: 15 commits.
func TestCommits(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	c := w.catalog(w.lake())
	if err := failure(c.Load(ctx, orders)); !errors.Is(err, iceberg.ErrNoTable) {
		t.Fatal(err)
	}
	first := w.must(c.Create(ctx, orders, draft()))
	table := first
	for id := range int64(15) {
		table = w.must(c.Commit(ctx, table, snapshot(id+1)))
	}
	for _, err := range []error{failure(c.Create(ctx, orders, draft())), failure(c.Commit(ctx, first, snapshot(99)))} {
		if !errors.Is(err, iceberg.ErrConflict) {
			t.Errorf("got %v, want a conflict", err)
		}
	}
	loaded, e := w.must(c.Load(ctx, orders)), Entries(&w.table, "lake")[0]
	if got := fmt.Sprint(loaded.CurrentSnapshotID, len(loaded.MetadataLog), len(w.store.Keys()), w.missing(loaded), e.Topics, e.Rows, e.Bytes,
		e.CommittedMs); got != "15 10 11 [] [a b] 147 77 15000" {
		t.Error(got)
	}
	w.fails(failure(c.Commit(ctx, table, iceberg.Change{Expired: []int64{15}})), "lacks its current snapshot")
	if len(w.missing(first)) == 0 { // the control of the checker
		t.Error("the first metadata file is not missed")
	}
}

// Goal: a commit is reported as a conflict only if it has not landed, as done only if it has, and no needed file is deleted. Method:
// seeded commits whose Define meets rivals before and after it, loses its response, or fails its condition on a retry.
func TestOutcomesOfCommits(t *testing.T) {
	outcomes := map[string]int{}
	for seed := range uint64(300) {
		w, ctx, random := newWorld(t), t.Context(), rand.New(rand.NewPCG(seed, 0))
		c := w.catalog(w.lake())
		base, rivalID := w.must(c.Create(ctx, orders, draft())), int64(100)
		rivals := func() {
			for range []int{0, 0, 1, 12}[random.IntN(4)] {
				change := iceberg.Change{Properties: map[string]string{"rival": "yes"}}
				if rivalID++; random.IntN(3) == 0 {
					change = snapshot(rivalID)
				}
				w.must(c.Commit(ctx, w.must(c.Load(ctx, orders)), change))
			}
		}
		w.next = func(apply func() error) error {
			rivals()
			err := apply()
			rivals()
			return []error{err, errCondition, errTimeout}[random.IntN(3)]
		}
		_, err := c.Commit(ctx, base, snapshot(1))
		now := w.must(c.Load(ctx, orders))
		_, landed := now.Snapshot(1)
		conflict := errors.Is(err, iceberg.ErrConflict)
		if err == nil && !landed || conflict && landed || len(w.missing(now)) > 0 {
			t.Fatalf("seed %d: landed %t, error %v, missing %v", seed, landed, err, w.missing(now))
		}
		outcomes[fmt.Sprint(err == nil, conflict, landed)]++
		if _, again := c.Commit(ctx, base, snapshot(1)); landed && errors.Is(again, iceberg.ErrConflict) {
			t.Fatalf("seed %d: the repetition of a commit that has landed is a conflict", seed)
		}
	}
	if len(outcomes) != 4 {
		t.Errorf("want successes, conflicts, and both unknown outcomes: %v", outcomes)
	}
}

// Goal: Create tells its own retry from a rival. Method: a failed condition after each.
func TestOutcomesOfCreate(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	c := w.catalog(w.lake())
	w.next = func(apply func() error) error { return errors.Join(apply(), errCondition) }
	w.must(c.Create(ctx, orders, draft()))
	other := iceberg.Name{Namespace: "lake", Table: "other"}
	w.next = func(apply func() error) error {
		w.must(c.Create(ctx, other, draft()))
		return apply()
	}
	if err := failure(c.Create(ctx, other, draft())); !errors.Is(err, iceberg.ErrConflict) || len(w.store.Keys()) != 2 {
		t.Errorf("%v, with the objects %v", err, w.store.Keys())
	}
}

// Goal: a connector reaches only its namespace and its files, and any name of a table is safe. Method: names and URLs.
func TestScope(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	c := w.catalog(w.lake())
	w.fails(failure(c.Create(ctx, iceberg.Name{Namespace: "other", Table: "t"}, draft())), "cannot write the namespace")
	for _, name := range []string{"", "..", "a/b", "a\n", "\xff", strings.Repeat("n", 256)} {
		w.fails(failure(c.Create(ctx, iceberg.Name{Namespace: "lake", Table: name}, draft())), "cannot be the name")
	}
	table := w.must(c.Create(ctx, iceberg.Name{Namespace: "lake", Table: `a\b "c".é?`}, draft()))
	if _, key, err := c.Locate(table.Location + "/data/"); err != nil || key != "iceberg/c1/lake/"+table.UUID+"/data/" {
		t.Errorf("the key is %q: %v", key, err)
	}
	for _, key := range []string{"iceberg/c1/lake2/x", "iceberg/c1/lake/../other/x", "iceberg/c2/lake/x", "iceberg/c1/lake", "topics/x"} {
		_, _, err := c.Locate(w.store.URL(key))
		w.fails(err, "outside the files")
	}
}

// Goal: no URL leads out of a connector's folder. Method: any text after that folder.
func FuzzLocate(f *testing.F) {
	f.Add("u/data/1.parquet")
	f.Add("u/../../x")
	f.Fuzz(func(t *testing.T, rest string) {
		w := newWorld(t)
		_, key, err := w.catalog(w.lake()).Locate(w.store.URL("iceberg/c1/lake") + rest)
		if err == nil && (!strings.HasPrefix(key, "iceberg/c1/lake/") || slices.Contains(strings.Split(key, "/"), "..")) {
			t.Errorf("%q leads to %q", rest, key)
		}
	})
}

// Goal: nothing is written during a held upgrade, in a copy of the cluster, or beyond the limits. Method: each in turn.
func TestRefusedTables(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	c, wide := w.catalog(w.lake()), draft()
	w.table.HeldAt = meta.BeforeHolds
	w.fails(failure(c.Create(ctx, orders, draft())), "held open")
	w.table.HeldAt, w.copiedMs = 0, 1
	w.fails(failure(c.Create(ctx, orders, draft())), "copied data directories")
	w.fails(failure(w.lake().Remove(ctx, Entry{Name: orders})), "copied data directories")
	w.copiedMs, wide.Properties[iceberg.PropertyTopics] = 0, strings.Repeat("topic,", 10_000)
	w.fails(failure(c.Create(ctx, orders, wide)), "no room")
	for n := range maxTables {
		w.table.Definitions[meta.TableKind] = append(w.table.Definitions[meta.TableKind], definition.Definition{Name: fmt.Sprintf("a/%04d", n)})
	}
	w.fails(failure(c.Create(ctx, orders, draft())), "may have 4000")
	if len(w.store.Keys()) > 0 {
		t.Errorf("it has written %v", w.store.Keys())
	}
}

// Goal: a single node's table works after the node gets a store, and other nodes say why it does not. Method: the node's three ages.
func TestTableInTheDataDirectory(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	table := w.must(w.catalog(w.node(1, "")).Create(ctx, orders, draft()))
	w.must(w.catalog(w.lake()).Commit(ctx, table, snapshot(1)))
	if !strings.HasPrefix(table.Location, "file://") || len(w.store.Keys()) > 0 {
		t.Errorf("the table is in %s, and the store has %v", table.Location, w.store.Keys())
	}
	w.table.Members[2] = &placement.Member{ID: 2, Newest: meta.Newest}
	w.fails(failure(w.node(1, "").Catalog("lake", definition.Owner{})), "--object-store-url")
	second, e := w.node(2, w.store.URL("")), Entries(&w.table, "")[0] // with the same path of its data directory
	w.fails(failure(w.catalog(second).Load(ctx, orders)), "data directory of node 1")
	w.fails(failure(second.Remove(ctx, e)), "send the request to that node")
	delete(w.table.Members, 1)
	if r, err := second.Remove(ctx, e); err != nil || r.Left != table.Location || r.Files > 0 || len(Entries(&w.table, "")) > 0 {
		t.Errorf("without node 1: %+v, %v", r, err)
	}
}

// Goal: an interrupted removal has ended the table, and its repetition deletes the rest and nothing else. Method: the store fails.
func TestInterruptedRemoval(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	l := w.lake()
	c := w.catalog(l)
	w.must(c.Create(ctx, iceberg.Name{Namespace: "lake", Table: "other"}, draft()))
	kept := w.store.Keys()
	table := w.must(c.Commit(ctx, w.must(c.Create(ctx, orders, draft())), snapshot(1)))
	e, _ := l.Find(ctx, orders)
	w.store.SetDown(true)
	w.fails(failure(l.Remove(ctx, e)), "repeat `millstream iceberg rm`")
	w.store.SetDown(false)
	if err := failure(c.Commit(ctx, table, snapshot(2))); !errors.Is(err, iceberg.ErrNoTable) {
		t.Errorf("a commit: %v", err)
	}
	w.fails(failure(c.Create(ctx, orders, draft())), "is not finished")
	e, _ = l.Find(ctx, orders)
	if r, err := l.Remove(ctx, e); err != nil || r.Files != 2 || !slices.Equal(w.files(), kept) {
		t.Errorf("%+v, %v, with the objects %v", r, err, w.store.Keys())
	}
	w.must(c.Create(ctx, orders, draft()))
}

// Goal: no body of a definition panics a reader, or makes it allocate without bound. Method: any bytes.
func FuzzPointer(f *testing.F) {
	f.Add([]byte(`{"form":1,"file_bytes":-1}`))
	f.Add([]byte(`{"form":2}`))
	f.Fuzz(func(t *testing.T, body []byte) {
		if e := readEntry(definition.Definition{Name: "a/b", Body: body}); e.FileBytes < 0 || e.FileBytes > maxFileBytes {
			t.Errorf("it has a file of %d bytes", e.FileBytes)
		}
	})
}

// Goal: a connector gets 1,000 tables and a quarter of the bytes, and others still have room. Method: many tables, then wide ones.
func TestRoomOfANamespace(t *testing.T) {
	for _, tc := range []struct {
		topics, refusal string
		least           int
	}{{strings.Repeat("t", 249), "may have 1000", 1000}, {strings.Repeat("topic,", 5000), "namespace of connector lake has no room", 20}} {
		w, ctx, d := newWorld(t), t.Context(), draft()
		d.Properties[iceberg.PropertyTopics] = tc.topics
		c := w.catalog(w.lake())
		var err error
		for n := 0; err == nil; n++ {
			_, err = c.Create(ctx, iceberg.Name{Namespace: "lake", Table: fmt.Sprintf("%0100d", n)}, d)
		}
		w.fails(err, tc.refusal)
		all := Entries(&w.table, "lake")
		if len(all) < tc.least {
			t.Fatalf("it has only %d tables", len(all))
		}
		w.must(c.Commit(ctx, w.must(c.Load(ctx, all[0].Name)), snapshot(1)))
		other, err := w.lake().Catalog("lake2", definition.Owner{})
		w.ok(err)
		w.must(other.Create(ctx, iceberg.Name{Namespace: "lake2", Table: "t"}, d))
	}
}

// Goal: a refused move of a pointer leaves no file, and one that may have landed keeps it. Method: errors of Define.
func TestFilesOfRefusedWrites(t *testing.T) {
	for _, code := range []fault.Code{fault.PolicyViolation, fault.InvalidRequest, fault.UnsupportedVersion} {
		w, ctx, refusal := newWorld(t), t.Context(), fault.New(code, "refused")
		c, refuse := w.catalog(w.lake()), func(func() error) error { return refusal }
		w.next = refuse
		w.fails(failure(c.Create(ctx, orders, draft())), "refused")
		w.next = func(apply func() error) error { w.ok(apply()); return refusal }
		w.fails(failure(c.Create(ctx, orders, draft())), "refused")
		table := w.must(c.Load(ctx, orders))
		w.next = refuse
		w.fails(failure(c.Commit(ctx, table, snapshot(1))), "refused")
		w.next = func(func() error) error { return errTimeout }
		w.fails(failure(c.Commit(ctx, table, snapshot(1))), "no response")
		if keys := w.store.Keys(); len(keys) != 2 {
			t.Errorf("%v: want the table's file and the undecided one: %v", code, keys)
		}
	}
}

// Goal: a single node drops a table whose store is gone, and a cluster's node says where that works. Method: a node without the store.
func TestRemovalWithoutTheStore(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	table := w.must(w.catalog(w.lake()).Create(ctx, orders, draft()))
	l, e := w.node(1, ""), Entries(&w.table, "")[0]
	w.table.Members[2] = &placement.Member{ID: 2, Newest: meta.Newest}
	w.fails(failure(l.Remove(ctx, e)), "send the request to a node that has one")
	delete(w.table.Members, 2)
	if r, err := l.Remove(ctx, e); err != nil || r.Left != table.Location || len(Entries(&w.table, "")) > 0 {
		t.Errorf("%+v, %v", r, err)
	}
}

// lateStore gets one more file during the first deletion.
type lateStore struct {
	objectstore.Store
	arrive func() error
}

func (s lateStore) Delete(ctx context.Context, key string) error {
	return errors.Join(s.arrive(), s.Store.Delete(ctx, key))
}

// Goal: a removal includes the last commit of a stopping task, and a file that arrives after the listing. Method: both.
func TestRemovalAfterLateWrites(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	l, c := w.lake(), w.catalog(w.lake())
	table, store := w.must(c.Create(ctx, orders, draft())), l.shared
	w.stopping = func() { w.must(c.Commit(ctx, table, snapshot(1))) }
	l.shared = lateStore{store, sync.OnceValue(func() error {
		return objectstore.PutBytes(ctx, store, "iceberg/c1/lake/"+table.UUID+"/data/late", []byte("x"))
	})}
	if r, err := l.Remove(ctx, Entries(&w.table, "")[0]); err != nil || r.Files != 3 || len(w.files()) > 0 {
		t.Errorf("%+v, %v, with the objects %v", r, err, w.store.Keys())
	}
}

// Goal: a removal does not take a topic that the caller's permissions were not checked for. Method: the last commit adds one.
func TestRemovalAfterANewTopic(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	c := w.catalog(w.lake())
	table := w.must(c.Create(ctx, orders, draft()))
	w.stopping = func() {
		w.must(c.Commit(ctx, table, iceberg.Change{Properties: map[string]string{iceberg.PropertyTopics: "a,b,c"}}))
	}
	if err := failure(w.lake().Remove(ctx, Entries(&w.table, "")[0])); !errors.Is(err, fault.ConditionFailed) {
		t.Error(err)
	}
}

// Goal: listings are current, and decode only what has changed. Method: the addresses of what they return, around a commit.
func TestListingsShareEntries(t *testing.T) {
	w, ctx := newWorld(t), t.Context()
	l := w.lake()
	c := w.catalog(l)
	table := w.must(c.Create(ctx, orders, draft()))
	w.must(c.Create(ctx, iceberg.Name{Namespace: "lake", Table: "other"}, draft()))
	first, second := l.List(ctx), l.List(ctx)
	w.must(c.Commit(ctx, table, snapshot(1)))
	third := l.List(ctx)
	if &first[0] != &second[0] || &first[1].Topics[0] != &third[1].Topics[0] || first[0].Rows != 0 || third[0].Rows != 7 {
		t.Errorf("before the commit %+v, after it %+v", first, third)
	}
}
