package replica

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/millstream-io/millstream/partition"
	"github.com/millstream-io/millstream/partition/segment"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// Goal: a term counts from the moment at which its leader may be asked. Method: a table of views.
func TestTermOf(t *testing.T) {
	for _, c := range []struct {
		view *segment.View
		want record.Epoch
	}{
		{nil, record.NoEpoch},
		{&segment.View{}, record.NoEpoch},
		{&segment.View{Epoch: 3, LeaderReplica: 2}, record.NoEpoch},
		{&segment.View{Epoch: 3, Leader: true}, record.NoEpoch},
		{&segment.View{Epoch: 3, Leader: true, Ready: true}, 3},
	} {
		if got := termOf(c.view); got != c.want {
			t.Errorf("%+v: term %d, want %d", c.view, got, c.want)
		}
	}
}

// terms is what a replica has told of its terms.
type terms struct {
	mu   sync.Mutex
	told []record.Epoch
}

func (k *terms) tell(term record.Epoch) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.told = append(k.told, term)
}

func (k *terms) all() []record.Epoch {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.told)
}

// Goal: every beginning and end of a term is reported once, in order, across incarnations, and the beginning is reported before
// the leader's first response. Method: appends, a crash, a stop.
func TestTermsAreTold(t *testing.T) {
	var k terms
	b := newBench(t, newDrive(nil))
	b.leads = k.tell
	b.start()
	first := b.do(appending(1, -1)).Epoch
	b.mustAppend(1)
	if told := k.all(); !slices.Equal(told, []record.Epoch{first}) {
		t.Fatalf("told %v in term %d", told, first)
	}
	b.ref.Tell(partition.Configure{Settings: partition.Settings{Class: state.ClassCount}})
	b.do(appending(1, -1)) // crashes it
	var second record.Epoch
	for end := time.Now().Add(limit); second == 0; {
		if a := b.do(appending(1, -1)); a.err == nil && a.Err == nil {
			second = a.Epoch
		} else if time.Now().After(end) {
			t.Fatal(a.err)
		}
	}
	if told := k.all(); second <= first || !slices.Equal(told, []record.Epoch{first, record.NoEpoch, second}) {
		t.Fatalf("told %v in the terms %d and %d", told, first, second)
	}
	<-b.system.Stop(KindName, Name(1))
	if told := k.all(); !slices.Equal(told, []record.Epoch{first, record.NoEpoch, second, record.NoEpoch}) {
		t.Fatalf("told %v after the stop", told)
	}
}
