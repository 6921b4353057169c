package task_test

import (
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/state/mem"
	"github.com/millstream-io/millstream/state/serde"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/task"
)

// lookingUp joins "in" with the global table of topic "rates", by the value.
func lookingUp(b *topology.Builder) {
	store := topology.KV("rate", serde.String, serde.String)
	rates := topology.GlobalTableFrom(b, topology.NewTopic("rates", serde.String, serde.String), store)
	topology.JoinGlobal(topology.From(b, in), rates, func(_, v string) string { return v }, func(_, r string) string { return r }).To(out)
}

// ratesPart is a partition of that topic: "key=value" or "key" for a deletion, by offset; "" where compaction has been.
type ratesPart struct {
	records           []string
	start, tombstones record.Offset
}

// globalWorld is a Global with its topic. Requests are answered in order, when the test lets time pass.
type globalWorld struct {
	task.Ports
	t      *testing.T
	topo   *topology.Topology
	now    time.Time
	parts  []*ratesPart
	id     record.TopicID
	states state.States
	copies task.GlobalCopies
	core   *task.Global
	jobs   []func()

	fetched int // records
	wiped   []string
	refuse  error // of the next fetch
	failed  error
}

func newGlobalWorld(t *testing.T, parts ...[]string) *globalWorld {
	w := &globalWorld{t: t, topo: build(t, lookingUp), now: time.UnixMilli(1_000_000), id: record.TopicID{1}, states: mem.NewStates()}
	for _, records := range parts {
		w.parts = append(w.parts, &ratesPart{records: records})
	}
	w.copies = task.NewGlobalCopies(w.topo.Graph())
	w.restart()
	return w
}

func (w *globalWorld) store() *plan.Store { return w.topo.Graph().Globals[0] }

func (w *globalWorld) restart() {
	if w.core != nil {
		if err := w.core.Close(); err != nil {
			w.t.Fatal(err)
		}
	}
	w.jobs, w.fetched, w.core = nil, 0, task.NewGlobal(task.GlobalConfig{
		App: "app", Store: w.store(), Copy: w.copies["rate"], States: w.states,
		Retried: func(error) {}, Wiped: func(why error) { w.wiped = append(w.wiped, why.Error()) },
	})
}

func (w *globalWorld) step(i task.Input) {
	e, err := w.core.Step(w.now, i)
	w.failed = errors.Join(w.failed, err)
	e.Carry(w, "app", w.step)
}

// pass answers what is asked, once a second.
func (w *globalWorld) pass(seconds int) {
	for range seconds {
		w.now = w.now.Add(time.Second)
		w.step(task.Described{Partitions: len(w.parts)})
		jobs := w.jobs
		w.jobs = nil
		for _, job := range jobs {
			job()
		}
	}
}

func (w *globalWorld) Fence(_ task.ID, f task.Fence, done func(task.Fenced)) {
	w.jobs = append(w.jobs, func() {
		p := w.parts[f.Partition]
		done(task.Fenced{Start: p.start, End: record.Offset(len(p.records)), Tombstones: p.tombstones, ID: w.id})
	})
}

// Fetch gives one record at a time.
func (w *globalWorld) Fetch(_ task.ID, f task.Fetch, done func(task.Fetched)) {
	w.jobs = append(w.jobs, func() {
		if int(f.Partition) >= len(w.parts) {
			done(task.Fetched{Err: fault.UnknownTopicOrPartition})
			return
		}
		p := w.parts[f.Partition]
		a := task.Fetched{End: record.Offset(len(p.records)), Tombstones: p.tombstones, Err: w.refuse}
		if w.refuse = nil; f.From < p.start || f.From > a.End {
			a.Err = fault.OffsetOutOfRange
		}
		for o := f.From; a.Err == nil && o < a.End && a.Batches == nil; o++ {
			if p.records[o] != "" {
				a.Batches, w.fetched = [][]byte{rateBatch(w.t, o, p.records[o])}, w.fetched+1
			} else if o == a.End-1 { // compaction leaves the header of the last batch
				a.Batches = [][]byte{rateBatch(w.t, o, "gone").AppendEmptied(nil)}
			}
		}
		done(a)
	})
}

func rateBatch(t *testing.T, at record.Offset, text string) record.Batch {
	key, value, has := strings.Cut(text, "=")
	r := record.Record{TimestampMs: 258, Key: []byte(key)}
	if has {
		r.Value = []byte(value)
	}
	var b record.Builder
	err := b.Append(&r)
	frame, buildErr := b.Build(0, record.CodecNone)
	if err := errors.Join(err, buildErr); err != nil {
		t.Fatal(err)
	}
	record.Batch(frame).SetBaseOffset(at)
	return frame
}

// want compares the rows, and how often they were wiped.
func (w *globalWorld) want(rows string, wipes int) {
	w.t.Helper()
	var got []string
	if view := w.copies["rate"].View(); view == nil {
		got = []string{"not ready"}
	} else if err := view.Range(w.store(), nil, nil, false, func(key, row []byte) bool {
		got = append(got, fmt.Sprintf("%s=%s", key, row[8:]))
		return true
	}); err != nil {
		w.t.Fatal(err)
	}
	if strings.Join(got, " ") != rows || len(w.wiped) != wipes || w.failed != nil {
		w.t.Fatalf("rows %q, expected %q; wiped %q, expected %d times; %v", got, rows, w.wiped, wipes, w.failed)
	}
}

// Goal: nobody sees the rows before all partitions are read to their ends, also where these were compacted away; then they follow,
// over errors and into new partitions, and a restart reads only what is new. Rows and mark keep their bytes.
func TestGlobalFollows(t *testing.T) {
	w := newGlobalWorld(t, []string{"a=1", "b=1", "a=2", "b"}, []string{"c=", "", ""}, nil)
	w.pass(4)
	w.want("not ready", 0)
	w.pass(1)
	w.want("a=2 c=", 0)
	w.refuse = fault.NotLeader
	w.parts[2].records, w.parts = []string{"d=1"}, append(w.parts, &ratesPart{records: []string{"e=1"}})
	w.pass(1)
	w.want("a=2 c= d=1", 0)
	w.pass(4)
	w.want("a=2 c= d=1 e=1", 0)
	w.restart()
	w.parts[0].records = append(w.parts[0].records, "a")
	w.pass(3)
	if w.want("c= d=1 e=1", 0); w.fetched != 1 {
		t.Errorf("%d records were read again", w.fetched)
	}
	w.restart()
	db, err := w.states.Open("app/global-rate")
	if err != nil {
		t.Fatal(err)
	}
	row, _, err := db.Get(nil, []byte("\x00\x00d"))
	const want = "000000000000010231 08012202100522021003220210012202100132190a057261746573121001000000000000000000000000000000"
	if got := hex.EncodeToString(row) + " " + hex.EncodeToString(db.Mark()); err != nil || got != want {
		t.Errorf("row and mark are %s: %v", got, err)
	}
}

// Goal: rows that may have missed a deletion are wiped and read anew, whether that turns out at a start or while they follow.
// Method: each of the ways in which "a" can vanish without its tombstone being read.
func TestGlobalIsWiped(t *testing.T) {
	for name, change := range map[string]func(w *globalWorld){
		"compacted": func(w *globalWorld) { w.parts[0] = &ratesPart{records: []string{"", "b=2", "", ""}, tombstones: 4} },
		"trimmed":   func(w *globalWorld) { w.parts[0] = &ratesPart{records: []string{"", "", "", "b=2"}, start: 3} },
		"shorter":   func(w *globalWorld) { w.parts[0] = &ratesPart{records: []string{"b=2"}} },
		"another": func(w *globalWorld) {
			w.parts[0], w.id = &ratesPart{records: []string{"b=1", "b=2"}}, record.TopicID{2}
		},
		"narrower": func(w *globalWorld) { w.parts = []*ratesPart{{records: []string{"b=1", "b=2"}}} },
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprint(name, restart), func(t *testing.T) {
				w := newGlobalWorld(t, []string{"a=1", "b=1"}, nil)
				w.pass(4)
				if w.want("a=1 b=1", 0); restart {
					w.restart()
				}
				change(w)
				w.pass(15)
				w.want("b=2", 1)
			})
		}
	}
}

// Goal: what will not pass ends the keeper, and says where.
func TestGlobalFails(t *testing.T) {
	w := newGlobalWorld(t, []string{"a=1"})
	w.refuse = fault.CorruptRecord
	if w.pass(2); !errors.Is(w.failed, fault.CorruptRecord) || !strings.Contains(w.failed.Error(), "rates/0@0") {
		t.Error(w.failed)
	}
}

// Goal: a task waits for its global table at the start, and says how far that is; it waits again while the table is read anew.
func TestTaskWaitsForGlobalTable(t *testing.T) {
	w := newGlobalWorld(t, []string{"a=1", "b=1"})
	h := newHarness(t, w.topo, func(c *task.Config) { *c = task.Common{Globals: w.copies}.Into(*c) })
	w.pass(2)
	e := h.step(task.Open{})
	if want := (task.Restored{Store: "rate", Next: 1, End: 2, Records: 1}); e.Locate != nil || !e.Wake.After(h.now) ||
		!slices.Equal(h.seen.restored, []task.Restored{want}) {
		t.Fatalf("%+v, %+v", e, h.seen.restored)
	}
	if w.pass(1); h.after(time.Second, task.Tick{}).Locate == nil {
		t.Fatal("it still waits")
	}
	h.step(task.Located{Positions: []task.Position{{Topic: "in", Committed: task.NotCommitted, End: 100}}})
	w.restart()
	if e = h.fetched(0, "a"); len(e.Describe) > 0 || !e.Wake.After(h.now) {
		t.Fatalf("%+v", e)
	}
	w.parts[0].records = append(w.parts[0].records, "a=2")
	w.pass(2)
	wantValues(t, h.open(h.after(time.Second, task.Tick{}), 1), "2")
}

// damagedRows cannot be read.
type damagedRows struct {
	state.States
	state.StateDB
}

func (d *damagedRows) Open(name string) (_ state.StateDB, err error) {
	d.StateDB, err = d.States.Open(name)
	return d, err
}

func (d *damagedRows) Get(_, _ []byte) ([]byte, bool, error) { return nil, false, fault.CorruptRecord }
func (d *damagedRows) Close() error                          { return d.StateDB.Close() }

// Goal: damage that a task meets in a global table costs that task a task attempt, not the record, and the table is read anew.
func TestDamageInGlobalTable(t *testing.T) {
	w := newGlobalWorld(t, []string{"a=1"})
	w.states = &damagedRows{States: w.states}
	w.restart()
	w.pass(2)
	h := newHarness(t, w.topo, func(c *task.Config) { *c = task.Common{Globals: w.copies}.Into(*c) })
	h.begin()
	var again *task.RestartError
	if err := h.mustFail(task.Fetched{Topic: "in", Batches: [][]byte{batch(t, 0, "a")}}); !errors.As(err, &again) {
		t.Fatal(err)
	}
	w.want("not ready", 0)
	w.pass(4)
	w.want("a=1", 1)
}
