//go:build integration && linux

package matrix

import (
	"context"

	"github.com/twmb/franz-go/pkg/kadm"
)

var _ = addEvent(event{
	name: "trim", title: "A trim passes a reader", group: changes, effect: "The records are gone.",
	begin: func(w *world) func() { return w.passReaders(w.admin.trimAll) },
})

// trimWatcher is a feature whose checker must see the records before they are deleted.
type trimWatcher interface{ beforeTrim() error }

// passReaders deletes all records of the inputs, some of which their readers have not read.
func (w *world) passReaders(deleteAll func(topics ...string) error) func() {
	w.each(func(c *cell) error {
		trim := func() error { return c.trim(deleteAll) }
		if reader := readerOf(c.feature); reader != nil {
			return inOrder(reader.pause, c.sendUnread, trim, reader.resume)
		}
		return trim()
	})
	for _, c := range w.cells {
		c.feed()
	}
	return nil
}

// sendUnread sends items to the topics of a paused reader.
func (c *cell) sendUnread() error {
	c.feeder.finish()
	for range 2 * openBuckets {
		if id := c.place.next(); c.isBypassing(id) {
			c.place.withdraw(id)
		} else if c.sendItem(id) == nil {
			c.place.acknowledge(id)
		}
	}
	return nil
}

// trim deletes all records of the inputs, and stops feeding the row.
func (c *cell) trim(deleteAll func(topics ...string) error) error {
	c.feeder.finish()
	if table, ok := c.feature.(trimWatcher); ok {
		ctx, cancel := context.WithTimeout(c.place.ctx, requestLimit)
		defer cancel()
		_ = retry(ctx, table.beforeTrim) // an earlier event may have stopped the connector
	}
	if c.refusal(deleteAll(c.inputs()...)) {
		return nil
	}
	is := taken
	if c.row.isStorage {
		is = absent
	}
	c.place.lose(is, c.isInInput)
	return nil
}

func (u *user) trimAll(topics ...string) error {
	kafka, err := u.kafka()
	if err != nil {
		return err
	}
	defer kafka.Close()
	admin := kadm.NewClient(kafka)
	var ends kadm.ListedOffsets
	if err := retry(u.ctx, func() (err error) {
		if ends, err = admin.ListEndOffsets(u.ctx, topics...); err != nil {
			return err
		}
		return ends.Error()
	}); err != nil {
		return err
	}
	deleted, err := admin.DeleteRecords(u.ctx, ends.Offsets())
	if err != nil {
		return err
	}
	return deleted.Error()
}
