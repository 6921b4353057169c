//go:build integration && linux

package matrix

import (
	"fmt"
	"os"
	"regexp"

	"github.com/millstream-io/millstream/tests/harness"
)

var _ = addEvent(event{
	name: "restore", title: "The cluster is restored from a backup", group: backInTime, needsAll: true,
	effect: "All is as it was at the backup, while sources and targets have gone on.", remedy: "Restart all clients.",
	begin: func(w *world) func() {
		safe := w.storedItems()
		check(w.t, w.admin.insist("backup", "create"))
		w.awaitLoad(10)
		w.end((*harness.Server).Kill, w.all()...)
		w.each(func(c *cell) error { c.stop(); return nil })
		w.restoreNodes()
		w.each(func(c *cell) error { return c.noteRestore(safe[c]) })
		w.each((*cell).start)
		return nil
	},
})

func (w *world) restoreNodes() {
	var same []string
	for i, n := range w.all() {
		check(w.t, os.RemoveAll(n.data()))
		out, err := w.admin.run("", append([]string{
			"backup", "restore", w.backupURL, "--data", n.data(), "--object-store-url", w.tieredURL,
			"--nodes", w.addresses((*node).name, linkPort), "--node", fmt.Sprint(i + 1),
		}, same...)...)
		check(w.t, err)
		if ids := regexp.MustCompile(`(--id) (\S+) (--cluster-id) ([\w-]+)`).FindStringSubmatch(out.notes + out.results); i == 0 && ids != nil {
			same = ids[1:]
		}
	}
	w.start(w.all()...)
}

// storedItems returns the items of each row that no later point in time may lack.
func (w *world) storedItems() map[*cell]tally {
	all := map[*cell]tally{}
	for _, c := range w.cells {
		all[c] = tally{}
		sent, _ := c.place.counts()
		for id := range sent {
			if c.place.isStored(id) {
				all[c][id] = 1
			}
		}
	}
	return all
}

// noteRestore gives up the items that the inputs no longer have, unless they are safe. State in the cluster must not be ahead of them.
func (c *cell) noteRestore(safe tally) error {
	left, err := c.holdings()
	isLost := func(id int64) bool { return safe[id] == 0 && left[id] == 0 }
	c.place.revise(func(id int64, was fate) fate {
		if was == stored && isLost(id) && c.isInInput(id) && !c.row.isExternal {
			return absent
		}
		return was
	})
	c.place.lose(givenUp, isLost)
	return err
}
