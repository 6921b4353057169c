//go:build node || integration

package stored

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/clustertest"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology"
)

// Goal: what users stored with the first release opens in this build, whole, and continues. Method: its directories are opened,
// compared with what was acknowledged then, written to, closed, opened again and compared again. The control is a record that
// differs in one byte.
func TestStoredOpens(t *testing.T) { checkOpens(t, "testdata/bf5240a*.tar.zst") }

// Goal and method: those of TestStoredOpens, for the directory of every format.
func TestEveryStoredFormatOpens(t *testing.T) {
	integration.Only(t)
	checkOpens(t, "testdata/*.tar.zst")
}

func checkOpens(t *testing.T, pattern string) {
	t.Parallel()
	archives, err := filepath.Glob(pattern)
	if err != nil || len(archives) == 0 {
		t.Fatalf("%d archives: %v", len(archives), err)
	}
	for _, file := range archives {
		if commit, _, _ := strings.Cut(filepath.Base(file), "-"); commit == release2 || commit == release3 {
			continue // the tests of the releases have them
		}
		t.Run(strings.TrimSuffix(filepath.Base(file), ".tar.zst"), func(t *testing.T) {
			t.Parallel()
			dir := filepath.Join(t.TempDir(), "data")
			w, err := Unpack(file, dir)
			if err != nil {
				t.Fatal(err)
			}
			open(t, dir, func(ctx context.Context, m *cluster.Member) { holdsAndGoesOn(t, ctx, m, &w) })
			open(t, dir, func(ctx context.Context, m *cluster.Member) {
				holds(t, ctx, m, w)
				w.Streamed.goesOn(t, ctx, m)
				w.Marked.goesOn(t, ctx, m)
				goOn(t, ctx, m, &w)
				topic := w.Topics[0]
				topic.Records = slices.Clone(topic.Records)
				topic.Records[5].Value = []byte("Plain 5")
				if found := topic.compare(readAll(t, ctx, m, topic.Name)); len(found) != 1 {
					t.Errorf("a record that differs in one byte gives %q", found)
				}
			})
		})
	}
}

// holdsAndGoesOn compares the node with what was written, and then adds to all of it.
func holdsAndGoesOn(t *testing.T, ctx context.Context, m *cluster.Member, w *Written) {
	t.Helper()
	holds(t, ctx, m, *w)
	w.Streamed.goesOn(t, ctx, m)
	w.Marked.goesOn(t, ctx, m)
	for i := range w.Topics {
		w.Topics[i].writeOn(t, ctx, m)
	}
	goOn(t, ctx, m, w)
}

// longRetention is the configuration for an archive, whose committed offsets and transactional ids get older than a week.
func longRetention(dir string) cluster.Config {
	const century = 100 * 365 * 24 * time.Hour
	return cluster.Config{
		DataDir: dir, BucketBytes: 1 << 20, OffsetsRetention: century, TransactionalIDExpiration: century, NATS: "127.0.0.1:0",
	}
}

// open starts a node on the directory, has f look at it, and closes it cleanly.
func open(t *testing.T, dir string, f func(context.Context, *cluster.Member)) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	c := longRetention(dir)
	c.ObjectStore.URL = filepath.Join(dir, ObjectsDir)
	m := clustertest.Start(t, c)
	f(ctx, m)
	if err := m.Close(); err != nil {
		t.Fatal(err)
	}
}

// await ends the test unless check returns nil before ctx ends.
func await(t *testing.T, ctx context.Context, check func() error) {
	t.Helper()
	if err := Await(ctx, check); err != nil {
		t.Fatal(err)
	}
}

// holds fails the test unless the node has what was written.
func holds(t *testing.T, ctx context.Context, m *cluster.Member, w Written) {
	t.Helper()
	if d := m.Damage(); len(d.Lost)+len(d.ReadOnly)+len(d.Ranges) > 0 {
		t.Errorf("damage: %+v", d)
	}
	w.Permitted.holds(t, ctx, m)
	for _, topic := range w.Thinned {
		if err := topic.Await(ctx, m.Client()); err != nil {
			t.Error(err)
		}
	}
	for _, topic := range w.Topics {
		for _, fault := range topic.compare(readAll(t, ctx, m, topic.Name)) {
			t.Errorf("%s: %s", topic.Name, fault)
		}
		entries, err := m.Client().DescribeConfigs(ctx, topic.Name)
		if err != nil {
			t.Fatal(err)
		}
		for _, e := range entries {
			if want, set := topic.Configs[e.Key]; set && e.Value != want {
				t.Errorf("%s: %s is %s, and was %s", topic.Name, e.Key, e.Value, want)
			}
		}
	}
	positions, err := m.Client().GroupOffsets(ctx, Group)
	if err != nil || !slices.Equal(positions, w.Positions) {
		t.Errorf("the group is at %+v, want %+v (%v)", positions, w.Positions, err)
	}
}

// readAll reads a topic from its start to its end.
func readAll(t *testing.T, ctx context.Context, m *cluster.Member, topic string) []client.Record {
	t.Helper()
	k := m.Client().Consumer()
	defer k.Close()
	if err := k.Assign(ctx, topic, client.FromEarliest()); err != nil {
		t.Fatal(err)
	}
	ends, err := k.Ends(ctx)
	if err != nil {
		t.Fatal(err)
	}
	var all []client.Record
	for !k.Reached(ends) {
		got, err := k.Poll(ctx)
		if err != nil {
			t.Fatalf("%s, after %d records: %v", topic, len(all), err)
		}
		for _, r := range got {
			all = append(all, r.Clone())
		}
	}
	return all
}

// compare says where the records that were read differ from those that were written. Compaction may leave out what has a
// newer record of its key.
func (t *Topic) compare(read []client.Record) (faults []string) {
	type place struct {
		partition record.Partition
		offset    record.Offset
	}
	got := make(map[place]client.Record)
	for _, r := range read {
		got[place{r.Partition, r.Offset}] = r
	}
	if len(got) != len(read) {
		faults = append(faults, fmt.Sprintf("%d records are read at %d offsets", len(read), len(got)))
	}
	newer := make(map[string]bool)
	for _, want := range slices.Backward(t.Records) {
		at := place{want.Partition, want.Offset}
		r, ok := got[at]
		delete(got, at)
		key := fmt.Sprint(want.Partition, string(want.Key))
		switch {
		case want.Offset < t.Start:
			if ok {
				faults = append(faults, fmt.Sprintf("%v was deleted and is read", at))
			}
		case !ok && newer[key] && strings.Contains(t.Configs["cleanup.policy"], "compact"):
		case !ok:
			faults = append(faults, fmt.Sprintf("%v is missing", at))
		case !same(r, want):
			faults = append(faults, fmt.Sprintf("%v is %.200v, and was %.200v", at, r, want))
		}
		newer[key] = true
	}
	for at := range got {
		faults = append(faults, fmt.Sprintf("%v was never written", at))
	}
	return faults
}

// same compares all that a record has; null is not empty.
func same(a, b client.Record) bool {
	equal := func(a, b []byte) bool { return bytes.Equal(a, b) && (a == nil) == (b == nil) }
	return a.TimestampMs == b.TimestampMs && equal(a.Key, b.Key) && equal(a.Value, b.Value) &&
		slices.EqualFunc(a.Headers, b.Headers, func(a, b record.Header) bool { return a.Key == b.Key && equal(a.Value, b.Value) })
}

// writeOn adds a record to each partition, at the offset after the last one.
func (t *Topic) writeOn(tb testing.TB, ctx context.Context, m *cluster.Member) {
	tb.Helper()
	c := m.NewClient(client.WithCompression(t.Codec), client.WithPartitioner(client.Explicit))
	defer c.Close()
	for p := range record.Partition(Partitions) {
		r := client.Record{
			Topic: t.Name, Partition: p, TimestampMs: Began.UnixMilli(), Key: []byte("later"), Value: []byte(t.Name),
		}
		for _, before := range t.Records {
			if before.Partition == p {
				r.Offset = before.Offset + 1
			}
		}
		offset, err := c.Produce(ctx, r)
		if err != nil || offset != r.Offset {
			tb.Errorf("%s/%d goes on at %d, want %d (%v)", t.Name, p, offset, r.Offset, err)
		}
		t.Records = append(t.Records, r)
	}
}

// goOn runs the application: it has its rows, counts on, and a mark joins the words that came before.
func goOn(t *testing.T, ctx context.Context, m *cluster.Member, w *Written) {
	t.Helper()
	if w.Transacted != nil {
		w.Transacted.goesOn(t, ctx, m)
	}
	running, stop, err := Run(ctx, m)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := stop(); err != nil {
			t.Error(err)
		}
	}()
	c := m.Client()
	rows, hours := make(map[string]int64), make(map[string]int64)
	for r, err := range topology.Scan(running, c, AppName, PerWord, topology.WaitRunning()) {
		if err != nil {
			t.Fatal(err, context.Cause(running))
		}
		rows[r.Key] = r.Value
	}
	for r, err := range topology.WindowScan(running, c, AppName, PerHour, Began, time.Time{}, topology.WaitRunning()) {
		if err != nil || !r.Key.Start.Equal(Began) {
			t.Fatal(r, err, context.Cause(running))
		}
		hours[r.Key.Key] = r.Value
	}
	if !maps.Equal(rows, w.Words) || !maps.Equal(hours, w.Words) {
		t.Errorf("the stores have %v, and by the hour %v, want %v", rows, hours, w.Words)
	}

	counts, meetings := len(readAll(t, ctx, m, Counts.Name)), len(readAll(t, ctx, m, Meetings.Name))
	for _, topic := range []topology.Topic[string, string]{Marks, Words} {
		r, err := client.Encode(topic, "cat", "cat")
		if err != nil {
			t.Fatal(err)
		}
		r.TimestampMs = Began.UnixMilli()
		if _, err := c.Produce(ctx, r); err != nil {
			t.Fatal(err)
		}
	}
	w.Words["cat"]++
	last, err := Read(running, c, Counts.Name, counts+1)
	if err != nil {
		t.Fatal(err, context.Cause(running))
	}
	_, n, err := client.Decode(Counts, last[len(last)-1])
	if err != nil || n != w.Words["cat"] {
		t.Errorf("the next cat is number %d, want %d (%v)", n, w.Words["cat"], err)
	}
	if _, err := Read(running, c, Meetings.Name, meetings+int(w.Words["cat"])); err != nil {
		t.Error("the mark has not met the words before it:", err, context.Cause(running))
	}
}
