package leaders

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/supervise"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: each node knows the leaders on other nodes, also what began before it came, and forgets a node that has gone. Method:
// three actors that tell each other directly, in fake time.
func TestMembersKnowLeaders(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var refs [4]actors.Ref
		var known [4]Known
		for i := record.MemberID(1); i <= 3; i++ {
			s := actors.New(actors.Options{})
			defer s.Close()
			s.Register(Kind(func(actors.Identity) Ports {
				return Ports{
					Self: i, Tell: func(to record.MemberID, m Told) { refs[to].Tell(m) }, Publish: func(k Known) { known[i] = k },
				}
			}, supervise.Task()))
			var err error
			if refs[i], err = s.Activate(KindName, Name, 1); err != nil {
				t.Fatal(err)
			}
		}
		tp := record.TopicPartition{Partition: 7}
		wait := func() { <-time.After(time.Second); synctest.Wait() } // fake time: all that is due has come then
		meet := func(a, b record.MemberID) { refs[a].Tell(Came{b}); refs[b].Tell(Came{a}) }
		meet(1, 2)
		refs[1].Tell(Local{Lead{Partition: tp, Epoch: 4, InSync: []record.MemberID{1, 2}}})
		wait()
		meet(1, 3)
		meet(2, 3)
		wait()
		for _, i := range []int{2, 3} {
			if on, l, ok := known[i].Leader(tp); !ok || on != 1 || l.Epoch != 4 || len(l.InSync) != 2 {
				t.Errorf("node %d knows %v, %+v", i, on, l)
			}
		}
		refs[2].Tell(Local{Lead{Partition: tp, Epoch: 5}}) // node 1 does not know yet that it is over
		wait()
		if on, _, _ := known[3].Leader(tp); on != 2 {
			t.Errorf("node 3 takes node %d for the leader", on)
		}
		refs[1].Tell(Local{Lead{Partition: tp, Epoch: record.NoEpoch}})
		refs[3].Tell(Gone{2})
		wait()
		if _, _, ok := known[3].Leader(tp); ok {
			t.Error("node 3 knows a leader that has gone")
		}
	})
}
