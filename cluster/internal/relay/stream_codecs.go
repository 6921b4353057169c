package relay

import (
	"cmp"
	"encoding/json"
	"errors"
	"time"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/queue"
	"github.com/millstream-io/millstream/partition/stream"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
	"github.com/millstream-io/millstream/proto/unapplied"
)

// streamCodecs returns the codecs for streams and queues. Per-record messages are encoded field by field. The rest is JSON with
// times unchanged; package plain would treat them as deadlines.
func streamCodecs(now func() time.Time) []actors.Codec {
	return []actors.Codec{
		compact(200, bulk, func(w *writer, q produceIf) { w.produceIf(q.Produce, now()) },
			func(r *reader) produceIf { return produceIf{produce{r.produceIf(now())}} }),
		request(201, bulk, now, (*writer).publish, (*reader).publish),
		compact(202, small, (*writer).published, (*reader).published),
		compact(203, small, func(w *writer, q take) { w.take(q, now()) }, func(r *reader) take { return r.take(now()) }),
		compact(204, bulk, (*writer).taken, (*reader).taken),
		request(205, small, now, (*writer).settle, (*reader).settle),
		compact(206, small, func(w *writer, _ stream.Done) { w.count(0) }, func(r *reader) stream.Done { r.count(); return stream.Done{} }),
		compact(207, bulk, (*writer).found, (*reader).found),
		compact(209, bulk, func(w *writer, q publishCoupled) { w.publishCoupled(q, now()) },
			func(r *reader) publishCoupled { return r.publishCoupled(now()) }),

		rareRequest[stream.Find](210, now),
		rareRequest[stream.Describe](211, now),
		rare[stream.Description](212, bulk),
		rareRequest[stream.Purge](213, now),
		rareRequest[stream.Remove](214, now),
		rare[stream.Removed](215, small),
		rareRequest[stream.PutQueue](216, now),
		rare[stream.Put](217, small),
		rareRequest[stream.DeleteQueue](218, now),
		rareRequest[stream.PauseQueue](219, now),
		rareRequest[stream.ResetQueue](220, now),
		rare[queue.Description](221, small),
		rareRequest[stream.DescribeQueues](222, now),
		rare[stream.Queues](223, bulk),
	}
}

// The lanes of a message.
const (
	small = false
	bulk  = true
)

// compact builds a codec from the functions that write and read a message.
func compact[M any](number uint32, inBulk bool, write func(*writer, M), read func(*reader) M) actors.Codec {
	var zero M
	return untyped(number, inBulk, zero, func(w *writer, m any) { write(w, m.(M)) }, func(r *reader) any { return read(r) })
}

// untyped is the non-generic part of compact, so that it is not compiled for each message type.
func untyped(number uint32, inBulk bool, zero any, write func(*writer, any), read func(*reader) any) actors.Codec {
	return actors.Codec{
		Number: number, Type: zero, Bulk: inBulk,
		Encode: func(m any) ([]byte, error) {
			w := &writer{b: make([]byte, 0, headBytes)}
			if inBulk {
				w = newWriter(headBytes)
			}
			write(w, m)
			return w.b, w.bad
		},
		Decode: func(b []byte) (any, error) {
			r := reader{b: b}
			m := read(&r)
			return m, r.end()
		},
	}
}

func request[Q any](number uint32, lane bool, now func() time.Time, write func(*writer, Q), read func(*reader) Q) actors.Codec {
	return compact(number, lane, func(w *writer, q ofStream[Q]) { w.at(q.at, now()); write(w, q.request) },
		func(r *reader) ofStream[Q] { return ofStream[Q]{r.at(now()), read(r)} })
}

func rare[M any](number uint32, lane bool) actors.Codec {
	return compact(number, lane, writeJSON[M], readJSON[M])
}

func rareRequest[Q any](number uint32, now func() time.Time) actors.Codec {
	return request(number, small, now, writeJSON[Q], readJSON[Q])
}

// writeJSON writes the last field of a message. It does not escape > and &, so values set by a client stay unchanged.
func writeJSON[M any](w *writer, m M) {
	out := json.NewEncoder(w)
	out.SetEscapeHTML(false)
	w.bad = out.Encode(m)
	if w.bad == nil {
		w.b = w.b[:len(w.b)-1] // drop the newline
	}
}

func readJSON[M any](r *reader) (m M) {
	if r.bad == nil {
		r.bad = json.Unmarshal(r.raw(len(r.b)), &m)
	}
	return m
}

func (w *writer) at(at broker.At, now time.Time) {
	w.who(at.Who)
	w.text(at.Topic)
	w.raw(at.TopicID[:])
	w.number(int64(at.Partition))
	w.left(at.Deadline, now)
}

func (r *reader) at(now time.Time) broker.At {
	at := broker.At{Who: r.who(), Topic: r.text()}
	copy(at.TopicID[:], r.raw(len(at.TopicID)))
	at.Partition, at.Deadline = record.Partition(r.number()), r.left(now)
	return at
}

func (w *writer) produceIf(p broker.Produce, now time.Time) {
	w.grow(produceBytes(p))
	expected := record.Offset(0)
	if p.ExpectEnd != nil {
		expected = *p.ExpectEnd
	}
	w.number(int64(expected))
	w.text(p.TransactionalID)
	w.flag(p.Enlist)
	w.produce(p, now)
}

func (r *reader) produceIf(now time.Time) broker.Produce {
	expected, id, enlist := record.Offset(r.number()), r.text(), r.flag()
	p := r.produce(now)
	p.ExpectEnd, p.TransactionalID, p.Enlist = &expected, id, enlist
	return p
}

func (w *writer) record(rec *record.Record) {
	w.number(int64(rec.Offset))
	w.number(rec.TimestampMs)
	w.nullable(rec.Key)
	w.nullable(rec.Value)
	w.count(len(rec.Headers))
	for _, h := range rec.Headers {
		w.text(h.Key)
		w.nullable(h.Value)
	}
}

// record reads a record whose bytes alias the message.
func (r *reader) record() record.Record {
	return record.Record{
		Offset: record.Offset(r.number()), TimestampMs: r.number(), Key: r.nullable(), Value: r.nullable(),
		Headers: list(r, func() record.Header { return record.Header{Key: r.text(), Value: r.nullable()} }),
	}
}

func (w *writer) records(all []record.Record) {
	n := 0
	for i := range all {
		n += record.RecordSize(&all[i])
	}
	w.grow(n + headBytes)
	w.count(len(all))
	for i := range all {
		w.record(&all[i])
	}
}

func (w *writer) publish(p stream.Publish) {
	w.grow(proposedBytes(p) + 8*len(p.Records))
	w.count(len(p.Records))
	for i := range p.Records {
		q := &p.Records[i]
		w.record(&q.Record)
		w.sequence(q.LastSequence)
		w.sequence(q.SubjectSequence)
		w.text(q.Subject)
		w.text(q.LastID)
	}
}

func (r *reader) publish() stream.Publish {
	return stream.Publish{Records: list(r, func() stream.Proposal {
		return stream.Proposal{Record: r.record(), LastSequence: r.sequence(), SubjectSequence: r.sequence(), Subject: r.text(), LastID: r.text()}
	})}
}

func (w *writer) publishCoupled(q publishCoupled, now time.Time) {
	w.at(q.at, now)
	w.publish(q.request)
	w.number(int64(q.request.Coupling))
}

func (r *reader) publishCoupled(now time.Time) (q publishCoupled) {
	q.at, q.request = r.at(now), r.publish()
	q.request.Coupling = stream.Coupling(r.number())
	return q
}

func (w *writer) sequence(s *uint64) {
	w.flag(s != nil)
	if s != nil {
		w.number(int64(*s))
	}
}

func (r *reader) sequence() *uint64 {
	if !r.flag() {
		return nil
	}
	return new(uint64(r.number()))
}

// errMoved is short because a leader that steps down may return it for tens of thousands of records at once, on the control lane.
var errMoved = unapplied.Mark(fault.New(fault.NotLeader, "no leader"))

func (w *writer) published(p stream.Published) {
	w.count(len(p.Receipts))
	for i, c := range p.Receipts {
		if i > 0 && senderRetries(c.Err) {
			c.Err = errMoved
		}
		w.number(int64(c.Verdict))
		w.number(int64(c.Sequence))
		w.text(cmp.Or(c.LastID, c.Total)) // the verdict says which
		w.err(c.Err)
	}
}

func (r *reader) published() stream.Published {
	return stream.Published{Receipts: list(r, func() stream.Receipt {
		c := stream.Receipt{Verdict: stream.Verdict(r.number()), Sequence: uint64(r.number()), LastID: r.text(), Err: r.err()}
		if c.Verdict == stream.Stored {
			c.LastID, c.Total = "", c.LastID
		}
		return c
	})}
}

func (w *writer) take(q take, now time.Time) {
	w.number(int64(q.From))
	w.number(int64(q.ID))
	w.at(q.at, now)
	t := q.request
	w.text(t.Name)
	w.number(int64(t.Records))
	w.number(int64(t.Bytes))
	w.number(int64(t.Extra))
	w.flag(t.Strict)
	w.number(int64(t.Wait))
	w.text(t.Holder)
	w.flagAndMore(t.Push, t.Claims != nil)
	w.claims(t.Claims)
}

func (r *reader) take(now time.Time) take {
	q := take{call{record.MemberID(r.number()), uint64(r.number())}, r.at(now), stream.Take{
		Name: r.text(), Records: int(r.number()), Bytes: int(r.number()), Extra: int(r.number()), Strict: r.flag(),
		Wait: time.Duration(r.number()), Holder: r.text(),
	}}
	push, more := r.flagAndMore()
	if q.request.Push = push; more {
		q.request.Claims = r.claims()
	}
	return q
}

func (w *writer) taken(t taken) {
	w.flagAndMore(t.Ready, t.Award != nil)
	w.flag(t.TooLarge)
	w.text(string(t.Hold))
	w.number(int64(t.Delivered.Next))
	w.number(int64(t.Delivered.Sequence))
	w.flag(!t.Delivered.At.IsZero())
	if !t.Delivered.At.IsZero() {
		w.number(t.Delivered.At.UnixNano())
	}
	w.number(int64(t.AckWait))
	w.number(int64(t.Version))
	w.count(len(t.Deliveries))
	for _, d := range t.Deliveries {
		w.number(int64(d.Offset))
		w.number(int64(d.Count))
		w.number(int64(d.Sequence))
		w.number(d.Pending)
	}
	w.records(t.Records)
	w.award(t.Award)
}

var errUnpaired = errors.New("deliveries and records differ in number")

func (r *reader) taken() (t taken) {
	ready, more := r.flagAndMore()
	t.Ready, t.TooLarge, t.Hold = ready, r.flag(), queue.Hold(r.text())
	t.Delivered = (queue.Position{Next: record.Offset(r.number()), Sequence: uint64(r.number())})
	if r.flag() {
		t.Delivered.At = time.Unix(0, r.number()).UTC()
	}
	t.AckWait, t.Version = time.Duration(r.number()), uint64(r.number())
	t.Deliveries = list(r, func() queue.Delivery {
		return queue.Delivery{Offset: record.Offset(r.number()), Count: int(r.number()), Sequence: uint64(r.number()), Pending: r.number()}
	})
	t.Records = list(r, r.record)
	if more {
		t.Award = r.award()
	}
	if r.bad == nil && len(t.Records) != len(t.Deliveries) {
		r.bad = errUnpaired
	}
	return t
}

func (w *writer) settle(s stream.Settle) {
	w.grow(8 * len(s.Settlements))
	w.text(s.Name)
	w.flag(s.Durable)
	w.count(len(s.Settlements))
	before := record.Offset(0)
	for _, one := range s.Settlements {
		w.number(int64(one.Offset - before))
		w.number(int64(one.Outcome))
		w.number(int64(one.Delay))
		w.text(one.Reason)
		w.number(int64(one.Count))
		before = one.Offset
	}
}

func (r *reader) settle() stream.Settle {
	at := record.Offset(0)
	return stream.Settle{Name: r.text(), Durable: r.flag(), Settlements: list(r, func() queue.Settlement {
		at += record.Offset(r.number())
		return queue.Settlement{
			Offset: at, Outcome: queue.Outcome(r.number()), Delay: time.Duration(r.number()), Reason: r.text(), Count: int(r.number()),
		}
	})}
}

func (w *writer) found(f broker.FoundRecords) {
	w.number(f.More)
	w.records(f.Records)
}

func (r *reader) found() broker.FoundRecords {
	return broker.FoundRecords{More: r.number(), Records: list(r, r.record)}
}
