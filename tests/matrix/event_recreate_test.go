//go:build integration && linux

package matrix

// inputMemory is a feature whose checker remembers records of its input.
type inputMemory interface{ forgetInput() }

var _ = addEvent(event{
	name: "recreate", title: "A topic is deleted and created again", group: changes,
	effect: "Its records are gone, also those that a reader has not read yet. Every materialized view of it reacts like those below. " +
		"A SQL sink that copies a view or a captured table keeps deleted rows, and its status has the remedy.",
	begin: func(w *world) func() {
		w.each(func(c *cell) error {
			c.feeder.finish()
			defer c.feed()
			before, _ := c.result() // an earlier event may have stopped the row
			if c.refusal(w.admin.do(append([]string{"topic", "delete", "--yes", "--timeout", "1m"}, c.inputs()...)...)) {
				return nil
			}
			c.loseInputs(before)
			c.place.closeProducer()
			if own, ok := c.feature.(inputMemory); ok {
				own.forgetInput()
			}
			return c.createInputs()
		})
		w.awaitLoad(8)
		return nil
	},
})

// loseInputs notes the deletion. A reader must keep the result that it had before.
func (c *cell) loseInputs(before tally) {
	if c.row.isStorage {
		c.place.lose(absent, c.isInInput)
		return
	}
	c.place.lose(givenUp, func(id int64) bool { return c.isInInput(id) && before[id] == 0 })
	c.place.lose(taken, c.isInInput)
}
