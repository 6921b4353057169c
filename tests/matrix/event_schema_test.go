//go:build integration && linux

package matrix

import "github.com/twmb/franz-go/pkg/kgo"

var _ = addEvent(event{
	name: "compatible-schema", title: "A schema gains an optional field", group: changes,
	effect: "That is a new field in JSON, a new version in the registry, or a new column of a captured table.",
	begin: func(w *world) func() {
		w.each(func(c *cell) error {
			c.place.hasNote.Store(true)
			if own, ok := c.feature.(interface{ evolveSchema() error }); ok {
				return retry(w.ctx, own.evolveSchema)
			}
			return nil
		})
		w.awaitLoad(4)
		return nil
	},
})

var _ = addEvent(event{
	name: "incompatible-schema", title: "A field changes its type", group: changes,
	effect: "A producer of JSON writes one record with text for numbers, or a captured table is rewritten. " +
		"Whatever passes bytes on delivers that record.",
	begin: func(w *world) func() {
		w.each(func(c *cell) error {
			c.feeder.finish()
			defer c.feed()
			if own, ok := c.feature.(interface{ breakSchema() error }); ok {
				return retry(w.ctx, own.breakSchema)
			}
			if c.row.isStorage || c.row.group == overNATS {
				return nil
			}
			return c.place.produce(w.ctx, &kgo.Record{Topic: c.inputs()[0], Key: []byte(item{}.key()), Value: []byte(unreadable)})
		})
		return nil
	},
})
