package mailbox

import (
	"crypto/sha256"
	"math"

	"github.com/millstream-io/millstream/proto/record"
)

// The first bytes of the keys in a SystemStore. As in every store, a value begins with a time of 8 bytes, which is 0 if unused.
const (
	timersPrefix     = 'a' // id → the actor's pending timers
	UnfinishedPrefix = 'm' // offset of the first → messages that are before the committed offset and not handled yet
	positionPrefix   = 'p' // → the offset before which all messages are finished or in the store
	RequestAgePrefix = 'q' // time, the key of a request → nothing
	requestPrefix    = 'r' // id, user, request id → Request
	DuePrefix        = 't' // due time, id, name → the timer's payload, and its method if it has one
	infoPrefix       = 'v' // → Info
)

// OrderedKey begins the keys that are ordered by a time or an offset, which is not negative and has 8 bytes.
func OrderedKey(prefix byte, n int64) []byte {
	return appendTime(append(make([]byte, 0, 64), prefix), n)
}

// SplitOrderedKey returns the number of an OrderedKey, and what follows it. Error: fault.CorruptRecord.
func SplitOrderedKey(key []byte) (n int64, rest []byte, err error) {
	return splitTime(key[min(1, len(key)):], "a key in an actor's system store")
}

// AppendState appends a row of a StateStore. timeMs is the wall clock.
func AppendState(b []byte, timeMs int64, state []byte) []byte {
	return append(appendTime(b, timeMs), state...)
}

// DecodeState splits a row of a StateStore into the time of its writing and the state. Error: fault.CorruptRecord.
func DecodeState(row []byte) (timeMs int64, state []byte, err error) {
	return splitTime(row, "the state of an actor")
}

func splitTime(b []byte, what string) (ms int64, rest []byte, err error) {
	r := reader{rest: b}
	ms = r.time()
	rest = r.take(int64(len(r.rest)))
	return ms, rest, r.end(what)
}

// PendingTimer is a timer whose message has not been handled yet.
type PendingTimer struct {
	Name  string
	DueMs int64
}

// TimersKey is the key of an actor's timers in the SystemStore. An actor without timers has no such row.
func TimersKey(id string) []byte { return append([]byte{timersPrefix}, id...) }

// AppendTimers appends the row of a TimersKey.
func AppendTimers(b []byte, timers []PendingTimer) []byte {
	return appendTimers(appendTime(b, 0), timers)
}

// DecodeTimers is the inverse of AppendTimers. Error: fault.CorruptRecord.
func DecodeTimers(row []byte) ([]PendingTimer, error) {
	r := reader{rest: row}
	r.time()
	timers := r.timers()
	return timers, r.end("the list of an actor's timers")
}

func appendTimers(b []byte, timers []PendingTimer) []byte {
	b = appendNumber(b, len(timers))
	for _, t := range timers {
		b = appendNumber(appendText(b, t.Name), t.DueMs)
	}
	return b
}

func (r *reader) timers() (timers []PendingTimer) {
	for n := r.upTo(math.MaxInt32); n > 0 && !r.broken; n-- {
		timers = append(timers, PendingTimer{r.text(), r.number()})
	}
	return timers
}

// DueKey is the key of a timer whose message has not been sent yet.
func DueKey(id string, t PendingTimer) []byte {
	return appendText(appendText(OrderedKey(DuePrefix, t.DueMs), id), t.Name)
}

// AppendDue appends the row of a DueKey. Release 0.3.0 refuses one with a method.
func AppendDue(b, payload []byte, method string) []byte {
	b = appendBytes(appendTime(b, 0), payload)
	if method != "" {
		b = appendText(b, method)
	}
	return b
}

// DecodeDue returns the message of a timer, which shares the bytes of row. Error: fault.CorruptRecord.
func DecodeDue(key, row []byte) (Message, error) {
	k, r := reader{rest: key}, reader{rest: row}
	k.take(1)
	r.time()
	m := Message{Kind: Timer, DueMs: k.time(), ID: k.text(), Timer: k.text(), Payload: r.bytes()}
	if len(r.rest) > 0 {
		m.Method = r.text()
	}
	r.broken = r.broken || k.broken || len(k.rest) > 0
	return m, r.end("the timer of an actor")
}

// Request is the outcome of a message with a request id.
type Request struct {
	TimeMs int64 // when it was handled
	Digest Digest
	Status Status
	Reply  []byte
}

// Digest identifies a payload: the first bytes of its SHA-256.
type Digest [8]byte

// DigestOf returns the digest of a payload.
func DigestOf(payload []byte) Digest {
	sum := sha256.Sum256(payload)
	return Digest(sum[:])
}

// RequestKey is the key of a message's Request.
func RequestKey(m *Message) []byte {
	return appendText(appendText(appendText(append(make([]byte, 0, 64), requestPrefix), m.ID), m.User), m.RequestID)
}

// ActorOfRequest returns the actor's id in a RequestKey.
func ActorOfRequest(key []byte) string {
	r := reader{rest: key}
	r.take(1)
	return r.text()
}

// Append appends the row of a RequestKey.
func (q Request) Append(b []byte) []byte {
	return appendBytes(appendNumber(append(appendTime(b, q.TimeMs), q.Digest[:]...), q.Status), q.Reply)
}

// DecodeRequest is the inverse of Request.Append, and shares the bytes of row. Error: fault.CorruptRecord.
func DecodeRequest(row []byte) (Request, error) {
	r := reader{rest: row}
	q := Request{TimeMs: r.time()}
	copy(q.Digest[:], r.take(int64(len(q.Digest))))
	q.Status, q.Reply = r.status(), r.bytes()
	return q, r.end("the stored reply of an actor")
}

// AppendUnfinished appends an unfinished message: timestamp, key, value and headers of its record.
func AppendUnfinished(b []byte, rec *record.Record) []byte {
	b = appendNumber(appendBytes(appendBytes(appendTime(b, rec.TimestampMs), rec.Key), rec.Value), len(rec.Headers))
	for _, h := range rec.Headers {
		b = appendBytes(appendText(b, h.Key), h.Value)
	}
	return b
}

// DecodeUnfinished is the inverse of AppendUnfinished, and shares the bytes of row. Error: fault.CorruptRecord.
func DecodeUnfinished(row []byte) (record.Record, error) {
	r := reader{rest: row}
	rec := r.unfinished()
	return rec, r.end("an unfinished message of an actor")
}

// JoinUnfinished adds a result of AppendUnfinished to a row. Each but the first is preceded by its offset.
func JoinUnfinished(row []byte, offset record.Offset, message []byte) []byte {
	if len(row) > 0 {
		row = appendNumber(row, offset)
	}
	return append(row, message...)
}

// SplitUnfinished is the inverse of JoinUnfinished, and shares the bytes of row. Error: fault.CorruptRecord.
func SplitUnfinished(first record.Offset, row []byte) (offsets []record.Offset, messages [][]byte, err error) {
	r := reader{rest: row}
	for offset := first; ; offset = record.Offset(r.number()) {
		from := r.rest
		r.unfinished()
		offsets, messages = append(offsets, offset), append(messages, from[:len(from)-len(r.rest)])
		if r.broken || len(r.rest) == 0 {
			return offsets, messages, r.end("a row of unfinished messages")
		}
	}
}

func (r *reader) unfinished() record.Record {
	rec := record.Record{TimestampMs: r.time(), Key: r.bytes(), Value: r.bytes()}
	for n := r.upTo(math.MaxInt32); n > 0 && !r.broken; n-- {
		rec.Headers = append(rec.Headers, record.Header{Key: r.textLike(Header), Value: r.bytes()})
	}
	return rec
}

// PositionKey is the key of the task's position in its mailbox. Release 0.3.0 ignores that row, which then stays behind.
func PositionKey() []byte { return []byte{positionPrefix} }

// AppendPosition appends the row of the PositionKey.
func AppendPosition(b []byte, next record.Offset) []byte { return appendNumber(appendTime(b, 0), next) }

// DecodePosition is the inverse of AppendPosition. Error: fault.CorruptRecord.
func DecodePosition(row []byte) (record.Offset, error) {
	r := reader{rest: row}
	r.time()
	next := record.Offset(r.upTo(math.MaxInt64))
	return next, r.end("the position in a mailbox")
}

// Info describes a task's stores. Its row also has their Version.
type Info struct {
	Partitions int // of the mailbox, when the rows were written
	Hops       int // the highest Message.Hops that the task has ever sent

	HasWaiting bool // there are rows with a WaitingKey
}

// InfoKey is the key of the Info.
func InfoKey() []byte { return []byte{infoPrefix} }

// Append appends the row of the InfoKey.
func (i Info) Append(b []byte) []byte {
	version := Version
	if i.HasWaiting {
		version = waitingVersion
	}
	return appendNumber(appendNumber(appendNumber(appendTime(b, 0), version), i.Partitions), i.Hops)
}

// DecodeInfo is the inverse of Info.Append. Errors: fault.CorruptRecord, fault.UnsupportedVersion.
func DecodeInfo(row []byte) (Info, error) {
	const what = "the system store of an actor type"
	r := reader{rest: row}
	r.time()
	version, err := r.version(what, waitingVersion)
	if err != nil {
		return Info{}, err
	}
	i := Info{Partitions: int(r.upTo(math.MaxInt32)), Hops: int(r.upTo(math.MaxInt16)), HasWaiting: version == waitingVersion}
	return i, r.end(what)
}
