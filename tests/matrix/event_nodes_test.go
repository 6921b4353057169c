//go:build integration && linux

package matrix

import "fmt"

var _ = addEvent(event{
	name: "new-node", title: "A node is added", group: maintenance, needsAll: true,
	effect: "After half a minute, the balancer moves replicas and leaders to it.",
	begin: func(w *world) func() {
		n := w.addNode()
		w.start(n)
		id := w.idOf(n)
		w.awaitMoves(func() error { return w.checkShare(id) })
		return nil
	},
})

var _ = addEvent(event{
	name: "removal", title: "A node is drained and removed", group: maintenance, needsAll: true,
	effect: "Its leaders, tasks and replicas move to the others, of which three must remain.",
	begin: func(w *world) func() {
		old := w.pick()
		id := w.idOf(old)
		w.start(w.addNode())
		check(w.t, w.admin.insist("cluster", "drain", id, "--wait"))
		w.awaitLoad(4)
		w.change(func() { old.isDown = true }) // so that the next command does not go through it
		w.awaitMoves(func() error { return w.admin.do("cluster", "remove", id, "--wait") })
		old.End()
		w.forget(old)
		return nil
	},
})

// awaitMoves has more patience than retry, for hundreds of replicas.
func (w *world) awaitMoves(attempt func() error) {
	var err error
	for range 3 {
		if err = retry(w.ctx, attempt); err == nil {
			return
		}
	}
	w.t.Fatal(err)
}

// checkShare returns an error until a node leads half as many partitions as the average.
func (w *world) checkShare(id string) error {
	var listed []struct{ ID, Leads int }
	if err := w.admin.parse(&listed, "cluster", "ls"); err != nil {
		return err
	}
	own, all := 0, 0
	for _, n := range listed {
		if all += n.Leads; fmt.Sprint(n.ID) == id {
			own = n.Leads
		}
	}
	if 2*own*len(listed) < all {
		return fmt.Errorf("the balancer leaves node %s with too few leaders: %v", id, listed)
	}
	return nil
}
