//go:build integration && linux

package matrix

// resettable is a paused reader whose offsets can be set back to the start.
type resettable interface{ resetOffsets() error }

var _ = addEvent(event{
	name: "reset", title: "A reader's offsets are set back", group: changes,
	effect: "Consumers and sinks deliver the records again.",
	begin: func(w *world) func() {
		w.each(func(c *cell) error {
			reader := readerOf(c.feature)
			offsets, ok := reader.(resettable)
			if !ok {
				return nil
			}
			c.feeder.finish()
			defer c.feed()
			if err := reader.pause(); err != nil {
				return err
			}
			// A program that sums its input has no use for items twice, and must not get them in silence.
			deliversRecords := c.row.group == connectors
			if !c.refusal(offsets.resetOffsets()) && deliversRecords {
				c.place.replay()
			}
			return reader.resume()
		})
		return nil
	},
})
