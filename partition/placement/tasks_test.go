package placement

import (
	"cmp"
	"errors"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/tests/integration"
)

// troupe is hosts that do at once what plans ask of them.
type troupe struct {
	t     *testing.T
	table *Table
	subs  []Sub
	heard Heard
	epoch uint64
	moves int
}

func newTroupe(t *testing.T, members int, subs ...Sub) *troupe {
	return &troupe{t: t, table: cluster(members), subs: subs, heard: Heard{
		Offers: map[record.MemberID]Offer{}, Lost: map[record.MemberID]Reason{}, Resting: map[string]bool{},
	}}
}

func logged(tasks int) Sub { return Sub{Tasks: tasks, Stores: []Store{{Name: "s", Logged: true}}} }

func (w *troupe) app() *App { return w.table.App("a") }

func (w *troupe) come(m record.MemberID, h Host) {
	w.epoch++
	h.Run = w.epoch
	delete(w.heard.Lost, m)
	w.heard.Offers[m] = Offer{Member: m, Host: h, Subs: w.subs, Lives: map[string]Life{}, Rows: map[string]Rows{}}
}

func (w *troupe) die(m record.MemberID) {
	delete(w.heard.Offers, m)
	w.heard.Lost[m] = HostDown
}

// plan makes one plan, checks what holds for all, and reports whether it changes something.
func (w *troupe) plan() bool {
	w.t.Helper()
	was, is := w.app(), PlanTasks(w.table, "a", w.heard)
	if again := PlanTasks(w.table, "a", w.heard); !reflect.DeepEqual(is, again) {
		w.t.Fatalf("two plans:\n%+v\n%+v", is, again)
	}
	w.epoch++
	moving := 0
	for name, at := range is.Tasks {
		if old := was.Tasks[name]; old.Member != 0 && old.Member != at.Member {
			w.moves++
			if o := w.heard.Offers[old.Member]; o.Host.Run == was.Hosts[old.Member].Run && o.Lives[name].Epoch != old.Epoch {
				w.t.Fatalf("%s moves while it works: %+v, %+v", name, old, at)
			}
		}
		if moving += oneIf(at.Next != 0); moving > MaxTaskMoves || slices.Contains(is.Standbys[name], at.Member) {
			w.t.Fatalf("too many move, or %s stands by for itself: %+v", name, is)
		}
		at.Epoch = cmp.Or(at.Epoch, w.epoch)
		is.Tasks[name] = at
	}
	w.table.Apps = map[string]*App{"a": is}
	return !reflect.DeepEqual(was, is)
}

func (w *troupe) obey() {
	for m, o := range w.heard.Offers {
		for name, at := range w.app().Tasks {
			if o.Rows[name] = min(o.Rows[name], OldRows); w.app().Follows(m, name) {
				o.Rows[name] = CurrentRows
			}
			if at.Member == m && at.Release {
				o.Lives[name] = Life{Epoch: at.Epoch, Released: true}
			}
		}
	}
}

// settle plans until nothing changes, and counts the tasks of each node.
func (w *troupe) settle() map[record.MemberID]int {
	w.t.Helper()
	w.moves = 0
	for n := 0; w.plan(); n++ {
		if w.obey(); n > 200 {
			w.t.Fatalf("plans do not end: %+v", w.app())
		}
	}
	has := map[record.MemberID]int{}
	for _, at := range w.app().Tasks {
		has[at.Member]++
	}
	return has
}

// Goal: whoever comes and goes, plans come to rest with every task placed, balanced by workers and with its standbys, and a
// newcomer costs no more moves than it gets tasks. Method: random hosts in random racks, some of which die amid moves.
func TestPlansSettle(t *testing.T) {
	integration.Slow(t)
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 1))
		w, standbys := newTroupe(t, 5, logged(1+rng.IntN(20)), Sub{Tasks: rng.IntN(20)}), 1+rng.IntN(2)
		for _, m := range w.table.MembersByID() {
			m.Rack = []string{"", "x", "y"}[rng.IntN(3)]
		}
		for range 10 {
			m, other := record.MemberID(1+rng.IntN(5)), record.MemberID(1+rng.IntN(10))
			_, disturbed := w.heard.Offers[m]
			if w.come(m, Host{Workers: 1 + rng.IntN(4), Standbys: standbys}); other != m && other <= 5 {
				w.plan()
				w.obey()
				w.die(other)
				disturbed = true
			}
			has, a := w.settle(), w.app()
			if len(a.Tasks) != len(slotsOf(w.subs)) || !disturbed && w.moves > has[m] {
				t.Fatalf("seed %d: %d moves to %v for member %d", seed, w.moves, has, m)
			}
			for x, hx := range a.Hosts {
				for y, hy := range a.Hosts {
					if (has[y]+1)*hx.Workers < has[x]*hy.Workers {
						t.Fatalf("seed %d: %v on %+v", seed, has, a.Hosts)
					}
				}
			}
			if len(a.Standbys["0_0"]) != min(standbys, len(a.Hosts)-1) || len(a.Standbys["1_0"]) != 0 {
				t.Fatalf("seed %d: standbys %v on %+v", seed, a.Standbys, a.Hosts)
			}
		}
	}
}

// Goal: a task goes where its rows are, else to the leader of its input; its standby is in another rack, and takes over.
// Method: three tasks on three nodes.
func TestWhereTasksGo(t *testing.T) {
	sub := logged(3)
	sub.Inputs = []string{"t0"}
	w := newTroupe(t, 3, sub)
	w.table = cluster(3, []record.MemberID{3, 2, 1})
	for m, rack := range map[record.MemberID]string{1: "x", 2: "x", 3: "y"} {
		w.table.Members[m].Rack = rack
		w.come(m, Host{})
	}
	w.heard.Offers[2].Rows["0_2"] = OldRows
	w.settle()
	if a := w.app(); a.Tasks["0_2"].Member != 2 || a.Tasks["0_0"].Member != 3 || a.Standbys["0_2"][0] != 3 || a.Standbys["0_1"][0] != 3 {
		t.Fatalf("%+v", a)
	}
	w.die(2)
	clear(w.heard.Offers) // the controller has died with it
	if w.plan(); w.app().Tasks["0_2"].Member != 3 || w.app().Tasks["0_2"].Why != HostDown {
		t.Errorf("%+v", w.app())
	}
}

// Goal: a task is not moved for balance while it rests or crashes, nor released before its rows are at the new host. Method:
// two tasks and a second host.
func TestWhatHoldsMovesBack(t *testing.T) {
	w := newTroupe(t, 2, logged(2))
	w.come(1, Host{})
	w.settle()
	w.come(2, Host{})
	w.heard.Resting["0_1"] = true
	w.heard.Offers[1].Lives["0_0"] = Life{Epoch: w.app().Tasks["0_0"].Epoch, Crashes: 3}
	if has := w.settle(); has[1] != 2 || len(w.app().Standbys) != 0 {
		t.Fatalf("%+v", w.app())
	}
	clear(w.heard.Resting)
	w.plan()
	if w.plan() || w.app().Tasks["0_1"].Next != 2 || w.app().Tasks["0_1"].Release {
		t.Errorf("before its rows are there: %+v", w.app())
	}
	w.die(1)
	if w.settle(); w.app().Tasks["0_0"].Crashes != 3 {
		t.Errorf("crashes stay behind: %+v", w.app())
	}
}

// Goal: tasks leave a node whose disk is full, and return; they stay if most disks are. Method: six tasks on three nodes.
func TestTasksLeaveFullDisk(t *testing.T) {
	w := newTroupe(t, 3, logged(6))
	for m := range w.table.Members {
		w.come(m, Host{})
	}
	for _, step := range []struct {
		full map[record.MemberID]bool
		has  int
	}{{nil, 2}, {map[record.MemberID]bool{1: true}, 0}, {nil, 2}, {map[record.MemberID]bool{1: true, 2: true}, 2}} {
		w.heard.Full = step.full
		if has := w.settle(); has[1] != step.has {
			t.Errorf("with %v full, the nodes have %v", step.full, has)
		}
	}
}

// Goal: another topology is rejected permanently only because of a live host, and a reset blocks all hosts. Method: heartbeats to
// a new controller.
func TestAdmission(t *testing.T) {
	w, now := newTroupe(t, 2, logged(2)), time.Unix(1000, 0)
	other := Offer{Member: 2, Subs: []Sub{{Inputs: []string{"x"}}}}
	h := NewHosting(now, "a")
	refused := func(o Offer, want fault.Code, says string) {
		t.Helper()
		if _, err := h.Hear(now, w.table, o); !errors.Is(err, want) || !strings.Contains(err.Error(), says) {
			t.Errorf("%v, want %v with %q", err, want, says)
		}
	}
	if err := h.Hold(w.table, now.Add(time.Second)); err != nil {
		t.Fatal(err)
	}
	refused(other, fault.RebalanceInProgress, "being reset")
	now = now.Add(time.Second)
	w.come(1, Host{})
	w.settle()
	refused(other, fault.RebalanceInProgress, "node 1 may still")
	if news, err := h.Hear(now, w.table, w.heard.Offers[1]); !news || err != nil {
		t.Fatal(news, err)
	}
	refused(other, fault.PolicyViolation, "store s is missing")
	refused(other, fault.PolicyViolation, "to (reads x)")
	if lost := h.Heard(now.Add(time.Minute), w.table, func(record.MemberID) bool { return false }).Lost; len(lost) > 0 {
		t.Errorf("a controller that stood still loses %v", lost)
	}
}
