package batch

import (
	"time"

	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/watermark"
)

// expiryScans is how often the states are read within Config.ExpireAfter, at most. An index would cost two writes for each message,
// and miss the states that are older than the option.
const expiryScans = 8

// expiryScan is the progress of the search for expired states.
type expiryScan struct {
	nextMs   int64
	from     []byte // where the search continues; nil: none is under way
	oldestMs int64  // of the states that it has left
}

// newExpiryScan delays the first search, so that inputs from a downtime reach the mailbox before it.
func newExpiryScan(nowMs int64, after time.Duration) expiryScan {
	if after == 0 {
		return expiryScan{nextMs: watermark.Never}
	}
	return expiryScan{nextMs: nowMs + min(after/expiryScans, time.Minute).Milliseconds()}
}

// findExpired sends mailbox.Expire to idle actors. Messages that are already in the mailbox come first, and keep their actors.
func (o *operator) findExpired(nowMs int64) (err error) {
	s, afterMs := &o.expiry, o.ExpireAfter.Milliseconds()
	if nowMs < s.nextMs {
		return nil
	}
	if s.from == nil {
		s.oldestMs = nowMs
	}
	s.from, err = scan(o.states, s.from, nil, func(key, row []byte) error {
		writtenMs, _, err := mailbox.DecodeState(row)
		if err == nil && writtenMs+afterMs <= nowMs {
			var timers timerList
			if timers, err = o.timersOf(string(key)); err == nil && len(timers) == 0 {
				return o.post(o.Type, &mailbox.Message{Kind: mailbox.Expire, ID: string(key), TimeMs: nowMs})
			}
		}
		s.oldestMs = min(s.oldestMs, writtenMs)
		return err
	})
	if s.from == nil {
		s.nextMs = max(s.oldestMs+afterMs, nowMs+afterMs/expiryScans)
	}
	return err
}

// expire deletes a state, unless its actor has been active since the search.
func (o *operator) expire(m *Message) error {
	timers, err := o.timersOf(m.ID)
	if err != nil {
		return err
	}
	writtenMs, state, err := o.state(m.ID)
	if err != nil {
		return err
	}
	expired := state != nil && len(timers) == 0 && o.ExpireAfter > 0 && writtenMs+o.ExpireAfter.Milliseconds() <= m.TimeMs
	if !expired {
		return nil
	}
	return o.states.Delete(o.keyOf(m.ID))
}
