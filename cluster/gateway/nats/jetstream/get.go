package jetstream

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/config"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/access"
	"github.com/millstream-io/millstream/proto/nats"
	"github.com/millstream-io/millstream/proto/record"
)

// maxDirectGet is how many messages one direct get returns. Its last response says how many more there are.
const maxDirectGet = 1024

// getRequest is the body of STREAM.MSG.GET and DIRECT.GET.
type getRequest struct {
	Sequence  uint64     `json:"seq"`
	LastOf    string     `json:"last_by_subj"`
	NextOf    string     `json:"next_by_subj"`
	StartTime *time.Time `json:"start_time"`
	NoHeaders bool       `json:"no_hdr"`

	// Only for DIRECT.GET.
	Batch        int        `json:"batch"`
	MaxBytes     int        `json:"max_bytes"`
	LastOfEach   []string   `json:"multi_last"`
	UpToSequence uint64     `json:"up_to_seq"`
	UpToTime     *time.Time `json:"up_to_time"`
}

func (q *getRequest) empty() bool {
	return q.Sequence == 0 && q.LastOf == "" && q.NextOf == "" && q.StartTime == nil && len(q.LastOfEach) == 0
}

// contradictory reports whether the request has conflicting or out-of-range fields.
func (q *getRequest) contradictory() bool {
	each := len(q.LastOfEach) > 0
	return q.Sequence > 0 && q.StartTime != nil || q.NextOf != "" && each || q.UpToSequence > 0 && q.UpToTime != nil ||
		q.LastOf != "" && (q.Sequence > 0 || q.StartTime != nil || q.NextOf != "" || q.Batch > 0 || each) ||
		q.Batch < 0 || q.MaxBytes < 0 || len(q.LastOfEach) > config.MaxSubjects
}

// find reads what a request asks for. Error: errNoMessage.
func (s *Service) find(r *request, st *streamView, q *getRequest) (broker.FoundRecords, error) {
	f := stream.Find{By: stream.FindNext, Offset: offsetAt(q.Sequence), Limit: min(q.Batch, maxDirectGet)}
	switch {
	case len(q.LastOfEach) > 0:
		f.By, f.Filters, f.Limit = stream.FindLastPerSubject, q.LastOfEach, cmp.Or(f.Limit, maxDirectGet)
	case q.LastOf != "":
		f.By, f.Filters = stream.FindLast, []string{q.LastOf}
	case q.NextOf != "":
		f.Filters = []string{q.NextOf}
	case q.StartTime == nil && q.Batch == 0:
		f.By = stream.FindAt
	}
	if q.StartTime != nil {
		f.Time = *q.StartTime
	}
	if slices.ContainsFunc(f.Filters, func(filter string) bool { return !nats.ValidFilter(filter) }) {
		return broker.FoundRecords{}, errNoMessage
	}
	found, err := call(r, st, s.port.FindRecords, f)
	switch {
	case err != nil:
		return found, errorOf(err, errGeneral)
	case len(found.Records) == 0:
		return found, errNoMessage
	}
	if s.metered() {
		bytes := 0
		for i := range found.Records {
			bytes += record.RecordSize(&found.Records[i])
		}
		r.session.fetched(bytes)
	}
	return found, nil
}

// getMessage serves STREAM.MSG.GET.
func (s *Service) getMessage(r *request, name string) (any, error) {
	var q getRequest
	st, err := s.open(r, name, &q)
	if err != nil {
		return nil, err
	}
	if q.empty() || q.contradictory() || q.Batch > 0 || q.MaxBytes > 0 || len(q.LastOfEach) > 0 {
		return nil, errBadRequest
	}
	found, err := s.find(r, st, &q)
	if err != nil {
		return nil, err
	}
	type stored struct {
		Subject  string    `json:"subject"`
		Sequence uint64    `json:"seq"`
		Header   []byte    `json:"hdrs,omitempty"`
		Payload  []byte    `json:"data,omitempty"`
		Time     time.Time `json:"time"`
	}
	rec := &found.Records[0]
	m, _ := st.message(nil, rec)
	if q.NoHeaders {
		m.Header = nil
	}
	return map[string]stored{"message": {string(m.Subject), sequenceOf(rec.Offset), m.Header, m.Payload, timeOf(rec)}}, nil
}

// directGet serves DIRECT.GET; target is a stream, optionally followed by a subject whose newest message is wanted. The responses
// are the messages themselves, or a status.
func (s *Service) directGet(r *request, target string) {
	asked, subject, _ := strings.Cut(target, ".")
	name := s.directTarget(r.who, asked)
	if err := s.authorize(r.who, access.Read, name); err != nil {
		r.send(nats.Message{Header: statusOf(err).header()})
		return
	}
	st, err := s.lookup(name)
	if err != nil || !st.client.AllowDirect && name == asked {
		r.send(nats.Message{Header: noResponders})
		return
	}
	var q getRequest
	switch err := r.decode(&q); {
	case r.tooNew:
		r.status(412, "Required Api Level")
	case err != nil:
		r.status(408, "Malformed Request")
	case subject == "" && q.empty():
		r.status(408, "Empty Request")
	case subject != "" && (!q.empty() || q.Batch != 0), q.contradictory():
		r.status(408, "Bad Request")
	default:
		q.LastOf = cmp.Or(subject, q.LastOf)
		s.sendFound(r, st, &q)
	}
}

func (s *Service) sendFound(r *request, st *streamView, q *getRequest) {
	found, err := s.find(r, st, q)
	each := len(q.LastOfEach) > 0
	switch {
	case err == errNoMessage && each:
		r.status(404, "No Results")
	case err == errNoMessage:
		r.status(404, "Message Not Found")
	case err != nil:
		r.status(500, err.Error())
	case each && q.Batch == 0 && int64(len(found.Records))+found.More > maxDirectGet:
		r.status(413, "Too Many Results")
	case each && q.passedBy(found.Records):
		r.status(408, "Up To An Earlier Message Is Not Supported")
	default:
		r.send(directMessages(st, q, found)...)
	}
}

// passedBy reports whether one of the newest records lies after the request's upper bound. The record that was newest at that
// bound is then unknown.
func (q *getRequest) passedBy(records []record.Record) bool {
	return slices.ContainsFunc(records, func(r record.Record) bool {
		return q.UpToSequence > 0 && sequenceOf(r.Offset) > q.UpToSequence || q.UpToTime != nil && !timeOf(&r).Before(*q.UpToTime)
	})
}

// directMessages returns the responses to a direct get. Those of a batch are chained by their sequences, and end with a status.
func directMessages(st *streamView, q *getRequest, found broker.FoundRecords) []nats.Message {
	var out []nats.Message
	batched, pending, last, size := q.Batch > 0 || len(q.LastOfEach) > 0, uint64(len(found.Records))+uint64(found.More), uint64(0), 0
	chain := func() []record.Header {
		return []record.Header{numberHeader("Nats-Num-Pending", pending), numberHeader("Nats-Last-Sequence", last)}
	}
	for i := 0; i < len(found.Records) && (q.MaxBytes == 0 || size < q.MaxBytes); i++ {
		rec, m := &found.Records[i], nats.Message{Payload: found.Records[i].Value}
		subject := st.appendSubject(nil, rec.Key)
		pending--
		headers := []record.Header{
			{Key: "Nats-Stream", Value: []byte(st.name)}, {Key: "Nats-Subject", Value: subject},
			numberHeader("Nats-Sequence", sequenceOf(rec.Offset)),
			{Key: "Nats-Time-Stamp", Value: timeOf(rec).AppendFormat(nil, time.RFC3339Nano)},
		}
		if batched {
			headers = append(headers, chain()...)
		}
		if !q.NoHeaders { // clients read the first header of a name, and a fetched and republished message has these too
			m.Header = nats.AppendHeader(nil, append(headers, rec.Headers...))
		}
		out, last, size = append(out, m), sequenceOf(rec.Offset), size+len(subject)+len(m.Header)+len(m.Payload)
	}
	if !batched {
		return out
	}
	return append(out, nats.Message{Header: nats.AppendStatus(nil, 204, "EOB", chain()...)})
}
