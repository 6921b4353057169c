package host

import (
	"context"
	"errors"
	"testing"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/plan"
	"github.com/millstream-io/millstream/topology/query"
)

// emptyCluster has no topic yet.
type emptyCluster struct{ Port }

func (emptyCluster) Topic(caller.Who, string) (Topic, bool) { return Topic{}, false }

// Goal: a store that is asked before its application has made the topics that it reads is about to be there, and not
// empty or without partitions. Method: an application that has got no further, asked for a row and for a page.
func TestQueryWhileTopicsAreMade(t *testing.T) {
	h := &Host{c: Config{Port: emptyCluster{}}}
	v := newView(inside, &plan.Graph{
		App: "shop", Stores: []*plan.Store{{Name: "s"}},
		Subs: []*plan.Sub{{Sources: []*plan.Node{{Topic: "to-be-made"}}}},
	})
	defer v.revoke()
	h.appSet.Store(&appSet{running: map[string]*view{"shop": v}})
	target := query.Target{App: "shop", Store: "s"}
	row := query.Get{Target: target, Partition: query.AnyPartition}
	if _, err := h.QueryRow(t.Context(), inside, row); !errors.Is(err, fault.TaskNotRunning) {
		t.Errorf("a row: %v", err)
	}
	page := query.Scan{Target: target, Partition: query.AnyPartition}
	if p, err := h.QueryPage(t.Context(), inside, page); !errors.Is(err, fault.TaskNotRunning) {
		t.Errorf("a page: %+v, %v", p, err)
	}
}

// Goal: it is known which errors of a send are worth another try, and for how long. Method: a table, before and after
// the time of a send is over.
func TestWorthwhile(t *testing.T) {
	h := &Host{c: Config{Now: time.Now}}
	s := &sending{p: &taskPorts{h: h, ctx: context.Background()}}
	for code, want := range map[fault.Code][2]bool{
		fault.NotLeader: {true, false}, fault.RequestTimedOut: {true, false}, fault.DiskFull: {true, true},
		fault.RecordTooLarge: {false, false}, fault.OutOfOrderSequence: {false, false}, fault.Closing: {false, false},
	} {
		for i, until := range []time.Time{time.Now().Add(time.Hour), time.Now().Add(-time.Hour)} {
			if s.until = until; s.shouldRetry(fault.New(code, "test")) != want[i] {
				t.Errorf("%v: time is over: %t, worthwhile: %t", code, i == 1, !want[i])
			}
		}
	}
}
