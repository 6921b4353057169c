package batch

import (
	"time"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/plan"
)

// keepRequest stores the outcome of a message with a request id.
func (o *operator) keepRequest(m *Message, s mailbox.Status, reply []byte) error {
	key, digest := mailbox.RequestKey(&m.Message), m.Digest()
	if m.IsCommand() {
		digest = m.CommandDigest()
	}
	if s != mailbox.Failed {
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
	o.row = mailbox.AppendState(o.row[:0], 0, nil)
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
		first.Status, first.Reply = mailbox.Conflict, []byte(conflict)
	}
	if o.rt.CountSkipped(o.plan.Node, plan.WhyDuplicate); m.Kind != mailbox.Call {
		return nil
	}
	return o.replyToClient(m, mailbox.Reply{Status: first.Status, Payload: first.Reply})
}

// requestScan is the progress of the deletion of old request ids. It follows the timestamps of the requests in the mailbox, not the
// wall clock: a retry that was sent in time has no second effect, however long it has waited there.
type requestScan struct {
	expiredMs int64  // requests that were handled earlier may go
	purgedMs  int64  // those that were handled earlier are gone
	from      []byte // where the deletion continues; nil: at purgedMs
}

// purgeIntervalMs is how many milliseconds of requests are deleted together, at least.
const purgeIntervalMs = 1000

func (s *requestScan) saw(sentMs int64, keep time.Duration) {
	s.expiredMs = max(s.expiredMs, max(sentMs, 0)-keep.Milliseconds())
}

func (s *requestScan) due() bool { return s.expiredMs >= s.purgedMs+purgeIntervalMs }

func (o *operator) purgeRequests() (err error) {
	s := &o.requests
	if !s.due() {
		return nil
	}
	if s.from == nil {
		s.from = mailbox.OrderedKey(mailbox.RequestAgePrefix, s.purgedMs)
	}
	s.from, err = scan(o.system, s.from, mailbox.OrderedKey(mailbox.RequestAgePrefix, s.expiredMs), func(key, _ []byte) error {
		fromMs, request, err := mailbox.SplitOrderedKey(key)
		if err != nil {
			return err
		}
		if stays, err := o.hasNewerLetter(request, fromMs); err != nil {
			return err
		} else if stays {
			return o.system.Delete(key)
		}
		switch waits, err := o.backlog.mayHaveRequest(request); {
		case err != nil:
			return err
		case waits: // a retry may still wait for its turn
			if err := o.startRetention(request); err != nil {
				return err
			}
		default:
			if err := o.system.Delete(request); err != nil {
				return err
			}
		}
		return o.system.Delete(key)
	})
	if s.from == nil {
		s.purgedMs = s.expiredMs
	}
	return err
}
