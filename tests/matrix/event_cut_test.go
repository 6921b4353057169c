//go:build integration && linux

package matrix

var _ = addEvent(event{
	name: "cut", title: "The link between two nodes is cut", group: failures, isTrouble: true, needsAll: true,
	effect: "A node that reaches both takes over their leaderships. `cluster health` names the two.", remedy: "Repair the link.",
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
			}
		}
		w.t.Cleanup(repair)
		w.awaitHealth(`reach each other`)
		w.awaitLoad(20)
		return repair
	},
})
