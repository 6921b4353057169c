//go:build integration && linux

package matrix

var _ = addEvent(event{
	name: "partitions", title: "A topic gets more partitions", group: changes,
	effect: "Keys move to other partitions. Sinks and actors get all earlier records before any later one. That keeps a key's order if " +
		"its producer is stopped for the change, and starts again afterwards. Consumers read each partition on its own, as with Kafka.",
	begin: func(w *world) func() {
		w.each(func(c *cell) error {
			c.feeder.finish()
			for _, topic := range c.inputs() {
				c.refusal(w.admin.do("topic", "add-partitions", topic, "2", "--yes"))
			}
			c.place.closeProducer() // a new one has the new count at once
			c.feed()
			return nil
		})
		w.awaitLoad(8)
		return nil
	},
})
