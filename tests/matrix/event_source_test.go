//go:build integration && linux

package matrix

import (
	"os"
	"path/filepath"
	"slices"
)

var _ = addEvent(event{
	name: "source-restart", title: "The source database crashes and restarts", group: failures,
	effect: "Its connectors retry meanwhile, and `cluster health` names them.",
	begin: func(w *world) func() {
		w.source.Stop()
		w.awaitLoad(10)
		if slices.ContainsFunc(w.cells, (*cell).isUndisturbedCapture) {
			w.awaitHealth(`connector: .* waits or retries`)
		}
		w.source.Again(w.t)
		return nil
	},
})

var _ = addEvent(event{
	name: "source-restore", title: "The source database is restored from a backup", group: backInTime,
	effect: "It has earlier rows, and no replication slots.",
	begin:  func(w *world) func() { return w.takeSourceBack(false) },
})

var _ = addEvent(event{
	name: "source-snapshot", title: "The source database goes back to a disk snapshot", group: backInTime,
	effect: "It has earlier rows, and its replication slots as they were then.",
	begin:  func(w *world) func() { return w.takeSourceBack(true) },
})

func (c *cell) isCapture() bool {
	_, ok := c.feature.(capturing)
	return ok
}

// isUndisturbedCapture is false if an earlier event may have stopped the connector.
func (c *cell) isUndisturbedCapture() bool { return c.isCapture() && len(c.expected) == 0 }

func (w *world) takeSourceBack(keepsSlots bool) func() {
	data := filepath.Join(w.source.Dir, "data")
	w.source.Stop()
	w.source.Run(w.t, "cp", "-a", data, data+".copy")
	w.source.Again(w.t)
	w.each(func(c *cell) error { // the cluster takes what the database will lose
		if c.isCapture() {
			return c.catchUp()
		}
		return nil
	})
	w.source.Stop()
	check(w.t, os.RemoveAll(data))
	check(w.t, os.Rename(data+".copy", data))
	if !keepsSlots {
		slots, _ := filepath.Glob(filepath.Join(data, "pg_replslot", "*"))
		for _, slot := range slots {
			check(w.t, os.RemoveAll(slot))
		}
	}
	w.source.Again(w.t)
	// Other tables take the log past the connectors' offsets before those reconnect.
	w.source.Exec(w.t, "CREATE TABLE IF NOT EXISTS other (n int); INSERT INTO other SELECT generate_series(1, 20000)")
	return nil
}

// catchUp sends some more items, and waits for them in the result. An earlier event may keep them out, which is for the verdict.
func (c *cell) catchUp() error {
	c.feeder.finish()
	defer c.feed()
	for range 2 * openBuckets {
		if id := c.place.next(); c.sendItem(id) == nil {
			c.place.acknowledge(id)
		}
	}
	_ = retry(c.place.ctx, c.compare)
	return nil
}
