//go:build integration && linux

package matrix

import (
	"github.com/millstream-io/millstream/tests/harness"
)

var _ = addEvent(event{
	name: "recover", title: "Two nodes are lost, and the third is recovered", group: backInTime, needsAll: true,
	effect: "What only the lost nodes had is given up. `cluster health` warns of that.",
	remedy: "Add nodes, restart all clients, and review `millstream cluster losses`.",
	begin: func(w *world) func() {
		nodes := w.all()
		w.random.Shuffle(len(nodes), func(i, j int) { nodes[i], nodes[j] = nodes[j], nodes[i] })
		survivors, lost := nodes[2:], nodes[:2]
		safe := w.storedItems()
		w.awaitLoad(4)
		check(w.t, w.awaitHealthy()) // so the survivors have all that is safe
		w.end((*harness.Server).Kill, survivors[0])
		w.awaitLoad(10) // and one lacks this
		for _, n := range lost {
			w.forget(n)
		}
		w.end((*harness.Server).Kill, survivors...)
		w.each(func(c *cell) error { c.stop(); return nil })
		words := []string{"recover", "--execute"}
		for _, n := range survivors {
			words = append(words, "--data", n.data())
		}
		check(w.t, w.admin.do(words...))
		w.start(survivors...)
		for range lost {
			w.start(w.addNode())
		}
		w.awaitHealth(`los[st]`)
		w.noteLosses(safe, givenUp)
		w.each((*cell).start)
		w.awaitLoad(4)
		return func() { check(w.t, w.admin.insist("cluster", "losses", "--acknowledge", "all")) }
	},
})
