//go:build integration && linux

package matrix

var _ = addEvent(event{
	name: "full-disk", title: "One node's disk is full", group: failures, isTrouble: true, needsAll: true,
	effect:    "The others take over its leaderships, and after about 15 seconds its tasks. `cluster health` names the node.",
	remedy:    "Make room; the node catches up.",
	meanwhile: isServed,
	begin:     func(w *world) func() { return w.fillDisks(w.pick()) },
})

var _ = addEvent(event{
	name: "full-disks", title: "All disks are full", group: failures, needsAll: true,
	effect: "Writers get retriable errors, and `cluster health` names the nodes.", remedy: "Make room; all goes on by itself.",
	begin: func(w *world) func() { return w.fillDisks(w.all()...) },
})

// fillDisks shrinks volumes to less than what a node keeps free.
func (w *world) fillDisks(nodes ...*node) (makeRoom func()) {
	const free = 48 << 20
	for _, n := range nodes {
		resizeVolume(w.t, n.volume(), usedBytes(w.t, n.volume())+free)
	}
	w.awaitHealth(`disk.* full`)
	w.awaitLoad(10)
	return func() {
		for _, n := range nodes {
			resizeVolume(w.t, n.volume(), volumeBytes)
		}
	}
}
