//go:build integration && linux

package matrix

import "github.com/millstream-io/millstream/tests/harness"

var _ = addEvent(event{
	name: "kill-one", title: "A node dies", group: failures, isTrouble: true, needsAll: true,
	effect: "The others take over. `cluster health` names the node.", remedy: "Start it again.",
	meanwhile: isServed,
	begin: func(w *world) func() {
		n := w.pick()
		id := w.idOf(n)
		w.end((*harness.Server).Kill, n)
		w.awaitHealth(`node ` + id + `\b.* is away`)
		w.awaitLoad(10)
		return func() { w.start(n) }
	},
})

var _ = addEvent(event{
	name: "kill-all", title: "All nodes die", group: failures, needsAll: true,
	effect: "Clients wait or get retriable errors.", remedy: "Start the nodes again.",
	begin: func(w *world) func() {
		w.end((*harness.Server).Kill, w.all()...)
		w.start(w.all()...)
		return nil
	},
})
