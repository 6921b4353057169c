package iceberg

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/internal/iceberg"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
	"github.com/millstream-io/millstream/topology/connect"
	"github.com/millstream-io/millstream/topology/connect/change"
)

var seeds = flag.Int("seeds", 3, "how many seeds each simulation runs")

// changeLog is a table in a database, and the records of its changes.
type changeLog struct {
	records []connect.Record
	rows    []string // after all of them
}

// randomChanges simulates a table with a key, one without, or a topic that is appended.
func randomChanges(w *world, random *rand.Rand, kind string) (log changeLog) {
	type row struct {
		n    int
		note string
	}
	rows := map[int]row{}
	text := func(id int, r row) string {
		if kind == "keyless" {
			id %= 3 // so that rows repeat
		}
		return fmt.Sprintf(`{"id":%d,"n":%d,"note":%q}`, id, r.n, r.note)
	}
	for i := range 300 {
		id, is := random.IntN(40), row{random.IntN(2), fmt.Sprint("v", random.IntN(2))}
		was, exists := rows[id]
		p, key, before, after, op := record.Partition(id%partitions), fmt.Sprintf(`{"id":%d}`, id), text(id, was), text(id, is), "u"
		switch draw := random.IntN(200); {
		case kind == "append":
			rows[i] = is
			log.records = append(log.records, w.record(p, "", text(i, is)))
			continue
		case draw == 0:
			clear(rows)
			p, key, before, after, op = 0, "", "null", "null", "t"
		case !exists:
			rows[id], before, op = is, "null", "c"
		case draw < 50:
			delete(rows, id)
			after, op = "null", "d"
		case draw < 100 && kind == "keyed":
			rows[id], after = row{is.n, was.note}, text(id, row{is.n, change.Unavailable})
		default:
			rows[id] = is
		}
		if kind == "keyless" {
			p, key = 0, ""
		}
		log.records = append(log.records, w.record(p, key, fmt.Sprintf(`{"before":%s,"after":%s,"source":{},"op":%q}`, before, after, op)))
	}
	for id, r := range rows {
		if kind == "keyless" {
			id %= 3
		}
		log.rows = append(log.rows, fmt.Sprintf("(%d %d %s)", id, r.n, r.note))
	}
	slices.Sort(log.rows)
	return log
}

// otherCommit adds a snapshot that changes nothing, as another program would.
func (w *world) otherCommit(id int64) {
	if t := w.tables[orders]; t != nil && t.CurrentSnapshotID != 0 {
		s, _ := t.Snapshot(t.CurrentSnapshotID)
		s.ID, s.ParentID, s.Sequence, s.TimestampMs = id, s.ID, s.Sequence+1, w.now.UnixMilli()
		s.Summary = maps.Clone(s.Summary)
		s.Summary["operation"] = "replace"
		w.keep(orders, t.Apply(iceberg.Change{Snapshot: &s}, s.TimestampMs))
	}
}

// simulate delivers a log as the runner does, while commits fail, attempts end and move, and a replaced attempt goes on. It returns the
// rows of the table. forget breaks the sink, which then ignores the offsets in its table.
func simulate(t *testing.T, seed uint64, kind string, forget bool) (got, want []string) {
	w, random := newWorld(t), rand.New(rand.NewPCG(seed, 0))
	w.info.Partitions = 1 // the records are in order
	log, errLost := randomChanges(w, random, kind), errors.New("the response is lost")
	var late func() error
	w.onCommit = func(apply func() error) error {
		switch draw := random.IntN(30); {
		case draw == 0:
			return errLost
		case draw == 1:
			return errors.Join(errLost, fmt.Errorf("%v", apply()))
		case draw == 2:
			late = apply
			return errLost
		case draw == 3:
			w.otherCommit(random.Int64())
		case draw < 10 && late != nil:
			_, late = late(), nil
		}
		return apply()
	}
	partitionBy := []string{"", "n", "bucket(id,2)"}[seed%3]
	settings := []string{keyTruncate, "true", keyRetention, "600000", keyBuffer, "2000", keyPartitionBy, partitionBy}
	var replaced *attempt
	for durable, node := 0, 0; durable < len(log.records); node = (node + random.IntN(2)) % 3 {
		if replaced != nil && random.IntN(2) == 0 || replaced != nil && replaced.node == fmt.Sprint(node) {
			must(t, replaced.Close())
			replaced = nil
		}
		if forget {
			w.reading += "'"
		}
		a, err := w.open(fmt.Sprint(node), settings...)
		must(t, err)
		for next := durable; err == nil && durable < len(log.records) && random.IntN(25) > 0; {
			end := min(next+1+random.IntN(15), len(log.records))
			if err, next = a.write(log.records[next:end]...), end; replaced != nil && random.IntN(3) == 0 {
				_ = replaced.commit()
				must(t, replaced.Close())
				replaced = nil
			}
			if err == nil && random.IntN(2) == 0 {
				if err = a.commit(); err == nil && (random.IntN(3) == 0 || next == len(log.records)) {
					durable = next
				}
			}
		}
		if errors.Is(err, connect.ErrFatal) || errors.Is(err, connect.ErrUnfit) {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if replaced != nil {
			must(t, replaced.Close())
		}
		if replaced = a; err != nil {
			must(t, a.Close())
			replaced = nil
		}
	}
	if w.onCommit = nil; replaced != nil {
		must(t, replaced.Close())
	}
	if !forget {
		checkCleanup(t, w, settings)
	}
	return w.rows(orders, "id", "n", "note"), log.rows
}

// checkCleanup expects that what the failures have left is deleted, once a commit shows that it is old.
func checkCleanup(t *testing.T, w *world, settings []string) {
	a := w.start(settings...)
	must(t, a.commit())
	w.now = w.now.Add(25 * time.Hour)
	w.otherCommit(1)
	must(t, a.commit())
	a.expectWarning("")
	if strays := w.strays(); len(strays) > 0 {
		t.Errorf("%d files are left, such as %s", len(strays), strays[0])
	}
}

// Goal: a table ends with its source's rows, whatever fails. Method: random changes and failures, compared with a map. The negative control
// is a sink that forgets its offsets.
func TestSimulation(t *testing.T) {
	integration.Slow(t)
	for _, kind := range []string{"keyed", "keyless", "append"} {
		t.Run(kind, func(t *testing.T) {
			for seed := range uint64(*seeds) {
				if got, want := simulate(t, seed, kind, false); !slices.Equal(got, want) {
					t.Fatalf("seed %d:\n%v, want\n%v", seed, got, want)
				}
			}
		})
	}
	for seed := range uint64(20) { // not every seed repeats a record
		if got, want := simulate(t, seed, "append", true); !slices.Equal(got, want) {
			return
		}
	}
	t.Error("repeated records are not found")
}

// Goal: many commits leave few files and snapshots, and nothing that is not needed. Method: 300 commits of random updates.
func TestFilesStayFew(t *testing.T) {
	integration.Slow(t)
	w, random, want := newWorld(t), rand.New(rand.NewPCG(1, 0)), map[int]string{}
	w.info.Compacted = true
	a := w.start(keyRetention, "600000")
	for commit := range 300 {
		var records []connect.Record
		for range 10 {
			id := random.IntN(1000)
			want[id], records = fmt.Sprintf("(%d %d)", id, commit), append(records, w.record(0, fmt.Sprint(id), fmt.Sprintf(`{"n":%d}`, commit)))
		}
		a.deliver(records...)
	}
	if got := w.rows(orders, "ms_key", "n"); !slices.Equal(got, slices.Sorted(maps.Values(want))) {
		t.Errorf("%d rows differ from the %d last ones", len(got), len(want))
	}
	table, used := w.tables[orders], map[string]bool{}
	current, _ := table.Snapshot(table.CurrentSnapshotID)
	if w.entries(current, used); len(used) > 60 || len(table.Snapshots) > 30 || len(w.strays()) > 0 {
		t.Errorf("%d files, %d snapshots, %d strays", len(used), len(table.Snapshots), len(w.strays()))
	}
}
