//go:build integration && linux

package matrix

var _ = addEvent(event{
	name: "rolling-restart", title: "A rolling restart", group: maintenance, needsAll: true,
	effect: "Each node hands its work over before it stops.",
	begin: func(w *world) func() {
		for _, n := range w.all() {
			w.restart(n, func() {})
		}
		return nil
	},
})

var _ = addEvent(event{
	name: "upgrade", title: "The upgrade from 0.3.0", group: maintenance, needsAll: true, release: "6a023fc3",
	effect: "It is a rolling restart. Jobs and workers of that release go on.",
	begin: func(w *world) func() {
		w.binary = w.commandLine
		for _, n := range w.all() {
			w.restart(n, func() { n.binary = w.binary })
			w.awaitLoad(10)
		}
		return nil
	},
})
