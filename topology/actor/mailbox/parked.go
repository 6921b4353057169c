package mailbox

// The rows of parked actors: those that are blocked at a failed message, or have not caught up since. For an actor "x" that is blocked
// at offset 7, with one more message behind it:
//
//	b x      → Parked{From: 7, Waiting: 2, Blocked: true, Stored: true}
//	f 7 x    → Failure
//	w x 7    → the message
//	w x 12   → the next one
//
// When x is resumed, the row "d 7 x" replaces "f 7 x". So both kinds can be read oldest first, without passing the other.

import (
	"bytes"
	"encoding/json"
	"math"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// More first bytes of the keys in a SystemStore.
const (
	parkedPrefix  = 'b' // id → Parked
	ResumedPrefix = 'd' // Parked.From, id → nothing
	BlockedPrefix = 'f' // Parked.From, id → Failure
	tallyPrefix   = 's' // → Tally
	waitingPrefix = 'w' // id, offset → the message, as AppendUnfinished writes it
)

// waitingVersion is the version of a system store while it has waiting messages. Release 0.3.0 would lose them, and so must refuse it.
// It ignores the other rows.
const waitingVersion = 2

// Parked is the row of a parked actor. The zero value stands for any other.
type Parked struct {
	From    record.Offset // no message of the actor is older; that of the failed one if Blocked
	Waiting int64         // messages, including a failed one
	Blocked bool          // otherwise it is catching up
	Stored  bool          // its messages have a WaitingKey each; otherwise they are among the unfinished ones
	Skip    bool          // the message at From becomes a dead letter
}

// The flags in the row of a Parked.
const (
	blockedFlag = 1 << iota
	storedFlag
	skipFlag
)

// ParkedKey is the key of an actor's Parked.
func ParkedKey(id string) []byte { return append([]byte{parkedPrefix}, id...) }

// IndexKey is the key by which a parked actor is found in the order of offsets.
func (p Parked) IndexKey(id string) []byte {
	if p.Blocked {
		return append(OrderedKey(BlockedPrefix, int64(p.From)), id...)
	}
	return append(OrderedKey(ResumedPrefix, int64(p.From)), id...)
}

// Append appends the row of a ParkedKey.
func (p Parked) Append(b []byte) []byte {
	flags := count(p.Blocked)*blockedFlag | count(p.Stored)*storedFlag | count(p.Skip)*skipFlag
	return appendNumber(appendNumber(appendNumber(appendTime(b, 0), p.From), p.Waiting), flags)
}

// DecodeParked is the inverse of Parked.Append. Error: fault.CorruptRecord.
func DecodeParked(row []byte) (Parked, error) {
	r := reader{rest: row}
	r.time()
	p := Parked{From: record.Offset(r.upTo(math.MaxInt64)), Waiting: r.upTo(math.MaxInt64)}
	flags := r.upTo(blockedFlag | storedFlag | skipFlag)
	p.Blocked, p.Stored, p.Skip = flags&blockedFlag != 0, flags&storedFlag != 0, flags&skipFlag != 0
	return p, r.end("the row of a parked actor")
}

func count(is bool) int64 {
	if is {
		return 1
	}
	return 0
}

// WaitingKey is the key of a message that waits for a parked actor.
func WaitingKey(id string, offset record.Offset) []byte {
	return appendTime(appendText(append(make([]byte, 0, 64), waitingPrefix), id), int64(offset))
}

// DecodeWaiting returns the record of a WaitingKey with its offset, and shares the bytes of row. Error: fault.CorruptRecord.
func DecodeWaiting(key, row []byte) (record.Record, error) {
	offset, _, err := splitTime(key[max(0, len(key)-timeBytes):], "the key of a waiting message")
	if err != nil {
		return record.Record{}, err
	}
	rec, err := DecodeUnfinished(row)
	rec.Offset = record.Offset(offset)
	return rec, err
}

// Tally counts the parked actors of a task.
type Tally struct {
	Blocked, Resumed int64
	Stored           int64 // of both
	Waiting          int64 // messages
	Blocks           int64 // how often an actor has ever been blocked; it numbers the failures
}

// TallyKey is the key of the Tally. A task that has never parked an actor has no such row.
func TallyKey() []byte { return []byte{tallyPrefix} }

// Count adds an actor, or with sign -1 removes it.
func (t *Tally) Count(p Parked, sign int64) {
	if p.Waiting > 0 {
		t.Blocked, t.Resumed = t.Blocked+sign*count(p.Blocked), t.Resumed+sign*count(!p.Blocked)
		t.Stored, t.Waiting = t.Stored+sign*count(p.Stored), t.Waiting+sign*p.Waiting
	}
}

// Append appends the row of the TallyKey.
func (t Tally) Append(b []byte) []byte {
	b = appendTime(b, 0)
	for _, n := range [...]int64{t.Blocked, t.Resumed, t.Stored, t.Waiting, t.Blocks} {
		b = appendNumber(b, n)
	}
	return b
}

// DecodeTally is the inverse of Tally.Append. Error: fault.CorruptRecord.
func DecodeTally(row []byte) (t Tally, _ error) {
	r := reader{rest: row}
	r.time()
	for _, n := range [...]*int64{&t.Blocked, &t.Resumed, &t.Stored, &t.Waiting, &t.Blocks} {
		*n = r.upTo(math.MaxInt64)
	}
	return t, r.end("the count of parked actors")
}

// Failure says why an actor is blocked. Its JSON is stored, so keys are only ever added.
type Failure struct {
	ID      string        `json:"id"`
	Offset  record.Offset `json:"offset"` // in the mailbox
	Number  int64         `json:"number"` // see Tally.Blocks
	SinceMs int64         `json:"since_ms"`
	Summary string        `json:"summary"` // for any caller of the actor

	// These may quote the message.
	Error     string  `json:"error"`             // for the caller who has sent it
	Version   string  `json:"version,omitempty"` // of the worker
	Type      string  `json:"type,omitempty"`
	Text      string  `json:"text"`
	Traceback string  `json:"traceback,omitempty"`
	Message   Excerpt `json:"message"`
}

// Append appends the row of a blocked actor's IndexKey.
func (f *Failure) Append(b []byte) []byte {
	text, _ := json.Marshal(f) // it has only strings, numbers and bytes
	return append(appendTime(b, 0), text...)
}

// DecodeFailure is the inverse of Failure.Append. Error: fault.CorruptRecord.
func DecodeFailure(row []byte) (f Failure, _ error) {
	const what = "the failure of a blocked actor"
	_, text, err := splitTime(row, what)
	if err != nil || json.Unmarshal(text, &f) != nil {
		return Failure{}, fault.New(fault.CorruptRecord, "%s is damaged", what)
	}
	return f, nil
}

// ExcerptBytes is how much of a payload an Excerpt has.
const ExcerptBytes = 2 << 10

// Excerpt is a message as an operator sees it. Its JSON is stored, so keys are only ever added.
type Excerpt struct {
	Offset  record.Offset `json:"offset"` // in the mailbox
	Kind    Kind          `json:"kind"`
	TimeMs  int64         `json:"time_ms"`
	Payload []byte        `json:"payload"` // its beginning; nil: null
	Bytes   int           `json:"bytes"`   // of all of it

	User     string `json:"user,omitempty"`
	Source   string `json:"source,omitempty"` // the input record, as "topic/partition@offset"
	FromType string `json:"from_type,omitempty"`
	FromID   string `json:"from_id,omitempty"`
	Timer    string `json:"timer,omitempty"`
	Verb     Verb   `json:"verb,omitempty"` // of a Command
	Method   string `json:"method,omitempty"`
}

// Excerpt shares no bytes with the message.
func (m *Message) Excerpt(offset record.Offset) Excerpt {
	return Excerpt{
		Offset: offset, Kind: m.Kind, TimeMs: m.TimeMs, Payload: bytes.Clone(m.Payload[:min(len(m.Payload), ExcerptBytes)]),
		Bytes: len(m.Payload), User: m.User, Source: m.Source.String(), FromType: m.From.Type, FromID: m.From.ID, Timer: m.Timer,
		Verb: m.Command().Verb, Method: m.Method[:min(len(m.Method), MaxNameBytes)], // an input record may name anything
	}
}
