package task

import (
	"fmt"
	"sync/atomic"
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/plan"
)

// GlobalCopy is the copy of a global table on one host, as its readers see it. One Global maintains it; any goroutine may read
// it. The zero value has no rows yet.
type GlobalCopy struct {
	view   atomic.Pointer[View]
	loaded atomic.Pointer[Restored]
	failed atomic.Pointer[failedRead]
}

// failedRead is a disk error that a reader has encountered.
type failedRead struct {
	of  *View
	err error
}

// GlobalCopies holds the copies of an application, by store name.
type GlobalCopies map[string]*GlobalCopy

// NewGlobalCopies returns a copy for each global table of a topology.
func NewGlobalCopies(g *plan.Graph) GlobalCopies {
	all := GlobalCopies{}
	for _, s := range g.Globals {
		all[s.Name] = &GlobalCopy{}
	}
	return all
}

// View returns the rows, or nil until they include everything that the topic had when loading began.
func (g *GlobalCopy) View() *View { return g.view.Load() }

// Loaded returns the progress of that load. The offsets are sums over the partitions.
func (g *GlobalCopy) Loaded() Restored {
	if r := g.loaded.Load(); r != nil {
		return *r
	}
	return Restored{}
}

// globalPause is how often a task polls a global table that it waits for.
const globalPause = 20 * time.Millisecond

// globalWait is the wait of a task for its global tables.
type globalWait struct {
	again time.Time           // the next check
	told  map[string]Restored // the last report to the observer, by store
}

// globalsThere reports whether all global tables of the task can be read. If not, it schedules another check.
func (c *Core) globalsThere() bool {
	there := true
	for _, s := range c.sub.Globals {
		if c.cfg.common.Globals[s.Name].View() == nil {
			there, c.globals.again = false, c.now.Add(globalPause)
		}
	}
	if there {
		c.globals.again = time.Time{}
	}
	return there
}

// globalsLoaded is globalsThere for a starting task. It also reports their progress to the observer, as for a restore.
func (c *Core) globalsLoaded() bool {
	there := c.globalsThere()
	for _, s := range c.sub.Globals {
		if r := c.cfg.common.Globals[s.Name].Loaded(); r != c.globals.told[s.Name] && (!there || c.globals.told != nil) {
			if c.globals.told == nil {
				c.globals.told = map[string]Restored{}
			}
			c.globals.told[s.Name] = r
			c.cfg.Observer.Restored(c.cfg.ID, r)
		}
	}
	return there
}

// GlobalRows implements plan.GlobalRuntime.
func (r runtimeOf) GlobalRows(s *plan.Store) (plan.Rows, error) {
	of := r.c.cfg.common.Globals[s.Name]
	if of == nil {
		return nil, fmt.Errorf("task %s has no copy of %s in Common.Globals", r.Task(), s.Node)
	}
	return &globalRows{plan: s, of: of, lost: &r.c.stores.lost}, nil
}

// Rows returns the rows of the copy of a store, to be read by one goroutine.
func (g *GlobalCopy) Rows(s *plan.Store) plan.Rows {
	return &globalRows{plan: s, of: g, lost: new(error)}
}

// globalRows is a global table as operators see it.
type globalRows struct {
	plan       *plan.Store
	of         *GlobalCopy
	lost       *error // of the task's stores
	key, value []byte // scratch
}

// Get implements plan.Rows.
func (r *globalRows) Get(key []byte) (value []byte, ok bool, err error) {
	view := r.of.View()
	if view == nil {
		return nil, false, r.lose(nil, errReadAnew)
	}
	r.key = state.RowKey(r.key[:0], r.plan.Number, key)
	if len(r.key) > state.MaxRowKeyBytes {
		return nil, false, nil
	}
	db, err := view.db(r.plan)
	if err == nil {
		r.value, ok, err = db.Get(r.value[:0], r.key)
	}
	return r.value, ok, r.lose(view, err)
}

// Range implements plan.Rows.
func (r *globalRows) Range(lo, hi []byte, reverse bool, fn func(key, value []byte) bool) error {
	view := r.of.View()
	if view == nil {
		return r.lose(nil, errReadAnew)
	}
	return r.lose(view, view.Range(r.plan, lo, hi, reverse, fn))
}

var errReadAnew = fault.New(fault.Closing, "it is read anew")

// lose ends the task attempt, whatever user code does with the error, and has the copy repaired. The cause is not wrapped,
// because corruption here is no reason to wipe the task's own stores.
func (r *globalRows) lose(view *View, err error) error {
	if err == nil {
		return nil
	}
	if fault.CodeOf(err) != fault.Closing {
		r.of.failed.Store(&failedRead{view, err})
		r.of.view.CompareAndSwap(view, nil)
	}
	*r.lost = fmt.Errorf("%s went away within a record: %v", r.plan.Node, err)
	return *r.lost
}

// Put implements plan.Rows.
func (r *globalRows) Put(key, _ []byte) error { return r.Delete(key) }

// Delete implements plan.Rows.
func (r *globalRows) Delete([]byte) error {
	return fault.New(fault.InvalidRequest, "a global table cannot be changed: it is a copy of topic %s", r.plan.Node.Topic).
		WithHint("write to the topic")
}
