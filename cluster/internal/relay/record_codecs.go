package relay

import (
	"fmt"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/partition/machine/group"
	"github.com/millstream-io/millstream/proto/record"
)

// headBytes estimates the size of a message without its records and names, and partBytes what each partition adds.
const (
	headBytes = 128
	partBytes = 64
)

func encodeProduce(now func() time.Time) func(any) ([]byte, error) {
	return func(m any) ([]byte, error) {
		p := m.(produce).Produce
		w := newWriter(produceBytes(p))
		w.produce(p, now())
		return w.b, nil
	}
}

func decodeProduce(now func() time.Time) func([]byte) (any, error) {
	return func(b []byte) (any, error) {
		r := reader{b: b}
		p := r.produce(now())
		return produce{p}, r.end()
	}
}

func encodeProduceWithin(now func() time.Time) func(any) ([]byte, error) {
	return func(m any) ([]byte, error) {
		p := m.(produceWithin).Produce
		w := newWriter(produceBytes(p))
		w.text(p.TransactionalID)
		enlist := int64(0)
		if p.Enlist {
			enlist = 1
		}
		w.number(enlist)
		w.produce(p, now())
		return w.b, nil
	}
}

func decodeProduceWithin(now func() time.Time) func([]byte) (any, error) {
	return func(b []byte) (any, error) {
		r := reader{b: b}
		id, enlist := r.text(), r.number() != 0
		p := r.produce(now())
		p.TransactionalID, p.Enlist = id, enlist
		return produceWithin{produce{p}}, r.end()
	}
}

func produceBytes(p broker.Produce) int {
	return headBytes + len(p.Topic) + len(p.Who.ClientID) + len(p.Who.Remote) + len(p.TransactionalID) + len(p.Frame)
}

// produce writes the frame last, including its header space: the log writes its header there, so the records are not copied
// again.
func (w *writer) produce(p broker.Produce, now time.Time) {
	w.who(p.Who)
	w.text(p.Topic)
	w.raw(p.TopicID[:])
	w.number(int64(p.Partition))
	w.number(int64(p.Acks))
	w.left(p.Deadline, now)
	w.raw(p.Frame)
}

func (r *reader) produce(now time.Time) broker.Produce {
	p := broker.Produce{Who: r.who(), Topic: r.text()}
	copy(p.TopicID[:], r.raw(len(p.TopicID)))
	p.Partition, p.Acks, p.Deadline = record.Partition(r.number()), int8(r.number()), r.left(now)
	p.Frame = r.raw(len(r.b))
	return p
}

func encodeProduced(m any) ([]byte, error) {
	p := m.(broker.Produced)
	w := &writer{b: make([]byte, 0, partBytes)}
	w.number(int64(p.Base))
	w.number(int64(p.LogStart))
	w.number(p.AppendTimeMs)
	w.err(p.Err)
	w.count(len(p.Records))
	for _, r := range p.Records {
		w.number(int64(r.Index))
		w.text(r.Message)
	}
	return w.b, nil
}

func decodeProduced(b []byte) (any, error) {
	r := reader{b: b}
	p := broker.Produced{Base: record.Offset(r.number()), LogStart: record.Offset(r.number()), AppendTimeMs: r.number(), Err: r.err()}
	for range r.count() {
		p.Records = append(p.Records, broker.BadRecord{Index: int32(r.number()), Message: r.text()})
	}
	return p, r.end()
}

// The isolation levels of a fetch. Earlier builds know the first two, and treat the third as the second.
const (
	readAll = iota
	readCommitted
	readListingAborted
)

func isolationOf(f broker.Fetch) int64 {
	switch {
	case !f.ReadCommitted:
		return readAll
	case f.ListAborted:
		return readListingAborted
	}
	return readCommitted
}

func encodeFetch(now func() time.Time) func(any) ([]byte, error) {
	return func(m any) ([]byte, error) {
		q := m.(fetch)
		w := &writer{b: make([]byte, 0, headBytes+partBytes*len(q.f.Partitions))}
		w.number(int64(q.From))
		w.number(int64(q.ID))
		w.who(q.f.Who)
		w.number(int64(q.f.MinBytes))
		w.number(int64(q.f.MaxBytes))
		w.left(q.f.Deadline, now())
		w.number(isolationOf(q.f))
		w.count(len(q.f.Partitions))
		for _, p := range q.f.Partitions {
			w.text(p.Topic)
			w.raw(p.TopicID[:])
			w.number(int64(p.Partition))
			w.number(int64(p.From))
			w.number(int64(p.Epoch))
			w.number(int64(p.LastEpoch))
			w.number(int64(p.MaxBytes))
		}
		return w.b, nil
	}
}

func decodeFetch(now func() time.Time) func([]byte) (any, error) {
	return func(b []byte) (any, error) {
		r := reader{b: b}
		q := fetch{call: call{record.MemberID(r.number()), uint64(r.number())}}
		q.f = broker.Fetch{Who: r.who(), MinBytes: int(r.number()), MaxBytes: int(r.number()), Deadline: r.left(now())}
		isolation := r.number()
		q.f.ReadCommitted, q.f.ListAborted = isolation != readAll, isolation == readListingAborted
		for range r.count() {
			p := broker.FetchPartition{Topic: r.text()}
			copy(p.TopicID[:], r.raw(len(p.TopicID)))
			p.Partition, p.From = record.Partition(r.number()), record.Offset(r.number())
			p.Epoch, p.LastEpoch = record.Epoch(r.number()), record.Epoch(r.number())
			p.MaxBytes = int(r.number())
			if r.bad != nil {
				break
			}
			q.f.Partitions = append(q.f.Partitions, p)
		}
		return q, r.end()
	}
}

// pendingEnd, as the end of a diverging epoch, marks a pending partition. None is pending before all nodes know tiered storage.
const pendingEnd = -2

// encodeFetched writes all batches after the partition headers, so that they are copied once and arrive in one buffer. Aborted
// transactions follow only if there are any.
func encodeFetched(m any) ([]byte, error) {
	f := m.(broker.Fetched)
	if f.Release != nil {
		defer f.Release()
	}
	n := headBytes
	for i := range f.Partitions {
		n += partBytes + 4*len(f.Partitions[i].Batches) + 24*len(f.Partitions[i].Aborted)
	}
	w := newWriter(n + sizeOf(f.Partitions))
	w.count(len(f.Partitions))
	for _, p := range f.Partitions {
		w.number(int64(p.HighWatermark))
		w.number(int64(p.LastStable))
		w.number(int64(p.LogStart))
		w.err(p.Err)
		diverging := broker.EpochEnd{Epoch: record.NoEpoch, End: -1}
		if p.Diverging != nil {
			diverging = *p.Diverging
		} else if p.Pending {
			diverging.End = pendingEnd
		}
		w.number(int64(diverging.Epoch))
		w.number(int64(diverging.End))
		w.count(len(p.Batches))
		for _, b := range p.Batches {
			w.number(int64(len(b)))
		}
	}
	for _, p := range f.Partitions {
		for _, b := range p.Batches {
			w.raw(b)
		}
	}
	if slices.ContainsFunc(f.Partitions, func(p broker.FetchedPartition) bool { return len(p.Aborted) > 0 }) {
		for _, p := range f.Partitions {
			w.aborted(p.Aborted)
		}
	}
	return w.b, nil
}

func (w *writer) aborted(list []record.Aborted) {
	w.count(len(list))
	for _, t := range list {
		w.number(int64(t.Producer))
		w.number(int64(t.First))
		w.number(int64(t.Last))
	}
}

func (r *reader) aborted() (list []record.Aborted) {
	for n := r.count(); n > 0 && r.bad == nil; n-- {
		list = append(list, record.Aborted{
			Producer: record.ProducerID(r.number()), First: record.Offset(r.number()), Last: record.Offset(r.number()),
		})
	}
	return list
}

func decodeFetched(b []byte) (any, error) {
	r := reader{b: b}
	f := broker.Fetched{Release: func() {}}
	var sizes []int
	for range r.count() {
		p := broker.FetchedPartition{
			HighWatermark: record.Offset(r.number()), LastStable: record.Offset(r.number()), LogStart: record.Offset(r.number()), Err: r.err(),
		}
		if d := (broker.EpochEnd{Epoch: record.Epoch(r.number()), End: record.Offset(r.number())}); d.End >= 0 {
			p.Diverging = &d
		} else {
			p.Pending = d.End == pendingEnd
		}
		n := r.count()
		for range n {
			sizes = append(sizes, int(r.number()))
		}
		if r.bad != nil {
			return nil, r.bad
		}
		if n > 0 {
			p.Batches = make([][]byte, n)
		}
		f.Partitions = append(f.Partitions, p)
	}
	for _, p := range f.Partitions {
		for i := range p.Batches {
			if sizes[0] < 0 {
				return nil, fmt.Errorf("a batch of %d bytes", sizes[0])
			}
			p.Batches[i], sizes = r.raw(sizes[0]), sizes[1:]
		}
	}
	if len(r.b) > 0 {
		for i := range f.Partitions {
			f.Partitions[i].Aborted = r.aborted()
		}
	}
	return f, r.end()
}

func encodeHeartbeat(now func() time.Time) func(any) ([]byte, error) {
	return func(m any) ([]byte, error) {
		q := m.(heartbeat)
		w := &writer{b: make([]byte, 0, headBytes)}
		w.who(q.who)
		w.text(q.group)
		w.left(q.deadline, now())
		w.text(q.beat.Who.ID)
		w.text(q.beat.Who.Instance)
		w.number(int64(q.beat.Generation))
		return w.b, nil
	}
}

func decodeHeartbeat(now func() time.Time) func([]byte) (any, error) {
	return func(b []byte) (any, error) {
		r := reader{b: b}
		q := heartbeat{who: r.who(), group: r.text(), deadline: r.left(now())}
		q.beat = group.Heartbeat{Who: group.Identity{ID: r.text(), Instance: r.text()}, Generation: int32(r.number())}
		return q, r.end()
	}
}
