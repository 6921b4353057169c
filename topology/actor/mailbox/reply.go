package mailbox

import "github.com/millstream-io/millstream/proto/record"

// Status is the outcome of a message. The numbers are stored.
type Status uint8

// The statuses. Only a message with OK has had an effect.
const (
	OK         Status = iota
	Refused           // the handler has refused it
	Failed            // it has failed, and was skipped or written to the dead-letter topic
	BadMessage        // it cannot be decoded, or exceeds a limit
	Conflict          // its request id was used with another payload
	NoState           // a Read has found no state
	Retrying          // not final: it has failed, and its policy tries it again
	Stopped           // not final: it has failed and stopped the application, whose next run tries it again
)

// Final reports whether no other reply follows.
func (s Status) Final() bool { return s < Retrying }

func (r *reader) status() Status { return Status(r.upTo(int64(Stopped))) }

// Reply is a record of a replies topic. Its envelope has the version, the status, the token and the timers.
type Reply struct {
	Status  Status
	Token   []byte
	Payload []byte         // with OK, the handler's reply (nil: none) or the state; otherwise the text of an error
	Timers  []PendingTimer // for a Read
	Note    Note
}

// Note adds to a Status. It has its own header before the envelope, because callers of release 0.3.0 fail on an unknown status.
type Note string

const noteHeader = "ms-actor-note"

// The notes.
const (
	NoteBlocked Note = "blocked" // with Retrying: nothing is tried until somebody acts, so the caller need not wait
	NoteCommand Note = "command" // the task has understood a Command; with OK, the payload is a Result
	NoteMethod  Note = "method"  // the task has understood that a Call names a method
)

// Record encodes the reply of an actor, and shares its payload.
func (p Reply) Record(id string, timeMs int64) record.Record {
	envelope := appendTimers(appendBytes(appendNumber(appendNumber(nil, Version), p.Status), p.Token), p.Timers)
	headers := []record.Header{{Key: Header, Value: envelope}}
	if p.Note != "" {
		headers = []record.Header{{Key: noteHeader, Value: []byte(p.Note)}, headers[0]}
	}
	return record.Record{TimestampMs: timeMs, Key: []byte(id), Value: p.Payload, Headers: headers}
}

// DecodeReply returns the reply in a record, whose bytes it shares. Errors: fault.CorruptRecord, fault.UnsupportedVersion.
func DecodeReply(rec *record.Record) (Reply, error) {
	const what = "the envelope of an actor's reply"
	envelope, _ := envelopeOf(rec)
	r := reader{rest: envelope}
	if _, err := r.version(what, Version); err != nil {
		return Reply{}, err
	}
	p := Reply{Status: r.status(), Token: r.bytes(), Payload: rec.Value, Timers: r.timers()}
	if len(rec.Headers) > 1 && rec.Headers[0].Key == noteHeader {
		p.Note = Note(rec.Headers[0].Value)
	}
	return p, r.end(what)
}
