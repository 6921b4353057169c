//go:build integration && linux

package matrix

import "fmt"

var _ = addEvent(event{
	name: "new-address", title: "A node's name gets a new address", group: maintenance, needsAll: true,
	effect: "Nodes and Kafka clients resolve the name again.",
	begin: func(w *world) func() {
		n := w.pick()
		w.restart(n, func() { n.named = fmt.Sprintf("127.0.%d.%d", 2+w.random.IntN(200), n.number) })
		return nil
	},
})
