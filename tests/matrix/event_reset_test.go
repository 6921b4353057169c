//go:build integration && linux

package matrix

import "fmt"

// resettable is a paused reader whose offsets can be set back to the start.
type resettable interface{ resetOffsets() error }

var _ = addEvent(event{
	name: "reset", title: "A reader's offsets are set back", group: changes,
	effect: "Consumers and sinks deliver the records again.",
	meanwhile: func(c *cell) error {
		if !c.row.redelivers {
			return nil
		}
		result, err := c.result()
		for id := range int64(openBuckets) { // these were delivered before the event
			if err == nil && c.place.isStored(id) && result[id] < 2 {
				err = fmt.Errorf("item %d is not delivered again", id)
			}
		}
		return err
	},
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
			if !c.refusal(offsets.resetOffsets()) && c.row.redelivers {
				c.place.replay()
			}
			return reader.resume()
		})
		return nil
	},
})
