package host

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/actors/pool"
	"github.com/millstream-io/millstream/state/mem"
	"github.com/millstream-io/millstream/topology/plan"
)

// Goal: reports for the program itself do not wait for a database that is being opened or closed, and have its size later. Method:
// the sizes in memory come only when the test gives them.
func TestReportsDoNotWaitForSizes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		found := make(chan map[string]int64)
		h := &Host{
			c:      Config{Now: time.Now, States: mem.NewStates(), StateMemory: func() map[string]int64 { return <-found }},
			sizing: pool.New(pool.Options{Size: 1, Limit: 1}),
		}
		defer h.sizing.Close()
		defer close(found)
		v := newView(inside, &plan.Graph{App: "shop"})
		defer v.revoke()
		h.appSet.Store(&appSet{running: map[string]*view{"shop": v}})
		h.sizes.Store(&sizes{})
		if all := h.Reports(); len(all) != 1 || all[0].Usage.MemoryBytes != 0 {
			t.Errorf("before the sizes: %+v", all)
		}
		found <- map[string]int64{"shop": 7}
		synctest.Wait()
		if r, err := h.Report("shop"); err != nil || r.Usage.MemoryBytes != 7 {
			t.Errorf("after them: %+v, %v", r, err)
		}
	})
}
