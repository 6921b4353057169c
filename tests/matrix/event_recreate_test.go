//go:build integration && linux

package matrix

var _ = addEvent(event{
	name: "recreate", title: "A topic is deleted and created again", group: changes,
	effect: "Its records are gone, also those that a reader has not read yet.",
	begin: func(w *world) func() {
		w.each(func(c *cell) error {
			c.feeder.finish()
			defer c.feed()
			if c.refusal(w.admin.do(append([]string{"topic", "delete", "--yes"}, c.inputs()...)...)) {
				return nil
			}
			c.place.lose(givenUp, func(id int64) bool { return !c.isBypassing(id) && !c.isMirror() })
			c.place.closeProducer()
			if consumer, ok := c.feature.(*capture); ok {
				consumer.trimmed = nil // it starts over with the new topic
			}
			return c.createInputs()
		})
		w.awaitLoad(8)
		return nil
	},
})
