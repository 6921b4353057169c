//go:build integration && linux

package matrix

var _ = addEvent(event{
	name: "partitions", title: "A topic gets more partitions", group: changes,
	effect: "Keys move to other partitions. Consumers, sinks and actors that are behind, or read the topic again, may then get a " +
		"key's later records before its earlier ones. Nothing warns of that.",
	begin: func(w *world) func() {
		w.each(func(c *cell) error {
			for _, topic := range c.inputs() {
				c.refusal(w.admin.do("topic", "add-partitions", topic, "2", "--yes"))
			}
			c.feeder.finish()
			c.place.closeProducer() // a new one has the new count at once
			c.feed()
			return nil
		})
		w.awaitLoad(8)
		return nil
	},
})
