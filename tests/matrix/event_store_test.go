//go:build integration && linux

package matrix

var _ = addEvent(event{
	name: "store-outage", title: "The object store is out", group: failures, isTrouble: true,
	effect:    "Tiered topics keep their new records on the nodes, and `cluster health` names the store.",
	remedy:    "Repair it; uploads go on by themselves.",
	meanwhile: isServedWithoutStore,
	begin: func(w *world) func() {
		w.store.SetDown(true)
		w.awaitLoad(20)
		w.awaitHealth(`the object store fails`)
		return func() { w.store.SetDown(false) }
	},
})

func isServedWithoutStore(c *cell) error {
	if c.row.needsStore {
		return nil
	}
	return isServed(c)
}
