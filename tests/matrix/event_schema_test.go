//go:build integration && linux

package matrix

import (
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
)

// These features have a schema apart from their records.
type (
	evolvable interface{ evolveSchema() error }
	breakable interface{ breakSchema() error }
)

var _ = addEvent(event{
	name: "compatible-schema", title: "A schema gains an optional field", group: changes,
	effect:    "That is a new field in JSON, a new version in the registry, or a new column of a captured table.",
	meanwhile: func(c *cell) error { return c.hasMark(noteID, c.row.passesBytes || c.row.passesFields) },
	begin: func(w *world) func() {
		w.each(func(c *cell) error {
			defer c.place.hasNote.Store(true)
			if own, ok := c.feature.(evolvable); ok {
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
	meanwhile: func(c *cell) error { return c.hasMark(unreadableID, c.row.passesBytes) },
	begin: func(w *world) func() {
		w.each(func(c *cell) error {
			c.feeder.finish()
			defer c.feed()
			if own, ok := c.feature.(breakable); ok {
				return retry(w.ctx, own.breakSchema)
			}
			if c.row.passesBytes {
				i := c.place.item(c.place.next())
				i.isUnreadable = true
				c.place.withdraw(i.ID)
				return retry(w.ctx, func() error { return c.sendInTime(i) })
			}
			ctx, cancel := bounded(w.ctx)
			defer cancel()
			return c.place.produce(ctx, &kgo.Record{Topic: c.inputs()[0], Key: []byte(item{}.key()), Value: []byte(unreadable)})
		})
		return nil
	},
})

func (c *cell) hasMark(id int64, isExpected bool) error {
	if !isExpected {
		return nil
	}
	c.feeder.finish()
	defer c.feed()
	return retry(c.place.ctx, func() error {
		result, err := c.result()
		if err == nil && result[id] == 0 {
			err = errors.New("its result lacks what the new schema has brought")
		}
		return err
	})
}
