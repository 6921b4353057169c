//go:build integration && linux

package matrix

import (
	"errors"
	"strings"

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
		w.each(func(c *cell) error { return c.hearLosses(safe[c]) })
		w.each((*cell).start)
		w.awaitLoad(4)
		return func() { check(w.t, w.admin.insist("cluster", "losses", "--acknowledge", "all")) }
	},
})

// The survivor's replicas end at different moments, so a transaction may be there in part.
var stateInDoubt = reaction{
	to: at("recover"), says: `^loss: `,
	effect: "`cluster losses` says that their state may be wrong.",
	remedy: "Stop the program, run `millstream app reset NAME --execute`, and start it again. Actors lose what calls have brought.",
	fix:    fixOf(rebuildAfterLoss),
}

var resultInDoubt = reaction{
	to: stateInDoubt.to, says: stateInDoubt.says, fix: stateInDoubt.fix,
	effect: stateInDoubt.effect, remedy: "Drop them, and create them again.",
}

// rebuildable is a feature that can compute its result anew from its inputs.
type rebuildable interface {
	rebuild() error
	tell(source string, err error)
}

func rebuildAfterLoss(r rebuildable) error {
	r.tell("loss", nil)
	return r.rebuild()
}

// tearable is a feature that writes an item to several partitions in one transaction.
type tearable interface{ allowTorn(func(id int64) bool) }

// hearLosses passes on what `cluster losses` says of a row. Only if it names the row may the inputs lack items, and only unsafe ones.
func (c *cell) hearLosses(safe tally) error {
	out, err := c.place.admin.run("", "cluster", "losses")
	left, readErr := c.holdings()
	sent, _ := c.place.counts()
	for line := range strings.Lines(strings.ReplaceAll(out.results, "\n ", " ")) { // a loss goes on in indented lines
		if !c.isNamedIn(line) {
			continue
		}
		c.place.lose(givenUp, func(id int64) bool { return safe[id] == 0 && left[id] == 0 })
		if strings.Contains(line, "may be wrong or empty") {
			c.place.tell("loss", errors.New(line))
		}
		if t, ok := c.feature.(tearable); ok && strings.Contains(line, "may be incomplete") {
			t.allowTorn(func(id int64) bool { return id >= 0 && id < sent && safe[id] == 0 })
		}
	}
	return errors.Join(err, readErr)
}
