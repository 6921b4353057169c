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
		w.noteLosses(safe, givenUp)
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

// noteLosses gives a fate to the items that the inputs no longer have, unless they are safe.
func (w *world) noteLosses(safe map[*cell]tally, is fate) {
	w.each(func(c *cell) error {
		left, err := c.holdings()
		c.place.lose(is, func(id int64) bool { return safe[c][id] == 0 && left[id] == 0 })
		return err
	})
}
