package mailbox

// What operators see of actors. A task reads it from its own rows, and a node from the committed ones.

import (
	"cmp"
	"strings"

	"github.com/millstream-io/millstream/proto/record"
)

const (
	// RecentOffsets is how many offsets of finished messages a mailbox partition keeps, to show an actor's recent messages.
	RecentOffsets = 1000
	// ShownMessages is how many waiting messages are shown, and how many recent ones.
	ShownMessages = 20

	// A BlockedPage must fit into a reply, even if JSON escapes every byte.
	blockedPageBytes = 128 << 10
	blockedRowBytes  = 64 // beside its texts
	listedTextBytes  = 512
)

// Queue is the messages that an actor's task has read and not finished.
type Queue struct {
	Failure *Failure  `json:"failure,omitempty"` // nil: the actor is not blocked
	Waiting int64     `json:"waiting"`           // including a failed one
	First   []Excerpt `json:"first,omitempty"`

	Retrying *Failure `json:"retrying,omitempty"` // of a first message that its policy tries again; no row has it, so only the task tells
}

// Unfinished passes those waiting messages of an actor that have no WaitingKey, in order.
type Unfinished func(visit func(*Message, record.Offset) error) error

// ReadQueue returns an actor's queue. If unfinished is nil, it reads no messages.
func ReadQueue(rows Rows, id string, unfinished Unfinished) (q Queue, _ error) {
	parked, err := ReadParked(rows, id)
	if err != nil {
		return q, err
	}
	if parked.Blocked {
		why, err := ReadFailure(rows, id, parked)
		if err != nil {
			return q, err
		}
		q.Failure = &why
	}
	switch {
	case unfinished == nil:
		q.Waiting = parked.Waiting
	case parked.Stored:
		q.Waiting = parked.Waiting
		err = VisitWaiting(rows, id, parked.From, false, func(rec *record.Record, _ []byte) (bool, error) {
			var m Message
			if err := m.Decode(rec); err != nil {
				return false, err
			}
			err := q.show(rows, &m, rec.Offset)
			return len(q.First) < ShownMessages, err
		})
	default:
		err = unfinished(func(m *Message, offset record.Offset) error {
			q.Waiting++
			return q.show(rows, m, offset)
		})
	}
	return q, err
}

// show lists a message that has been counted. A command that has gone ahead of the others no longer waits.
func (q *Queue) show(rows Rows, m *Message, offset record.Offset) error {
	if len(q.First) == ShownMessages {
		return nil
	}
	excerpt := m.Excerpt(offset)
	if m.IsCommand() {
		if _, waits, err := rows.Get(CommandKey(m.ID, offset)); err != nil || !waits {
			q.Waiting--
			return err
		}
	}
	q.First = append(q.First, excerpt)
	return nil
}

// StoredUnfinished finds an actor's messages in the rows with UnfinishedPrefix, which a task's backlog bounds.
func StoredUnfinished(rows Rows, id string) Unfinished {
	return func(visit func(*Message, record.Offset) error) error {
		var failed error
		err := rows.Range([]byte{UnfinishedPrefix}, []byte{UnfinishedPrefix + 1}, false, func(key, row []byte) bool {
			failed = visitChunk(key, row, id, visit)
			return failed == nil
		})
		return cmp.Or(err, failed)
	}
}

func visitChunk(key, row []byte, id string, visit func(*Message, record.Offset) error) error {
	first, _, err := SplitOrderedKey(key)
	if err != nil {
		return err
	}
	offsets, messages, err := SplitUnfinished(record.Offset(first), row)
	if err != nil {
		return err
	}
	for i, message := range messages {
		rec, err := DecodeUnfinished(message)
		if err != nil {
			return err
		}
		if string(rec.Key) != id {
			continue
		}
		var m Message
		if err := m.Decode(&rec); err != nil {
			return err
		}
		if err := visit(&m, offsets[i]); err != nil {
			return err
		}
	}
	return nil
}

// BlockedPage is some of the blocked actors of a partition, in the order of their failed messages.
type BlockedPage struct {
	Total    int64     `json:"total"`              // in the partition
	Failures []Failure `json:"failures,omitempty"` // without tracebacks and payloads, and with the beginning of their texts
	More     bool      `json:"more,omitempty"`
	Blocks   int64     `json:"blocks,omitempty"` // Tally.Blocks; ReadBlocked leaves it to its caller
}

// ReadBlocked returns up to limit failures from an offset on. total is the partition's Tally.Blocked.
func ReadBlocked(rows Rows, total int64, from record.Offset, limit int) (BlockedPage, error) {
	page, bytes := BlockedPage{Total: total}, 0
	if total == 0 || limit <= 0 {
		return page, nil
	}
	next, err := VisitBlocked(rows, OrderedKey(BlockedPrefix, int64(from)), limit, func(f *Failure) {
		if page.More = bytes >= blockedPageBytes; page.More {
			return
		}
		if len(f.Text) > listedTextBytes {
			f.Text = strings.ToValidUTF8(f.Text[:listedTextBytes], "") + "…"
		}
		m := &f.Message
		f.Summary, f.Error, f.Traceback, m.Payload = "", "", "", nil
		page.Failures = append(page.Failures, *f)
		bytes += blockedRowBytes + len(f.ID+f.Text+f.Type+f.Version+m.User+m.Source+m.FromType+m.FromID+m.Timer+m.Method)
	})
	page.More = page.More || next != nil
	return page, err
}

// ReadTally returns the zero value for a task that has never parked an actor.
func ReadTally(rows Rows) (Tally, error) {
	row, found, err := rows.Get(TallyKey())
	if err != nil || !found {
		return Tally{}, err
	}
	return DecodeTally(row)
}
