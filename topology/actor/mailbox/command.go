package mailbox

// An operator's command is a message of the kind Read with one more header, and its reply has NoteCommand. So a task of release 0.3.0
// replies with the actor's state and changes nothing, and the missing note tells the sender of that.

import (
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"slices"
	"strconv"

	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

const commandHeader = "ms-actor-command"

// Verb says what a Command does.
type Verb string

// The verbs. Those for a partition may be sent to any actor in it: see IDIn.
const (
	Inspect Verb = "inspect" // → Result.Queue
	Retry   Verb = "retry"
	Skip    Verb = "skip"
	Edit    Verb = "edit" // the payload is the new state
	Delete  Verb = "delete"
	Resend  Verb = "resend" // the payload is the record of a dead letter, as AppendUnfinished writes it

	ListBlocked Verb = "list-blocked" // of a partition → Result.Blocked
	RetryAll    Verb = "retry-all"    // a portion of a partition → Result.Next
	SkipAll     Verb = "skip-all"
)

// Command is what an operator asks of a task. Its JSON is stored, so keys are only ever added; a new meaning needs a new verb.
type Command struct {
	Verb Verb `json:"verb"`

	Offset       *record.Offset `json:"offset,omitempty"`        // in the mailbox: of the failed message, or of the one that is sent again
	StateVersion string         `json:"state_version,omitempty"` // the condition of Edit and Delete
	Limit        int            `json:"limit,omitempty"`         // of ListBlocked
	At           Progress       `json:"at,omitzero"`             // of the verbs for a partition
}

// Progress is where a pass over the blocked actors of a partition continues.
type Progress struct {
	From record.Offset `json:"from"`
	UpTo int64         `json:"up_to"` // the highest Failure.Number that it covers; 0: the pass begins
}

// Result is the payload of the reply to a Command. Its JSON is stored, so keys are only ever added.
type Result struct {
	Refusal    string `json:"refusal,omitempty"`     // why nothing was changed
	BadState   bool   `json:"bad_state,omitempty"`   // the refusal is for the state of an Edit
	Actors     int64  `json:"actors,omitempty"`      // how many the command has applied to
	IsBlocked  bool   `json:"is_blocked,omitempty"`  // after Edit and Delete
	SentBefore bool   `json:"sent_before,omitempty"` // after Resend

	Next    *Progress    `json:"next,omitempty"` // nil: the pass is over
	Queue   *Queue       `json:"queue,omitempty"`
	Blocked *BlockedPage `json:"blocked,omitempty"`
}

// Message returns the command as a message without a token and a time. A request id of a command never equals that of a call, which has
// no spaces.
func (c Command) Message(id, user, requestID string, payload []byte) Message {
	text, _ := json.Marshal(c) // it has only strings and numbers
	if requestID != "" {
		requestID = "command " + requestID
	}
	return Message{
		Kind: Read, ID: id, User: user, RequestID: requestID, Payload: payload, Headers: []record.Header{{Key: commandHeader, Value: text}},
	}
}

// IsCommand reports whether a message carries a Command.
func (m *Message) IsCommand() bool {
	return m.Kind == Read && len(m.Headers) > 0 && m.Headers[0].Key == commandHeader
}

// Command has no verb if the message is no command, or a damaged one.
func (m *Message) Command() (c Command) {
	if !m.IsCommand() || json.Unmarshal(m.Headers[0].Value, &c) != nil {
		return Command{}
	}
	return c
}

// CommandDigest tells different commands with one request id apart.
func (m *Message) CommandDigest() Digest {
	return DigestOf(slices.Concat(m.Headers[0].Value, m.Payload))
}

// Encode returns the payload of a reply.
func (r Result) Encode() []byte {
	text, _ := json.Marshal(r) // it has only strings, numbers and bytes
	return text
}

// DecodeResult is the inverse of Result.Encode. Error: fault.CorruptRecord.
func DecodeResult(payload []byte) (r Result, _ error) {
	if json.Unmarshal(payload, &r) != nil {
		return Result{}, fault.New(fault.CorruptRecord, "the result of a command is damaged")
	}
	return r, nil
}

// StateVersion identifies a state by its contents, or for nil the lack of one.
func StateVersion(state []byte) string {
	if state == nil {
		return "none"
	}
	digest := DigestOf(state)
	return hex.EncodeToString(digest[:])
}

// IDIn returns an actor id that belongs to a partition. It is always the same.
func IDIn(p record.Partition, partitions int) string {
	for n := 0; ; n++ {
		if id := "partition-" + strconv.Itoa(n); record.PartitionFor([]byte(id), partitions) == p {
			return id
		}
	}
}

// More first bytes of the keys in a SystemStore. Release 0.3.0 ignores these rows.
const (
	commandPrefix = 'c' // id, offset → an Edit or a Delete that waits for its turn, as AppendUnfinished writes it
	SkipPrefix    = 'k' // offset → nothing; an unfinished message that an operator has skipped
	LetterPrefix  = 'l' // offset → Letter
)

// CommandKey is the key of a command that waits. DecodeWaiting reads its row.
func CommandKey(id string, offset record.Offset) []byte {
	return appendTime(appendText(append(make([]byte, 0, 64), commandPrefix), id), int64(offset))
}

// Letter is what a task remembers of a message that it has written to the dead-letter topic.
type Letter struct {
	WrittenMs int64
	TimeMs    int64 // the message's, which the dead-letter topic may have replaced
	Digest    LetterDigest
	Resent    bool
}

// LetterDigest identifies the key, value and headers of a message. It is longer than a Digest, because it must withstand forgery.
type LetterDigest [16]byte

// LetterDigestOf returns the digest of a record of a mailbox.
func LetterDigestOf(rec *record.Record) LetterDigest {
	sum := sha256.Sum256(AppendUnfinished(nil, &record.Record{Key: rec.Key, Value: rec.Value, Headers: rec.Headers}))
	return LetterDigest(sum[:])
}

// Append appends the row of a key with LetterPrefix.
func (l Letter) Append(b []byte) []byte {
	return appendNumber(append(appendNumber(appendTime(b, l.WrittenMs), l.TimeMs), l.Digest[:]...), count(l.Resent))
}

// DecodeLetter is the inverse of Letter.Append. Error: fault.CorruptRecord.
func DecodeLetter(row []byte) (Letter, error) {
	r := reader{rest: row}
	l := Letter{WrittenMs: r.time(), TimeMs: r.number()}
	copy(l.Digest[:], r.take(int64(len(l.Digest))))
	l.Resent = r.upTo(1) == 1
	return l, r.end("the row of a dead letter")
}

// LetterRequest is what a task remembers of a request id for as long as a dead letter has it.
type LetterRequest struct {
	WrittenMs int64 // of the newest such letter
	HandledMs int64 // when the actor last handled a message with the id; 0: not since the first letter
}

// LetterRequestKey is the key of a message's LetterRequest. It expires like a RequestKey.
func LetterRequestKey(m *Message) []byte { return append(RequestKey(m), 'L') }

// IsLetterRequestKey tells a LetterRequestKey from a RequestKey.
func IsLetterRequestKey(key []byte) bool {
	r := reader{rest: key}
	r.take(1)
	for range 3 { // actor, user and request id
		r.bytes()
	}
	return len(r.rest) > 0
}

// Append appends the row of a LetterRequestKey.
func (q LetterRequest) Append(b []byte) []byte {
	return appendNumber(appendTime(b, q.WrittenMs), q.HandledMs)
}

// DecodeLetterRequest is the inverse of LetterRequest.Append. Error: fault.CorruptRecord.
func DecodeLetterRequest(row []byte) (LetterRequest, error) {
	r := reader{rest: row}
	q := LetterRequest{WrittenMs: r.time(), HandledMs: r.number()}
	return q, r.end("the request id of a dead letter")
}
