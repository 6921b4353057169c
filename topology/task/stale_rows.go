package task

import (
	"bytes"
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
	"github.com/millstream-io/millstream/topology/plan"
)

// fit returns why the rows on disk, or those in memory, cannot be brought up to date from the changelogs, or nil.
func (ls changelogs) fit(m mark, inMemory bool) error {
	for i, l := range ls {
		if l == nil || l.rows.plan.InMemory != inMemory {
			continue
		}
		furthest := max(m.changelogs[i], m.inputs[l.topic()])
		switch at, id := m.changelogs[i], m.ids[l.topic()]; {
		case id != nil && !bytes.Equal(id, l.id[:]):
			return fmt.Errorf("the rows are of an earlier topic %s, which was deleted", l.topic())
		case at < l.start || at > l.end:
			return fmt.Errorf("the rows stand at offset %d of %s, which has %d to %d", at, l.topic(), l.start, l.end)
		case furthest > l.end:
			return fmt.Errorf("some rows stand at offset %d of %s, which ends at %d", furthest, l.topic(), l.end)
		case furthest > 0 && at < l.tombstones:
			return fmt.Errorf("the rows stand at offset %d of %s, from which compaction has taken deletions up to %d", at, l.topic(),
				l.tombstones)
		}
	}
	return nil
}

// ids returns the known topic ids, by name.
func (ls changelogs) ids() map[string][]byte {
	ids := map[string][]byte{}
	for _, l := range ls {
		if l != nil && l.id != (record.TopicID{}) {
			ids[l.topic()] = l.id[:]
		}
	}
	return ids
}

// distrustMark is for a task that may have run elsewhere. Its input resumes at the committed offset, whatever the mark says,
// because another attempt may have reprocessed those records only in part. If the two differ, stores without a changelog have
// missed updates, and start empty.
func (c *Core) distrustMark(positions []Position) error {
	marked := c.loaded.inputs
	c.loaded.inputs = nil
	if !slices.ContainsFunc(positions, func(p Position) bool { return marked[p.Topic] != max(p.Committed, 0) }) {
		return nil
	}
	if !slices.ContainsFunc(c.sub.Stores, func(s *plan.Store) bool { return s.Changelog != "" && !s.InMemory }) {
		c.loaded.streamTime = time.Time{}
	}
	for _, s := range c.sub.Stores {
		if s.Changelog == "" && !s.InMemory {
			if err := c.empty(s); err != nil {
				return c.loseStores(err)
			}
		}
	}
	return nil
}

// emptyPage is how many rows are deleted at a time.
const emptyPage = 10_000

// empty deletes the rows of a store on disk.
func (c *Core) empty(s *plan.Store) error {
	db := c.stores.disk
	for from := []byte(nil); ; {
		var page []state.StateRow
		err := NewView(db, nil).Range(s, from, nil, false, func(key, _ []byte) bool {
			page = append(page, state.StateRow{Key: state.RowKey(nil, s.Number, key)})
			return len(page) < emptyPage
		})
		if err != nil || len(page) == 0 {
			return err
		}
		from = page[len(page)-1].Key[prefixBytes:]
		if err := db.Apply(page, db.Mark()); err != nil {
			return err
		}
	}
}
