//go:build integration && linux

package matrix

var _ = addEvent(event{
	name: "cut", title: "The link between two nodes is cut", group: failures, isTrouble: true, needsAll: true,
	effect: "A node that reaches both takes over their leaderships. `cluster health` names the two. " +
		"A read of a view or a store through one of them fails if the other has its state. " +
		"The actors on one of them wait if all their workers are connected to the other.",
	remedy:    "Read through another node, connect a worker to it, and repair the link.",
	meanwhile: isServed,
	begin: func(w *world) func() {
		nodes := w.all()
		w.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		rules := func(verb string) {
			for i, from := range nodes[:2] {
				ip(w.t, "rule %s pref 10 uidrange %d-%[2]d to %s blackhole", verb, from.user(), nodes[1-i].named)
			}
		}
		rules("add")
		isCut := true
		repair := func() {
			if isCut {
				isCut = false
				rules("del")
				w.change(func() { w.adminAt = nil })
			}
		}
		w.t.Cleanup(repair)
		w.awaitHealth(`reach each other`)
		w.change(func() { w.adminAt = nodes[2] })
		for _, c := range w.cells {
			if a, ok := c.feature.(*pythonActors); ok && !w.isPair {
				a.startWorker(nodes[2].address() + grpcPort)
			}
		}
		w.awaitLoad(20)
		return repair
	},
})
