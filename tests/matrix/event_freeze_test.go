//go:build integration && linux

package matrix

import (
	"strings"

	"github.com/millstream-io/millstream/tests/harness"
)

var _ = addEvent(event{
	name: "freeze", title: "A node freezes, and wakes up", group: failures, isTrouble: true, needsAll: true,
	effect: "The others take over, and `cluster health` names the node. Its own clients wait for their timeouts, " +
		"and the share consumers of franz-go for their next refresh of the metadata. " +
		"A file sink on a shared disk waits for the frozen node's lock on its file, and says so.",
	meanwhile: func(c *cell) error {
		_, isFileSink := c.feature.(fileSink)
		if isFileSink && strings.Contains(strings.Join(c.status(), "\n"), "another task writes it") {
			return nil
		}
		return isServed(c)
	},
	begin: func(w *world) func() {
		n := w.pick()
		id := w.idOf(n)
		w.end((*harness.Server).Pause, n)
		w.awaitHealth(`node ` + id + `\b.* is away`)
		w.awaitLoad(20)
		return func() {
			n.Resume()
			w.change(func() { n.isDown = false })
		}
	},
})
