package batch

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// A client that does not know the outcome of a message sends it again with the same request id. So the step that finishes
// such a message also writes two rows. The request row, by actor, user and request id, has the outcome and a digest of the
// message. The age row, whose key begins with the time, lets the task find the request rows that are old. A later message
// that finds its request row never reaches the handler.
//
// Request rows are deleted by the timestamps of later requests, not by the wall clock. So a retry that was sent in time has
// no second effect, however long it has waited in the mailbox.
//
// Example: KeepRequests is an hour, and the call r1 is handled at 10:00. Its retry is sent at 10:05, while the application
// is down until 12:00. The task then reads a request of 10:05, which expires only what was handled before 9:05. So the
// retry gets the stored reply. The first request that was sent after 11:00 makes r1 expire.
//
// Special cases:
//   - The same id with another payload or method is a conflict. A caller gets that as its reply. Any other message becomes
//     a dead letter, since nobody waits for it.
//   - A failure is remembered like any outcome, so a retry gets the same error.
//   - A timestamp in the future counts as the present, so a client with a wrong clock cannot expire the ids of others.
//   - If a message with the id may still wait in the backlog, the row is kept for another period. That message looks it up
//     only in its turn.
//   - The rows for the request ids of dead letters have age rows too; see dead_letters.go. If a newer dead letter has
//     extended such a row, only the older age row is deleted.

// keepRequest stores the outcome of a message with a request id.
func (o *operator) keepRequest(m *Message, s mailbox.Status, reply []byte) error {
	key := mailbox.RequestKey(&m.Message)
	digest := m.Digest()
	if m.IsCommand() {
		digest = m.CommandDigest()
	}
	if s != mailbox.Failed { // a dead letter with this id must not be sent again now
		if err := o.supersedeLetters(&m.Message); err != nil {
			return err
		}
	}
	o.row = mailbox.Request{TimeMs: o.nowMs(), Digest: digest, Status: s, Reply: reply}.Append(o.row[:0])
	if err := o.system.Put(key, o.row); err != nil {
		return err
	}
	return o.startRetention(key)
}

func (o *operator) startRetention(requestKey []byte) error {
	return o.retainFrom(o.nowMs(), requestKey)
}

// retainFrom has a row deleted when Config.KeepRequests has passed since a time.
func (o *operator) retainFrom(ms int64, requestKey []byte) error {
	o.row = mailbox.AppendState(o.row[:0], 0, nil) // an age row has all its content in its key
	return o.system.Put(append(mailbox.OrderedKey(mailbox.RequestAgePrefix, ms), requestKey...), o.row)
}

// repeatReply finishes a message whose request id has been handled before.
func (o *operator) repeatReply(m *Message) error {
	row, _, err := o.system.Get(mailbox.RequestKey(&m.Message))
	if err != nil {
		return err
	}
	first, err := mailbox.DecodeRequest(row)
	if err != nil {
		return err
	}
	if first.Digest != m.Digest() {
		const conflict = "the request id was used before, with another message or method"
		if m.Kind != mailbox.Call {
			return o.rt.DeadLetter(plan.StageDecode, o.plan.Node, fault.New(fault.RequestIDReused, conflict))
		}
		first.Status = mailbox.Conflict
		first.Reply = []byte(conflict)
	}
	o.rt.CountSkipped(o.plan.Node, plan.WhyDuplicate)
	if m.Kind != mailbox.Call {
		return nil
	}
	return o.replyToClient(m, mailbox.Reply{Status: first.Status, Payload: first.Reply})
}

// requestScan is the progress of the deletion of old request ids.
type requestScan struct {
	expiredMs int64  // requests that were handled earlier may go
	purgedMs  int64  // those that were handled earlier are gone
	from      []byte // where the deletion continues; nil: at purgedMs
}

// purgeIntervalMs is how many milliseconds of requests are deleted together, at least.
const purgeIntervalMs = 1000

// saw notes the timestamp of a request in the mailbox.
func (s *requestScan) saw(sentMs int64, keep time.Duration) {
	s.expiredMs = max(s.expiredMs, max(sentMs, 0)-keep.Milliseconds())
}

func (s *requestScan) due() bool { return s.expiredMs >= s.purgedMs+purgeIntervalMs }

// purgeRequests deletes a portion of the expired request rows.
func (o *operator) purgeRequests() (err error) {
	s := &o.requests
	if !s.due() {
		return nil
	}
	if s.from == nil {
		s.from = mailbox.OrderedKey(mailbox.RequestAgePrefix, s.purgedMs)
	}
	s.from, err = scan(o.system, s.from, mailbox.OrderedKey(mailbox.RequestAgePrefix, s.expiredMs), func(ageKey, _ []byte) error {
		if err := o.expireRequest(ageKey); err != nil {
			return err
		}
		return o.system.Delete(ageKey)
	})
	if s.from == nil {
		s.purgedMs = s.expiredMs
	}
	return err
}

// expireRequest deletes the row that an age row stands for, unless that is still needed.
func (o *operator) expireRequest(ageKey []byte) error {
	fromMs, requestKey, err := mailbox.SplitOrderedKey(ageKey)
	if err != nil {
		return err
	}
	extended, err := o.hasNewerLetter(requestKey, fromMs)
	if err != nil || extended {
		return err
	}
	retryMayWait, err := o.backlog.mayHaveRequest(requestKey)
	if err != nil {
		return err
	}
	if retryMayWait {
		return o.startRetention(requestKey)
	}
	return o.system.Delete(requestKey)
}
