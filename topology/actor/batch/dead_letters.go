package batch

// Sending dead letters again. The task keeps a row for each message that it writes to the dead-letter topic, with its digest. A message
// that comes back in a command goes to the end of the mailbox only if it has that digest, and the same step notes that in the row. So it
// comes back once, and a record that somebody else has written to the dead-letter topic cannot forge a timer, a sender or a user.
//
// A dead letter outlives its request id, which its sender may then use again with success. So the id gets a second row that lasts as long
// as the letter's, and notes such a success.

import (
	"slices"
	"time"

	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/topology/actor/mailbox"
	"github.com/millstream-io/millstream/topology/watermark"
)

const (
	keepLetterDays = 30
	keepLetters    = keepLetterDays * 24 * time.Hour
)

// letterScan is the progress of the deletion of old rows.
type letterScan struct {
	nextMs int64         // none is old before
	from   record.Offset // of the oldest that is known
}

func letterKey(offset record.Offset) []byte {
	return mailbox.OrderedKey(mailbox.LetterPrefix, int64(offset))
}

// DeadLettered notes a record of the mailbox that the task writes to the dead-letter topic.
func (o *operator) DeadLettered(rec *record.Record) error {
	l := mailbox.Letter{WrittenMs: o.nowMs(), TimeMs: rec.TimestampMs, Digest: mailbox.LetterDigestOf(rec)}
	s := &o.letters
	s.from, s.nextMs = min(s.from, rec.Offset), min(s.nextMs, l.WrittenMs+keepLetters.Milliseconds())
	o.position.outdated = true // a skipped record has not passed Process
	if err := o.system.Put(letterKey(rec.Offset), l.Append(nil)); err != nil {
		return err
	}
	var m mailbox.Message
	if m.Decode(rec) != nil || m.RequestID == "" {
		return nil
	}
	key := mailbox.LetterRequestKey(&m)
	q, _, err := o.letterRequest(key)
	if err != nil {
		return err
	}
	q.WrittenMs = l.WrittenMs
	if err := o.system.Put(key, q.Append(nil)); err != nil {
		return err
	}
	return o.retainFrom(l.WrittenMs+keepLetters.Milliseconds(), key)
}

func (o *operator) letterRequest(key []byte) (q mailbox.LetterRequest, exists bool, _ error) {
	row, exists, err := o.system.Get(key)
	if err == nil && exists {
		q, err = mailbox.DecodeLetterRequest(row)
	}
	return q, exists, err
}

// supersedeLetters notes that the actor has handled a message, if a dead letter has the same request id.
func (o *operator) supersedeLetters(m *mailbox.Message) error {
	if hasLetters := o.letters.nextMs != watermark.Never; !hasLetters {
		return nil
	}
	key := mailbox.LetterRequestKey(m)
	q, exists, err := o.letterRequest(key)
	if err != nil || !exists {
		return err
	}
	q.HandledMs = o.nowMs()
	return o.system.Put(key, q.Append(nil))
}

// hasNewerLetter reports whether a row that was to be retained from a time is that of a request id with a later dead letter.
func (o *operator) hasNewerLetter(key []byte, fromMs int64) (bool, error) {
	if !mailbox.IsLetterRequestKey(key) {
		return false, nil
	}
	q, _, err := o.letterRequest(key)
	return q.WrittenMs+keepLetters.Milliseconds() > fromMs, err
}

// purgeLetters deletes a portion of the old rows.
func (o *operator) purgeLetters() error {
	s, purged := &o.letters, 0
	if o.nowMs() < s.nextMs {
		return nil
	}
	var failed error
	s.nextMs = watermark.Never
	err := o.system.Range(letterKey(s.from), []byte{mailbox.LetterPrefix + 1}, false, func(key, row []byte) bool {
		var l mailbox.Letter
		if l, failed = mailbox.DecodeLetter(row); failed != nil {
			return false
		}
		offset, _, _ := mailbox.SplitOrderedKey(key) // a short key would be before the range
		if s.from, s.nextMs = record.Offset(offset), l.WrittenMs+keepLetters.Milliseconds(); o.nowMs() < s.nextMs {
			return false
		}
		failed, purged = o.system.Delete(key), purged+1
		return failed == nil && purged < scanRows
	})
	if err != nil {
		return err
	}
	return failed
}

func (o *operator) resend(command *Message, c mailbox.Command) (outcome, error) {
	unknown := refuse("the application has no note of it: it is older than %d days, from before a reset or an upgrade, or was written "+
		"by somebody else", keepLetterDays)
	rec, err := mailbox.DecodeUnfinished(command.Payload)
	if err != nil || c.Offset == nil {
		return unknown, nil
	}
	row, found, err := o.system.Get(letterKey(*c.Offset))
	if err != nil || !found {
		return unknown, err
	}
	l, err := mailbox.DecodeLetter(row)
	if err != nil || l.Digest != mailbox.LetterDigestOf(&rec) {
		return unknown, err
	}
	if l.Resent {
		return outcome{Result: mailbox.Result{SentBefore: true}}, nil
	}
	var m mailbox.Message
	if m.Decode(&rec) != nil || m.ID != command.ID || m.Kind == mailbox.Read || m.Kind == mailbox.Expire {
		return refuse("it is no message for a handler"), nil
	}
	if refusal, err := o.revive(&m, l); err != nil || refusal != "" {
		return refuse("%s", refusal), err
	}
	m.TimeMs, l.Resent = l.TimeMs, true
	if err := o.system.Put(letterKey(*c.Offset), l.Append(nil)); err != nil {
		return outcome{}, err
	}
	return outcome{Result: mailbox.Result{Actors: 1}}, o.post(o.Type, &m)
}

// revive undoes what the failure of a message has left behind. Its sender has had the response, and gets no second one.
func (o *operator) revive(m *mailbox.Message, l mailbox.Letter) (refusal string, _ error) {
	switch m.Kind {
	case mailbox.Timer:
		return o.reviveTimer(m)
	case mailbox.Ask:
		m.Kind, m.Tag = mailbox.Tell, ""
	case mailbox.Call:
		m.Kind, m.Token = mailbox.Send, nil
	}
	const handled = "the actor has handled a message with its request id"
	if q, exists, err := o.letterRequest(mailbox.LetterRequestKey(m)); err != nil || exists && q.HandledMs >= l.WrittenMs {
		return handled, err
	}
	switch first, seen, err := o.rememberedRequest(m); {
	case err != nil || !seen:
		return "", err
	case first.Digest != m.Digest():
		return "its request id was used with another message", nil
	case first.Status != mailbox.Failed:
		return handled, nil
	}
	return "", o.system.Delete(mailbox.RequestKey(m))
}

func (o *operator) reviveTimer(m *mailbox.Message) (refusal string, _ error) {
	switch timers, err := o.timersOf(m.ID); {
	case err != nil:
		return "", err
	case slices.ContainsFunc(timers, func(t mailbox.PendingTimer) bool { return t.Name == m.Timer }):
		return "the actor has set that timer anew", nil
	case len(timers) >= mailbox.MaxTimers:
		return "the actor has no room for another timer", nil
	default:
		return "", o.putTimers(m.ID, append(timers, mailbox.PendingTimer{Name: m.Timer, DueMs: m.DueMs}))
	}
}
