package reverse

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/millstream-io/millstream/cluster/connectors/kafka/internal/sitetest"
	"github.com/millstream-io/millstream/cluster/mirror"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/connect"
)

func (w *world) missing() string {
	missing, _ := Finish(w.t.Context(), w.env(), w.Logs.Topics(), 0)
	return strings.Join(missing, "; ")
}

// editLedger changes what is stored for the partition, while no task runs.
func (w *world) editLedger(edit func(*ledger)) {
	topic, _ := w.Logs.Topic("t")
	p := newPartition(topic, 0, w.Stored()[ledgerKey(topic.Partition(0))], w.Now())
	edit(&p.ledger)
	sitetest.Must(w.t, w.env().Store(w.t.Context(), p.position()))
}

// Goal: records that take the offsets of lost ones are not skipped in silence, and an election alone stops nothing.
// Method: our log loses its end and grows again, to the same end and beyond, while no task runs.
func TestLostEndHasGrownAgain(t *testing.T) {
	for _, replacements := range []string{"x y", "x y z"} {
		w := newWorld(t, nil)
		w.start()
		w.write("c")
		w.complete()
		w.Logs.LoseEnd("t", 0, 3)
		w.write("d e")
		w.complete()
		w.stop()
		w.Logs.LoseEnd("t", 0, 3)
		w.write(replacements)
		if missing := w.missing(); !strings.Contains(missing, "has lost records in this cluster") {
			t.Errorf("Finish misses %q", missing)
		}
		w.start()
		w.warns("t/0 has lost records in this cluster", "--end-reverse --force")
		w.expectOld("2:c 3:d 4:e")
	}
}

// Goal: a loss below the cut is found, whether or not a task has seen the log before. Method: the last record before the cut is
// replaced, after the first examination or long before it. The control is a late start on an intact log.
func TestLossBelowTheCut(t *testing.T) {
	for _, c := range []struct{ examined, lost bool }{{true, true}, {false, true}, {false, false}} {
		w := newWorld(t, nil)
		if c.examined {
			w.start()
			w.complete()
			w.stop()
		} else {
			w.Advance(2 * freshCut)
		}
		if c.lost {
			w.Logs.LoseEnd("t", 0, 1)
			w.write("a=1 b=2")
		}
		w.write("c")
		if w.start(); c.lost {
			w.warns("t/0 has lost records in this cluster")
			w.expectOld("")
		} else {
			w.complete()
			w.expectOld("2:c")
		}
	}
}

// staleEnds reports the end of a leader that has been replaced.
type staleEnds struct{ mirror.Logs }

func (s staleEnds) Ranges(ctx context.Context, parts []mirror.Partition) []mirror.Range {
	ranges := s.Logs.Ranges(ctx, parts)
	for i := range ranges {
		ranges[i].End = 1
	}
	return ranges
}

// Goal: an outdated end does not stop a partition for good. Method: Ranges reports one, and reads do not.
func TestOutdatedEnd(t *testing.T) {
	w := newWorld(t, nil)
	env := w.env()
	env.Target.Logs = staleEnds{w.Logs}
	if p := examined(t.Context(), env, w.Logs.Topics())[0]; !p.attached {
		t.Errorf("the partition %s", p.obstacle().reason)
	}
}

// skipsAfterLoss runs a simulation whose log loses its end and grows again. It reports whether a record is neither copied nor held up.
func skipsAfterLoss(t *testing.T, seed uint64, namesEpochs bool) bool {
	s := newSimulation(t, seed)
	s.forgetsEpochs = !namesEpochs
	for range 1 + s.rand.IntN(8) {
		s.produce()
		s.logs.Skip("t", 0, 1)
		s.round()
	}
	_, end := s.logs.Range("t", 0)
	s.logs.LoseEnd("t", 0, simulatedCut+record.Offset(s.rand.IntN(int(end-simulatedCut))))
	s.key = []byte("after the loss")
	for now := record.Offset(0); now < end; _, now = s.logs.Range("t", 0) {
		s.produce()
	}
	s.drain()
	there, err := sitetest.Decode(s.old.batches)
	sitetest.Must(t, err)
	return s.task.Stop == "" && slices.ContainsFunc(s.logs.Records("t", 0), func(here record.Record) bool {
		return !slices.ContainsFunc(there, func(r record.Record) bool { return addToSum(0, r) == addToSum(0, here) })
	})
}

// Goal: wherever our log loses its end, with whatever batches under way, no record is skipped.
// Method: seeded runs; the control reads without leader epochs.
func TestLostEndIsNeverSkipped(t *testing.T) {
	found := false
	for seed := range uint64(300) {
		if skipsAfterLoss(t, seed, true) {
			t.Fatalf("seed %d: a record is skipped", seed)
		}
		found = found || skipsAfterLoss(t, seed, false)
	}
	if !found {
		t.Error("the control skips nothing")
	}
}

// Goal: offsets of the old log that cannot be shown to be ours are reported for good. Method: an intent is stored, a foreign batch of
// the same size is written, and the old log is emptied.
func TestForeignWriteThatHasExpired(t *testing.T) {
	w := newWorld(t, nil)
	w.write("c")
	w.editLedger(func(l *ledger) {
		l.Producer, l.Intents = &producer{ID: 1 << 20, Base: 2}, []intent{{mark: mark{3, 3}, Epoch: 1}}
	})
	w.Produce("t", 0, "foreign")
	var end kadm.Offsets
	end.AddOffset("t", 0, 3, -1)
	deleted, err := w.Admin.DeleteRecords(t.Context(), end)
	sitetest.Must(t, cmp.Or(err, deleted.Error()))
	for range 2 {
		w.start()
		w.warns("1 offset of t/0 had been deleted in the other cluster")
	}
	if missing := w.missing(); !strings.Contains(missing, "deleted in the other cluster") {
		t.Errorf("Finish misses %q", missing)
	}
}

// Goal: an old log that has lost our records, and has as many of another producer, stops its partition.
// Method: the ledger says that a batch is there, and a foreign one is in its place.
func TestOldLogHasGrownAgain(t *testing.T) {
	w := newWorld(t, nil)
	w.write("c")
	w.editLedger(func(l *ledger) {
		l.Producer = &producer{ID: 1 << 20, Base: 2}
		l.confirm(intent{mark: mark{3, 3}, Epoch: 1})
	})
	w.Produce("t", 0, "foreign")
	w.write("d")
	w.start()
	w.warns("t/0 has lost records in the other cluster")
	w.expectOld("2:foreign")
}

// Goal: an old log that has lost records below the cut, and has grown to it again, stops its partition before anything is written. Method:
// a topic without an ID is recreated while no task runs, or before an election while one does. The control is an election alone.
func TestOldLogIsRefilledToTheCut(t *testing.T) {
	for _, c := range []struct{ refilled, running bool }{{true, false}, {true, true}, {false, true}} {
		w := newWorld(t, nil, sitetest.WithoutTopicIDs())
		p := examined(t.Context(), w.env(), w.Logs.Topics())[0]
		if w.Advance(2 * freshCut); c.refilled {
			sitetest.Must(t, w.Source.DeleteTopic("t"))
			sitetest.Must(t, w.Source.CreateTopic("t", 1, nil))
			w.ProduceWith(w.NewClient(), "t", 0, "x y")
		}
		if p.attached = c.running; c.running {
			w.Source.ShufflePartitionLeaders()
		}
		if examine(t.Context(), w.env(), []*partition{p}); p.attached == c.refilled || (p.Stop == lostThere) != c.refilled {
			t.Errorf("%+v: the partition %q", c, p.obstacle().reason)
		}
	}
}

// Goal: what Kafka Streams purges before it is copied is no loss, and its group goes on at the right record. Any other deletion is one.
// Method: records are deleted up to a group's offset while no task runs, in a repartition topic and in two others.
func TestPurgedRepartitionTopic(t *testing.T) {
	for _, c := range []struct {
		topic, retention string
		missed           int64
	}{{"app-x-repartition", "-1", 0}, {"app-x-repartition", "604800000", 3}, {"orders", "-1", 3}} {
		w := newWorld(t, nil)
		w.Logs.Delete("t")
		topic := w.Mirror(c.topic, 1, map[string]string{"retention.ms": c.retention})
		sitetest.Must(t, w.Logs.Promote(t.Context(), topic, mirror.Promotion{Time: w.Now(), Cut: []record.Offset{0}, Reverse: true}))
		w.Logs.Append(c.topic, 0, sitetest.Words("a")...)
		w.start()
		w.complete()
		w.stop()
		for _, words := range []string{"b c", "d e"} {
			w.Logs.Append(c.topic, 0, sitetest.Words(words)...)
			w.Logs.Skip(c.topic, 0, 1)
		}
		w.Logs.Expire(c.topic, 0, 4)
		w.groups.Commit("app", false, mirror.GroupOffset{Topic: c.topic, Offset: 5})
		w.start()
		row := w.complete()
		at, _ := w.Admin.FetchManyOffsets(t.Context(), "app")["app"].Fetched.Lookup(c.topic, 0)
		isQuiet := len(w.part.Warnings()) == 0 && w.missing() == ""
		if row.Missed != c.missed || isQuiet != (c.missed == 0) || at.At != 2 { // there: a d e
			t.Errorf("%+v: the group is at %d; progress %+v, warnings %q", c, at.At, row, w.part.Warnings())
		}
	}
}

// withMembers gives every group a member.
type withMembers struct{ mirror.Groups }

func (m withMembers) Describe(ctx context.Context, names []string) []mirror.Group {
	groups := m.Groups.Describe(ctx, names)
	for i := range groups {
		groups[i].HasMembers = true
	}
	return groups
}

// Goal: the way back does not end in silence under clients that still run here. Method: a record that comes just after the lag was zero,
// and a group with a member.
func TestFinishUnderRunningClients(t *testing.T) {
	w := newWorld(t, nil)
	w.commit("g", 1, "")
	env := w.env()
	env.Target.Groups = withMembers{&w.groups}
	if missing, warnings := Finish(t.Context(), env, w.Logs.Topics(), time.Millisecond); len(missing) > 0 ||
		!strings.Contains(fmt.Sprint(warnings), `still have members here: "g"`) {
		t.Errorf("Finish misses %q, and warns of %q", missing, warnings)
	}
	looks := 0
	w.Logs.SetHook(func(_ context.Context, method string, _ mirror.Partition) error {
		if method == "Ranges" {
			if looks++; looks == 2 {
				w.write("late")
			}
		}
		return nil
	})
	missing, _ := Finish(t.Context(), env, w.Logs.Topics(), time.Millisecond)
	if fmt.Sprint(missing) != "[producers still write to t/0 here]" {
		t.Errorf("Finish misses %q", missing)
	}
}

// Goal: a request does not only blame others for what a task has sent since the request began. Method: it has older source offsets.
func TestFinishBesideATask(t *testing.T) {
	w := newWorld(t, nil)
	env := w.env()
	env.Stored = map[string]connect.Position{}
	w.write("c")
	w.start()
	w.complete()
	missing, _ := Finish(t.Context(), env, w.Logs.Topics(), 0)
	if !strings.Contains(fmt.Sprint(missing), "t/0 is still being copied back") {
		t.Errorf("Finish misses %q", missing)
	}
}
