package iceberg

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"

	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/cell"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/datafile"
	"github.com/millstream-io/millstream/cluster/connectors/iceberg/internal/manifest"
	"github.com/millstream-io/millstream/cluster/internal/history"
	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/mem"
	"github.com/millstream-io/millstream/state/objectstore"
	"github.com/millstream-io/millstream/state/objectstore/objectstoretest"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/connecttest"
	"github.com/millstream-io/millstream/topology/connect/data"
)

// world is a node as the sink sees it, with a catalog, a store and a clock in memory. tests/iceberg has the real ones, and real readers.
type world struct {
	t        testing.TB
	store    *objectstoretest.Memory
	states   state.States
	tables   map[iceberg.Name]*iceberg.Table
	now      time.Time
	cluster  string
	info     connect.TopicInfo
	captured *data.Schema
	reading  string
	topic    string         // that records are of
	inputs   map[string]int // the tasks of the topics; nil: task 0 has topic
	task     int
	receipts map[connect.Partition]string
	starts   map[connect.Partition]history.Start
	offsets  map[record.Partition]record.Offset

	// onCommit may fail a commit, before or after it calls apply.
	onCommit    func(apply func() error) error
	listFailure error
	// onRead may delay or fail a load, or a listing, whose name has no table.
	onRead func(ctx context.Context, name iceberg.Name) error
}

const (
	root        = "mem://lake/"
	partitions  = 3
	loggedFiles = 3 // the length of a metadata log
)

var orders = iceberg.Name{Namespace: "test", Table: "orders"}

func newWorld(t testing.TB) *world {
	w := &world{
		t: t, states: mem.NewStates(), tables: map[iceberg.Name]*iceberg.Table{}, cluster: "one", reading: "a", topic: "orders",
		now: time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC), info: connect.TopicInfo{ID: "id", Partitions: partitions},
		receipts: map[connect.Partition]string{}, offsets: map[record.Partition]record.Offset{},
		starts: map[connect.Partition]history.Start{},
	}
	w.store = &objectstoretest.Memory{Now: func() time.Time { return w.now }}
	return w
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (w *world) Load(ctx context.Context, name iceberg.Name) (*iceberg.Table, error) {
	if w.onRead != nil {
		if err := w.onRead(ctx, name); err != nil {
			return nil, err
		}
	}
	if t := w.tables[name]; t != nil {
		return t, nil
	}
	return nil, iceberg.ErrNoTable
}

func (w *world) Tables(ctx context.Context, namespace string) (names []string, _ error) {
	if w.onRead != nil {
		if err := w.onRead(ctx, iceberg.Name{Namespace: namespace}); err != nil {
			return nil, err
		}
	}
	for name := range w.tables {
		if name.Namespace == namespace {
			names = append(names, name.Table)
		}
	}
	return names, w.listFailure
}

func (w *world) Namespaces(_ context.Context, parent string) ([]string, error) {
	if parent != "" {
		return nil, nil
	}
	all := map[string]bool{"test": true}
	for name := range w.tables {
		all[name.Namespace] = true
	}
	return slices.Sorted(maps.Keys(all)), nil
}

func (w *world) Create(_ context.Context, name iceberg.Name, d iceberg.Draft) (*iceberg.Table, error) {
	if w.tables[name] != nil {
		return nil, iceberg.ErrConflict
	}
	id := uuid.NewString()
	return w.keep(name, iceberg.NewMetadata(d, id, root+id, w.now.UnixMilli())), nil
}

// keep passes the metadata through its file, as a catalog does.
func (w *world) keep(name iceberg.Name, m *iceberg.Metadata) *iceberg.Table {
	m = new(*m)
	if was := w.tables[name]; was != nil {
		m.MetadataLog = append(slices.Clone(was.MetadataLog), iceberg.MetadataEntry{File: was.MetadataFile})
	}
	for ; len(m.MetadataLog) > loggedFiles; m.MetadataLog = m.MetadataLog[1:] {
		must(w.t, w.store.Delete(w.t.Context(), strings.TrimPrefix(m.MetadataLog[0].File, root)))
	}
	text, err := json.Marshal(m)
	must(w.t, err)
	t := &iceberg.Table{Name: name, MetadataFile: m.Location + "/metadata/" + uuid.NewString() + ".metadata.json"}
	t.Metadata, err = iceberg.ParseMetadata(text)
	must(w.t, err)
	must(w.t, objectstore.PutBytes(w.t.Context(), w.store, strings.TrimPrefix(t.MetadataFile, root), text))
	w.tables[name] = t
	return t
}

func (w *world) Commit(_ context.Context, base *iceberg.Table, c iceberg.Change) (next *iceberg.Table, err error) {
	apply := func() error {
		switch t := w.tables[base.Name]; {
		case t == nil:
			return iceberg.ErrNoTable
		case t.UUID != base.UUID || t.CurrentSnapshotID != base.CurrentSnapshotID || t.CurrentSchemaID != base.CurrentSchemaID:
			return iceberg.ErrConflict
		default:
			next = w.keep(base.Name, t.Apply(c, w.now.UnixMilli()))
			return nil
		}
	}
	if w.onCommit != nil {
		err = w.onCommit(apply)
	} else {
		err = apply()
	}
	return next, err
}

func (w *world) Locate(url string) (objectstore.Store, string, error) {
	return w.store, strings.TrimPrefix(url, root), nil
}

func (w *world) Close() error { return nil }

// attempt is an open sink.
type attempt struct {
	*sink
	w    *world
	node string
}

// open takes settings as names and values in turn. Each node has an index of its own.
func (w *world) open(node string, settings ...string) (*attempt, error) {
	c := connect.Config{}
	for pair := range slices.Chunk(settings, 2) {
		c[pair[0]] = pair[1]
	}
	ofRunner := maps.Clone(c)
	maps.DeleteFunc(c, func(key, _ string) bool { return strings.HasPrefix(key, "transforms") })
	maps.DeleteFunc(ofRunner, func(key, _ string) bool { return !strings.HasPrefix(key, "transforms") })
	task := connecttest.Task(w.t, Sink(), c)
	maps.Copy(task.Config, ofRunner)
	task.Number = w.task
	task.ClusterID, task.Now = w.cluster, func() time.Time { return w.now }
	task.Topic = func(string) (connect.TopicInfo, bool) { return w.info, true }
	task.Services = &iceberg.Services{
		Catalog:     func() (iceberg.Catalog, error) { return w, nil },
		Inputs:      w.present,
		CapturedRow: func(context.Context, string, time.Time) (*data.Schema, error) { return w.captured, nil },
		IsEvent:     func(source []byte, _ *connect.Record) bool { return string(source) == "outbox" },
		OpenIndex: func(wipe bool) (state.StateDB, error) {
			if wipe {
				must(w.t, w.states.Wipe(node))
			}
			return w.states.Open(node)
		},
	}
	a := &attempt{Sink().Sink(task).(*sink), w, node}
	w.t.Cleanup(func() { _ = a.Close() })
	readings := map[connect.Partition]string{}
	for p := range record.Partition(partitions) {
		readings[connect.Partition{Topic: w.topic, Number: p}] = w.reading
	}
	for p := range readings {
		w.receipts[p] += "" // the runner gives each partition an entry
	}
	a.Readings(readings)
	a.Receipts(w.receipts)
	a.Starts(w.starts)
	return a, a.Open(w.t.Context(), slices.Collect(maps.Keys(readings)))
}

func (w *world) present(int) map[string]int {
	if w.inputs == nil {
		return map[string]int{w.topic: 0}
	}
	return maps.Clone(w.inputs)
}

func (w *world) start(settings ...string) *attempt {
	w.t.Helper()
	a, err := w.open("node", settings...)
	must(w.t, err)
	return a
}

// record takes the key and the value as JSON; "" is null.
func (w *world) record(p record.Partition, key, value string) connect.Record {
	r := connect.Record{Topic: w.topic, Time: w.now, Place: connect.Place{Partition: connect.Partition{Topic: w.topic, Number: p}}}
	r.Place.Offset = w.offsets[p]
	w.offsets[p]++
	if key != "" {
		r.StoredKey = []byte(strings.Trim(key, `"`)) // a producer writes text without quotes
	}
	for text, into := range map[*string]*data.Value{&key: &r.Key, &value: &r.Value} {
		if *text != "" {
			var err error
			into.Tree, err = data.ParseJSON([]byte(*text))
			must(w.t, err)
		}
	}
	return r
}

func (a *attempt) write(records ...connect.Record) error { return a.Write(a.w.t.Context(), records) }

// commit lets the interval pass.
func (a *attempt) commit() error {
	a.w.now = a.w.now.Add(time.Minute)
	held, err := a.Held(a.w.t.Context())
	if err == nil && len(held) > 0 {
		return errors.New("records are held after their commit")
	}
	return err
}

func (a *attempt) deliver(records ...connect.Record) {
	a.w.t.Helper()
	must(a.w.t, a.write(records...))
	must(a.w.t, a.commit())
}

func (w *world) object(url string) []byte {
	w.t.Helper()
	content, err := objectstore.GetBytes(w.t.Context(), w.store, strings.TrimPrefix(url, root), 1<<30)
	must(w.t, err)
	return content
}

// entries returns the files of a snapshot, and adds the URLs that it needs to used.
func (w *world) entries(s iceberg.Snapshot, used map[string]bool) (all []manifest.Entry) {
	w.t.Helper()
	manifests, err := manifest.DecodeList(w.object(s.ManifestList))
	must(w.t, err)
	used[s.ManifestList] = true
	for _, m := range manifests {
		used[m.URL] = true
		must(w.t, manifest.Decode(w.object(m.URL), m, nil, func(e *manifest.Entry) error {
			all, used[e.File.URL] = append(all, *e), true
			return nil
		}))
	}
	return all
}

// rows reads a table as a reader would, and returns the given columns of each row as text, sorted.
func (w *world) rows(name iceberg.Name, columns ...string) (all []string) {
	w.t.Helper()
	t := w.tables[name]
	current, exists := t.Snapshot(t.CurrentSnapshotID)
	if !exists {
		return nil
	}
	var fields []iceberg.Field
	for _, column := range columns {
		f, ok := fieldNamed(t.Schema().Fields, column)
		if fields = append(fields, f); !ok {
			w.t.Fatalf("no column %s", column)
		}
	}
	entries, deleted := w.entries(current, map[string]bool{}), map[string]bool{}
	scan := func(content manifest.Content, fields []iceberg.Field, see func(url string, at int64, row cell.Value)) {
		for _, e := range entries {
			if file := w.object(e.File.URL); e.File.Content == content {
				must(w.t, datafile.Read(bytes.NewReader(file), e.File.Bytes, fields, nil, func(at int64, encoded []byte) error {
					var row cell.Value
					row.Decode(encoded)
					see(e.File.URL, at, row)
					return nil
				}))
			}
		}
	}
	scan(manifest.PositionDeletes, datafile.DeleteFields, func(_ string, _ int64, row cell.Value) {
		deleted[fmt.Sprintf("%s %d", row.Parts[0].Bytes, row.Parts[1].Int)] = true
	})
	scan(manifest.Data, fields, func(url string, at int64, row cell.Value) {
		if !deleted[fmt.Sprintf("%s %d", url, at)] {
			all = append(all, textOf(iceberg.Type{Kind: iceberg.Struct, Fields: fields}, row))
		}
	})
	if total := current.Total(iceberg.TotalRows); total != int64(len(all)) {
		w.t.Errorf("the summary counts %d rows of %d", total, len(all))
	}
	slices.Sort(all)
	return all
}

func textOf(t iceberg.Type, v cell.Value) string {
	switch {
	case !v.Set:
		return "null"
	case t.IsNested():
		var parts []string
		for i, part := range v.Parts {
			parts = append(parts, textOf(t.Fields[i%len(t.Fields)].Type, part))
		}
		return "(" + strings.Join(parts, " ") + ")"
	case t.Kind == iceberg.String || t.Kind == iceberg.Binary:
		return string(v.Bytes)
	case t.Kind == iceberg.Float || t.Kind == iceberg.Double:
		return fmt.Sprint(v.Float())
	case t.Kind == iceberg.Decimal:
		return data.Decimal{Unscaled: v.Big(), Scale: t.Scale}.String()
	}
	return fmt.Sprint(v.Int)
}

// expect takes the columns, and then the rows, divided by spaces.
func (w *world) expect(columns string, rows ...string) {
	w.t.Helper()
	for i, row := range rows {
		rows[i] = "(" + row + ")"
	}
	if got := w.rows(orders, strings.Fields(columns)...); !slices.Equal(got, slices.Sorted(slices.Values(rows))) {
		w.t.Errorf("%s: %q, want %q", columns, got, rows)
	}
}

func (w *world) expectTypes(want string) {
	w.t.Helper()
	var got []string
	for _, f := range w.tables[orders].Schema().Fields {
		if !strings.HasPrefix(f.Name, "ms_") {
			got = append(got, f.Name+" "+f.Type.String())
		}
	}
	if strings.Join(got, "; ") != want {
		w.t.Errorf("columns %q, want %q", got, want)
	}
}

// strays returns the objects that no snapshot needs. It fails the test if one that is needed is missing.
func (w *world) strays() (keys []string) {
	w.t.Helper()
	used := map[string]bool{}
	for _, t := range w.tables {
		used[t.MetadataFile] = true
		for _, earlier := range t.MetadataLog {
			used[earlier.File] = true
		}
		for _, s := range t.Snapshots {
			w.entries(s, used)
		}
	}
	for object, err := range w.store.List(w.t.Context(), "") {
		if must(w.t, err); !used[root+object.Key] {
			keys = append(keys, object.Key)
		}
		delete(used, root+object.Key)
	}
	if len(used) > 0 {
		w.t.Errorf("missing: %v", used)
	}
	return keys
}

func expectError(t *testing.T, err, mark error, part string) {
	t.Helper()
	if !errors.Is(err, mark) || !strings.Contains(err.Error(), part) {
		t.Errorf("error %v, want one that is %q with %q", err, mark, part)
	}
}

func (a *attempt) expectWarning(part string) {
	a.w.t.Helper()
	if all := a.Warnings(); part == "" && len(all) > 0 || part != "" && (len(all) != 1 || !strings.Contains(all[0], part)) {
		a.w.t.Errorf("warnings %q, want %q", all, part)
	}
}
