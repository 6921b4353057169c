package jetstream

import (
	"cmp"
	"math"
	"math/rand/v2"
	"strconv"
	"strings"
	"time"

	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// The headers that make a publish conditional on the stream's contents.
const (
	headerExpectedStream          = "Nats-Expected-Stream"
	headerExpectedSequence        = "Nats-Expected-Last-Sequence"
	headerExpectedSubjectSequence = "Nats-Expected-Last-Subject-Sequence"
	headerExpectedSubject         = "Nats-Expected-Last-Subject-Sequence-Subject"
	headerExpectedID              = "Nats-Expected-Last-Msg-Id"
)

// The errors of a publish.
var (
	errOtherStream    = &apiError{400, 10060, "expected stream does not match"}
	errWrongLastID    = &apiError{400, 10070, ""}
	errWrongSequence  = &apiError{400, 10071, ""}
	errNotStored      = &apiError{503, 10077, ""}
	errHeaderTooLarge = &apiError{400, 10097, "header size exceeds maximum allowed of 64k"}
	errRollup         = &apiError{500, 10111, "rollup not permitted"}
	errInvalidTTL     = &apiError{400, 10165, "invalid per-message TTL"}
	errNoTTL          = &apiError{400, 10166, "per-message TTL is disabled"}
	errSubjectAlone   = &apiError{400, 10193, "missing sequence for expected last sequence per subject"}
	errSourceHeader   = &apiError{400, 10227, "message stream source header is not allowed"}
)

// proposal is a message that is proposed to a stream. It aliases the message's bytes.
type proposal struct {
	stream.Proposal
	identified bool // it has a message id
}

// conditional reports whether it depends on what the stream holds.
func (p *proposal) conditional() bool {
	return p.LastSequence != nil || p.SubjectSequence != nil || p.LastID != ""
}

// read fills p's record from a message, except for its timestamp, or returns why the stream rejects it regardless of its headers. It
// reuses p's header slice.
func (p *proposal) read(st *streamView, m *nats.Message) *apiError {
	switch limit := int(st.config.MaxRecordBytes); {
	case st.config.Sealed:
		return errSealed
	case limit > 0 && len(m.Header)+len(m.Payload) > limit:
		return errTooLarge
	case len(m.Header) > math.MaxUint16:
		return errHeaderTooLarge
	case !nats.ValidSubject(m.Subject):
		return errBadRequest.withText("invalid subject %.200q: a stored message has no wildcard, no empty token, and only UTF-8", m.Subject)
	}
	subject, err := st.transformed(m.Subject)
	if err != nil {
		return err
	}
	headers, ok := nats.ParseHeader(m.Header, p.Record.Headers[:0])
	if !ok {
		return errBadRequest.withText("invalid headers: they are lines of name and value between NATS/1.0 and an empty line")
	}
	*p = proposal{}
	p.Record = record.Record{Key: nats.KeyOf(st.prefix, subject), Value: m.Payload, Headers: headers}
	if p.Record.Value == nil {
		p.Record.Value = []byte{}
	}
	if p.Record.Key == nil && st.topic.Config.Compact {
		return errBadRequest.withText("subject %.200q stands for a record without a key, and topic %s is compacted", subject, st.topic.Name)
	}
	return nil
}

// transformed returns the subject under which the stream stores a message.
func (st *streamView) transformed(subject []byte) ([]byte, *apiError) {
	if st.transform == nil {
		return subject, nil
	}
	mapped, ok := st.transform.Map(string(subject), rand.IntN)
	switch {
	case !ok:
		return subject, nil
	case mapped == "":
		return nil, errBadRequest.withText("the stream transforms subject %.200q to one that is empty or too long", subject)
	case !nats.ValidSubject(mapped):
		return nil, errBadRequest.withText("the stream transforms subject %.200q to %.200q, which is invalid", subject, mapped)
	case nats.IsAdvisory([]byte(mapped)) && !nats.IsAdvisory(subject):
		return nil, errBadRequest.withText("the stream transforms subject %.200q to %.200q, which is reserved for advisories", subject, mapped)
	}
	return []byte(mapped), nil
}

// applyHeaders completes a proposal that was read, or returns why the stream rejects it regardless of its contents.
func (p *proposal) applyHeaders(st *streamView) *apiError {
	headers := p.Record.Headers
	if len(headers) == 0 && !st.config.AllowCounter {
		return nil
	}
	// Backwards, so that the first header of a repeated name wins.
	for i := len(headers) - 1; i >= 0; i-- {
		if h := headers[i]; len(h.Value) > 0 {
			if err := p.applyHeader(st, h); err != nil {
				return err
			}
		}
	}
	if p.Subject != "" && p.SubjectSequence == nil {
		return errSubjectAlone
	}
	return cmp.Or(p.checkIncrement(st), p.checkSchedule(st))
}

// applyHeader applies one JetStream header.
func (p *proposal) applyHeader(st *streamView, h record.Header) *apiError {
	switch h.Key {
	case nats.HeaderMsgID:
		p.identified = true
	case headerExpectedStream:
		if string(h.Value) != st.name {
			return errOtherStream
		}
	case headerExpectedSequence:
		p.LastSequence = expectedSequence(h.Value)
	case headerExpectedSubjectSequence:
		p.SubjectSequence = expectedSequence(h.Value)
	case headerExpectedSubject:
		p.Subject = string(h.Value)
		if !nats.ValidFilter(p.Subject) {
			return errBadRequest.withText("invalid subject %.200q in %s", h.Value, h.Key)
		}
	case headerExpectedID:
		p.LastID = string(h.Value)
	case nats.HeaderKVOperation:
		if op := string(h.Value); len(p.Record.Value) == 0 && (op == "DEL" || op == "PURGE") {
			p.Record.Value = nil // a tombstone, for consumers on other gateways
		}
	case nats.HeaderRollup:
		return checkRollup(st, h.Value)
	case nats.HeaderTTL:
		return checkTTL(st, string(h.Value))
	case nats.HeaderStreamSource:
		return errSourceHeader
	}
	return nil
}

// expectedSequence parses a condition. As in JetStream, a value that is not a number never matches.
func expectedSequence(value []byte) *uint64 {
	n, err := strconv.ParseUint(string(value), 10, 64)
	if err != nil {
		n = math.MaxUint64
	}
	return &n
}

func checkRollup(st *streamView, value []byte) *apiError {
	switch lower := strings.ToLower(string(value)); {
	case !st.config.AllowRollup || st.config.DenyPurge:
		return errRollup
	case lower != "sub" && lower != "all":
		return errRollup.withText("rollup value invalid: %.200q", lower)
	}
	return nil
}

func checkTTL(st *streamView, value string) *apiError {
	ttl, ok := nats.ParseTTL(value)
	switch {
	case ok && ttl == 0:
		return nil
	case !st.config.AllowTTL:
		return errNoTTL
	case strings.EqualFold(value, "never") && st.topic.Config.RetentionMs > 0:
		return errInvalidTTL.withText("%s: no message outlives max_age in Millstream", errInvalidTTL.Description)
	case !strings.EqualFold(value, "never") && (!ok || ttl < time.Second):
		return errInvalidTTL
	}
	return nil
}

// owned returns a copy of the proposal, with all its bytes in one allocation.
func (p *proposal) owned() stream.Proposal {
	own, r := p.Proposal, &p.Record
	n := len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		n += len(h.Value)
	}
	piece := make([]byte, 0, n)
	keep := func(b []byte) []byte {
		if b == nil {
			return nil
		}
		piece = append(piece, b...)
		return piece[len(piece)-len(b) : len(piece) : len(piece)]
	}
	own.Record.Key, own.Record.Value, own.Record.Headers = keep(r.Key), keep(r.Value), nil
	if len(r.Headers) > 0 {
		own.Record.Headers = make([]record.Header, len(r.Headers))
	}
	for i, h := range r.Headers {
		own.Record.Headers[i] = record.Header{Key: h.Key, Value: keep(h.Value)}
	}
	return own
}

// receiptError returns why a receipt's record was not stored, or nil if the stream has it.
func receiptError(r *stream.Receipt) *apiError {
	switch r.Verdict {
	case stream.Stored, stream.Duplicate:
		return nil
	case stream.WrongLastSequence, stream.WrongSubjectSequence:
		return errWrongSequence.withText("wrong last sequence: %d", r.Sequence)
	case stream.WrongLastID:
		return errWrongLastID.withText("wrong last msg ID: %s", r.LastID)
	case stream.TooManyRecords:
		return errNotStored.withText("maximum messages exceeded")
	case stream.TooManyBytes:
		return errNotStored.withText("maximum bytes exceeded")
	case stream.TooManyOfSubject:
		return errNotStored.withText("maximum messages per subject exceeded")
	case stream.Sealed:
		return errSealed
	case stream.DuplicateInBatch:
		return errDuplicateInBatch
	case stream.NotACounter:
		return errBrokenCounter
	case stream.NotASchedule:
		return errInvalidScheduler
	}
	return errorOf(r.Err, errNotStored)
}
