package stream

import (
	"bytes"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/state"
)

// The first bytes of the keys of rows.
const (
	keyDue   = 'd' // then the offset of a schedule, in 8 bytes; the value is dueVersion and a varint of milliseconds
	keyIndex = 'i' // then the index's own key
	keyName  = 'n' // then the name of a durable queue; the value is nameVersion and Config.Client, for lists
	keyQueue = 'q' // then a name, a zero byte, and the queue's own key
)

const nameVersion = 1

// How long changes accumulate if no request waits for them. The first value leaves the save half of the 100 ms that Settle
// promises.
const (
	queuesGather = 50 * time.Millisecond
	indexGathers = time.Second
)

// saver keeps one save in flight at a time, with all changes so far.
type saver struct {
	index  map[string][]byte           // all rows of the index
	loaded map[string][]state.StateRow // those of each queue, until it is restored
	due    map[record.Offset]int64     // the rows of schedules

	rows    map[string][]byte // that are gathered, or of a save that failed; nil deletes
	queues  []*slot           // that have changes
	waiting []Reply           // for the next save
	purged  bool              // by a client, since the last save began
	at      time.Time         // when the next one begins at the latest

	sequence uint64
	inFlight *saving
	again    retry
}

// saving is a save in flight.
type saving struct {
	rows    map[string][]byte
	waiting []Reply
	purged  bool
	keep    record.Offset
}

// sort splits the loaded rows by their owner. Error: fault.UnsupportedVersion.
func (s *saver) sort(rows []state.StateRow) error {
	s.index, s.loaded, s.rows = map[string][]byte{}, map[string][]state.StateRow{}, map[string][]byte{}
	s.due = map[record.Offset]int64{}
	for _, row := range rows {
		name, key, named := bytes.Cut(row.Key, []byte{0})
		switch {
		case bytes.HasPrefix(row.Key, []byte{keyName}):
		case bytes.HasPrefix(row.Key, []byte{keyIndex}):
			s.index[string(row.Key[1:])] = row.Value
		case bytes.HasPrefix(row.Key, []byte{keyDue}):
			if err := s.loadDue(row); err != nil {
				return err
			}
		case bytes.HasPrefix(row.Key, []byte{keySource}): // for positions.restore
		case string(row.Key) == string(keyDeletions): // for deletions.restore
		case named && len(name) > 1 && name[0] == keyQueue:
			s.loaded[string(name[1:])] = append(s.loaded[string(name[1:])], state.StateRow{Key: key, Value: row.Value})
		default:
			return unknownRow(row)
		}
	}
	return nil
}

func rowsOf(m map[string][]byte) []state.StateRow {
	rows := make([]state.StateRow, 0, len(m))
	for _, key := range slices.Sorted(maps.Keys(m)) {
		rows = append(rows, state.StateRow{Key: []byte(key), Value: m[key]})
	}
	return rows
}

// restoreQueues restores the loaded queues whose rows pass a test.
func (c *Core) restoreQueues(wanted func([]state.StateRow) bool) error {
	for _, name := range slices.Sorted(maps.Keys(c.saver.loaded)) {
		if !wanted(c.saver.loaded[name]) {
			continue
		}
		q, err := queue.Restore(c.wall, c.saver.loaded[name], c.source)
		if err != nil {
			return fmt.Errorf("restore queue %q of %s: %w", name, c.name, err)
		}
		q.Cut(c.wall, c.view.End)
		c.trimToIndex(q)
		s := c.enter(name, q)
		s.version = c.versionOf(s)
		delete(c.saver.loaded, name)
	}
	return nil
}

// replySaved responds after a save that begins later than this call. Even a save without rows proves that no other incarnation
// has started.
func (c *Core) replySaved(req ReqID, answer any) {
	c.saver.waiting = append(c.saver.waiting, Reply{req, answer})
}

// flush begins no save where no queue has changed, so an idle stream costs nothing.
func (c *Core) flush(req ReqID) {
	durable := func(s *slot) bool { return !s.q.Config().Transient }
	if s := &c.saver; s.inFlight == nil && len(s.queues)+len(s.rows) == 0 && !slices.ContainsFunc(c.touched, durable) {
		c.reply(req, Done{})
		return
	}
	c.replySaved(req, Done{})
}

func (s *saver) putQueue(name string, rows []state.StateRow) {
	for _, row := range rows {
		s.rows[string(keyQueue)+name+"\x00"+string(row.Key)] = row.Value
	}
}

func (c *Core) erase(s *slot) {
	c.saver.putQueue(s.name, s.q.Erase())
	c.saver.rows[string(keyName)+s.name] = nil
}

func (c *Core) gatherIndex() {
	if !c.index.Unsaved() {
		return
	}
	c.noteExpired()
	for _, row := range c.index.Changes() {
		c.saver.rows[string(keyIndex)+string(row.Key)] = row.Value
		c.saver.index[string(row.Key)] = row.Value
		if row.Value == nil {
			delete(c.saver.index, string(row.Key))
		}
	}
}

func (c *Core) gatherQueues() {
	c.countEvicted()
	for _, s := range c.saver.queues {
		if s.gone {
			continue
		}
		if s.unlisted {
			c.saver.rows[string(keyName)+s.name] = append([]byte{nameVersion}, s.q.Config().Client...)
		}
		c.saver.putQueue(s.name, s.q.Changes())
		s.unsaved, s.unlisted = false, false
	}
	c.saver.queues = nil
}

// saved reports whether the rows have all that cannot be derived.
func (c *Core) saved() bool { return c.saver.inFlight == nil && c.saver.at.IsZero() }

// save starts a save when one is due.
func (c *Core) save() {
	s := &c.saver
	c.trackBounds()
	switch {
	case len(s.waiting) > 0 || s.purged && c.serving:
		s.at = c.now
	case len(s.queues)+len(s.rows) > 0:
		s.at = earlier(s.at, c.now.Add(queuesGather))
	case c.serving && c.index.Unsaved():
		s.at = earlier(s.at, c.now.Add(indexGathers))
	}
	s.at = earlier(s.at, c.positionsDue())
	if s.inFlight != nil || s.at.IsZero() || !c.due(s.at) || !c.due(s.again.at) {
		return
	}
	c.gatherQueues()
	c.gatherPositions()
	s.sequence++
	s.inFlight = &saving{rows: s.rows, waiting: s.waiting}
	if c.serving {
		c.gatherIndex()
		s.inFlight.purged, s.inFlight.keep, s.purged = s.purged, c.index.Keep(), false
	}
	c.out.Save = &Save{Sequence: s.sequence, Rows: rowsOf(s.rows)}
	s.rows, s.waiting, s.at = map[string][]byte{}, nil, time.Time{}
}

// onSaved moves the rows of a failed save into the next one, which is correct whether or not they were stored. So deleting a
// queue can also repair a save that was rejected as too large.
func (c *Core) onSaved(err error) {
	s, f := &c.saver, c.saver.inFlight
	s.inFlight = nil
	switch fault.CodeOf(err) {
	case fault.None:
		s.again, c.positions.saved = retry{}, c.positions.saving
		c.out.Replies = append(c.out.Replies, f.waiting...)
		c.trimmer.saved(f.keep, f.purged)
		return
	case fault.FencedLeaderEpoch:
		c.stop(c.deposed())
		return
	case fault.PolicyViolation, fault.RecordTooLarge, fault.DiskFull:
		for _, r := range f.waiting {
			c.reply(r.Req, err)
		}
		f.waiting = nil
	}
	maps.Copy(f.rows, s.rows)
	s.rows, s.waiting, s.purged, s.at = f.rows, append(f.waiting, s.waiting...), s.purged || f.purged, c.now
	s.again.failed(c.now)
}
