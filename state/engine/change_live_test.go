package engine

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/millstream-io/millstream/proto/record"
)

// Goal: ChangeLive leaves a store as SetLive with the whole list does. Method: two stores hear of the same replicas, which come,
// leave, end and are first written to by chance.
func TestChangeLiveIsSetLive(t *testing.T) {
	now := time.Unix(1, 0)
	o := Options{Now: func() time.Time { return now }}
	whole, changed := NewMemory(o), NewMemory(o)
	defer whole.Close()
	defer changed.Close()
	random, live := rand.New(rand.NewPCG(1, 2)), map[record.ReplicaID]bool{}
	for step := range 500 {
		now = now.Add(time.Millisecond)
		some := func() record.ReplicaID { return record.ReplicaID(1 + step/20 + random.IntN(6)) }
		came, left, written := []record.ReplicaID{some()}, []record.ReplicaID{some(), some()}, some()
		delete(live, left[0])
		delete(live, left[1])
		live[came[0]] = true
		whole.SetLive(maps.Keys(live))
		changed.ChangeLive(came, left)
		for _, s := range []*Store{whole.Store, changed.Store} {
			s.Ended(slices.Values(left[:1]))
			s.replicaLocked(written).known = true
		}
		for id, a := range whole.replicas {
			if b := changed.replicas[id]; a.absent != b.absent || a.absentMs != b.absentMs || a.ended != b.ended {
				t.Fatalf("step %d, replica %d: %+v, want %+v", step, id, b, a)
			}
		}
		if !maps.Equal(whole.live, changed.live) {
			t.Fatalf("step %d: %v live, want %v", step, changed.live, whole.live)
		}
	}
}
