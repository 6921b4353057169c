package controller

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/partition/placement"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a new controller takes no task from a host before it has listened for a whole lease, and then only those of silent hosts;
// without applications it plans no more. Method: two hosts, one of which falls silent at an election.
func TestLeasesOfHosts(t *testing.T) {
	inWorld(t, "a:1", func(w *world) {
		w.join(7)
		beat := func(long time.Duration, members ...record.MemberID) *placement.App {
			for range long / placement.HostBeat {
				for _, m := range members {
					o := placement.Offer{App: "app", Member: m, Host: placement.Host{Run: 1}, Subs: []placement.Sub{{Tasks: 1}}}
					get[OfferHeard](w.t, w.ref, OfferTasks{o})
				}
				<-time.After(placement.HostBeat)
			}
			synctest.Wait()
			return w.table().App("app")
		}
		before := beat(time.Second, 1, 2)
		beat(2*time.Second, 2)
		w.elect()
		if a := beat(placement.HostLease-placement.HostBeat, 2); a != before || a.Tasks["0_0"].Member != 1 {
			w.t.Errorf("within the lease %+v becomes %+v", before, a)
		}
		if at := beat(time.Second, 2).Tasks["0_0"]; at.Member != 2 || at.Why != placement.LeaseOver {
			w.t.Errorf("after the lease: %+v", at)
		}
		if a := <-ask(w.ref, HoldApp{App: "app"}); fault.CodeOf(a.err) != fault.NonEmptyGroup {
			w.t.Errorf("an application that runs is held: %v", a.err)
		}
		if beat(time.Minute); len(w.table().Apps) != 0 {
			w.t.Errorf("without a host there is %+v", w.table().App("app"))
		}
		n := w.messages()
		if beat(10 * placement.Beat); w.messages()-n > 10 {
			w.t.Errorf("%d messages in ten beats without an application", w.messages()-n)
		}
	})
}
