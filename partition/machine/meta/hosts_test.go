package meta

import (
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a plan comes into the table whole and once, gives each new incarnation an epoch and a producer epoch of its own, and is
// the same after a snapshot. Method: random offers of three nodes; each command is applied twice.
func TestChangeApp(t *testing.T) {
	m, index, rng := New(), uint64(0), rand.New(rand.NewPCG(1, 1))
	apply := func(c Command) error { index++; return m.Apply(entry(index, c)) }
	for _, c := range []Command{initCluster("c", 1), registerMember(1, "", ""), registerMember(2, "", ""), registerMember(3, "", "")} {
		if err := apply(c); err != nil {
			t.Fatal(err)
		}
	}
	in := []string{"in"}
	subs := []placement.Sub{{Tasks: 3, Inputs: in, Stores: []placement.Store{{Name: "s", Form: "f", Logged: true, Feeds: in}}}, {Tasks: 2}}
	last := map[string]placement.Task{}
	for range 500 {
		was, on := m.Table(), record.MemberID(1+rng.IntN(3))
		want := placement.PlanTasks(was, "a", placement.Heard{Offers: map[record.MemberID]placement.Offer{on: {
			Host: placement.Host{Run: 1 + rng.Uint64N(2), Fingerprint: "f", Workers: 2, Standbys: 1, Leaving: rng.IntN(5) == 0},
			Subs: subs, Gone: rng.IntN(3) == 0, Paused: rng.IntN(2) == 0,
			Lives: map[string]placement.Life{"0_0": {Epoch: last["0_0"].Epoch, Released: true, Again: true, Crashes: rng.IntN(2)}},
		}}})
		c := Policy{}.ChangeApp(was, want)
		if c.IsZero() {
			continue
		}
		if first, second := apply(c), apply(c); first != nil || second == nil {
			t.Fatalf("applied: %v, and again: %v", first, second)
		}
		is := m.Table().App("a")
		for name, at := range want.Tasks {
			if got := is.Tasks[name]; at.Epoch == 0 && got.Epoch > last[name].Epoch && got.Producer != last[name].Producer {
				at.Epoch, at.Producer = got.Epoch, got.Producer
			}
			want.Tasks[name], last[name] = at, at
		}
		if want.Revision = is.Revision; len(want.Hosts)+len(is.Hosts) > 0 && !reflect.DeepEqual(is, want) {
			t.Fatalf("the table has\n%+v, planned was\n%+v", is, want)
		}
		restored := New()
		if err := restored.Restore(m.Snapshot()); err != nil || !reflect.DeepEqual(restored.Table(), m.Table()) {
			t.Fatalf("restored %+v of %+v: %v", restored.Table().App("a"), is, err)
		}
	}
}
