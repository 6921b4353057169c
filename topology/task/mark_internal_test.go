package task

import (
	"math/rand/v2"
	"testing"
	"time"

	"github.com/millstream-io/millstream/topology/plan"
)

// storesAtRandom is a topology of two sub-topologies, with up to three stores among them.
func storesAtRandom(rng *rand.Rand) *plan.Graph {
	g := &plan.Graph{App: "app", Subs: []*plan.Sub{{ID: 0}, {ID: 1}}}
	for _, name := range []string{"a", "b", "c"} {
		if rng.IntN(4) == 0 {
			continue
		}
		sub := g.Subs[rng.IntN(5)/4]
		s := &plan.Store{Name: name, Sub: sub.ID, Number: uint16(len(sub.Stores)), InMemory: rng.IntN(5) == 0}
		s.Kind = plan.StoreKind(rng.IntN(9) / 8)
		if rng.IntN(5) > 0 {
			s.Changelog = name + "-changelog"
		}
		sub.Stores, g.Stores = append(sub.Stores, s), append(g.Stores, s)
	}
	return g
}

// Goal: plan.Compare says that the rows of a store stay on the disk exactly where a task would take them. Method: random pairs of
// topologies; the mark that a task of one writes is read by the same task of the other.
func TestCompareAgreesWithMarks(t *testing.T) {
	rng, seen := rand.New(rand.NewPCG(1, 2)), map[plan.Fate]int{}
	for i := range 3000 {
		old, next := storesAtRandom(rng), storesAtRandom(rng)
		fates := map[string]plan.Fate{}
		for _, c := range plan.Compare(plan.Describe(old), plan.Describe(next)).Changes {
			fates[c.Name] = c.Fate
		}
		for _, s := range next.Stores {
			if s.InMemory {
				continue
			}
			was := old.Subs[s.Sub]
			mark := (&Core{sub: was, changelogs: make(changelogs, len(was.Stores))}).encodeMark(time.Time{}, nil)
			_, err := decodeMark(mark, next.Subs[s.Sub].Stores)
			fate := fates[s.Name]
			if seen[fate]++; (fate == plan.FateKept) != (err == nil) || fate == plan.FateRestored && s.Changelog == "" {
				t.Fatalf("pair %d: store %s is %s, and of the mark a task says: %v", i, s.Name, fate, err)
			}
		}
	}
	if seen[plan.FateKept] == 0 || seen[plan.FateRestored] == 0 || seen[plan.FateEmpty] == 0 || seen[plan.FateIncompatible] == 0 {
		t.Errorf("only these fates were met: %v", seen)
	}
}
