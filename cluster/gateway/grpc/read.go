package grpc

import (
	"context"
	"slices"
	"time"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/cluster/gateway/internal/unsent"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
	"github.com/millstream-io/millstream/proto/api/wire"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Bounds of what one answer holds, in bytes as stored.
const (
	defaultAnswerBytes = 1 << 20
	maxAnswerBytes     = 16 << 20
	maxReadWait        = 5 * time.Minute
)

// answerBytes is the bound that a client asks for.
func answerBytes(asked uint32) int {
	if asked == 0 {
		return defaultAnswerBytes
	}
	return int(min(asked, maxAnswerBytes))
}

// read is the call Read. It does not stand in for the generated method, whose answer cannot carry batches as they are:
// door.call comes here instead.
func (s *records) read(ctx context.Context, r *apiv1.ReadRequest) (*wire.ReadAnswer, error) {
	if err := checkForm(r.Form, r.Isolation); err != nil {
		return nil, err
	}
	if err := s.d.some("partitions", len(r.Partitions)); err != nil {
		return nil, err
	}
	f, err := s.readOf(ctx, r)
	if err != nil {
		return nil, err
	}
	reader := s.d.newReader(ctx)
	got, err := s.fetchFromLeaders(ctx, reader, f)
	if err == nil && (r.MaxWaitMs == 0 || r.MinBytes == 0) && onlyPending(&got) {
		// The caller does not want to wait for new records, but expects those that exist.
		got.Release()
		f.MinBytes, f.Deadline = 1, s.d.o.Now().Add(s.d.waitWithin(f.Who, remoteReadWait))
		got, err = s.fetchOnce(ctx, reader, f)
	}
	if err != nil {
		return nil, err
	}
	return s.answerRead(ctx, r, f, got), nil
}

// remoteReadWait is how long a Read without a wait of its own waits for the object store.
const remoteReadWait = 2 * time.Second

// onlyPending reports whether a response has no batch, and some are on their way from the object store.
func onlyPending(a *broker.Fetched) bool {
	return skips(a) && slices.ContainsFunc(a.Partitions, func(p broker.FetchedPartition) bool { return p.Pending })
}

func (s *records) fetchOnce(ctx context.Context, reader *reader, f broker.Fetch) (broker.Fetched, error) {
	answer := make(chan broker.Fetched, 1)
	cancel := reader.Fetch(f, func(a broker.Fetched) { answer <- a })
	var got broker.Fetched
	waited := waits(ctx)
	select {
	case got = <-answer:
	case <-ctx.Done():
		cancel()
		(<-answer).Release() // it comes at once now
		return got, ctx.Err()
	case <-memoryOf(ctx).aborted: // see waiting.go
		cancel()
		got = <-answer
	case <-s.d.draining:
		cancel()
		got = <-answer
	}
	waited()
	return got, nil
}

// readOf is what the port is asked.
func (s *records) readOf(ctx context.Context, r *apiv1.ReadRequest) (broker.Fetch, error) {
	who := whoOf(ctx)
	wait := s.d.waitWithin(who, min(time.Duration(r.MaxWaitMs)*time.Millisecond, maxReadWait))
	f := broker.Fetch{
		Who: who, MinBytes: int(min(r.MinBytes, maxAnswerBytes)), MaxBytes: answerBytes(r.MaxBytes),
		Deadline: s.d.o.Now().Add(wait), ReadCommitted: committed(r.Isolation),
		Partitions: make([]broker.FetchPartition, len(r.Partitions)),
	}
	for i, p := range r.Partitions {
		q := broker.FetchPartition{
			Topic: p.GetTopic(), Partition: record.Partition(p.GetPartition()), From: record.Offset(p.GetOffset()),
			Epoch: record.NoEpoch, LastEpoch: record.NoEpoch, MaxBytes: answerBytes(p.GetMaxBytes()),
		}
		if id := p.GetTopicId(); len(id) > 0 {
			if len(id) != len(q.TopicID) {
				return f, fault.New(fault.InvalidRequest, "a topic id has %d bytes, not %d", len(q.TopicID), len(id))
			}
			q.TopicID = record.TopicID(id)
		}
		if p.GetMaxBytes() == 0 {
			q.MaxBytes = f.MaxBytes
		}
		f.Partitions[i] = q
	}
	return f, nil
}

// answerRead makes the answer of what was fetched. Its bytes are charged until they are sent.
func (s *records) answerRead(ctx context.Context, r *apiv1.ReadRequest, f broker.Fetch, got broker.Fetched) *wire.ReadAnswer {
	out := &wire.ReadAnswer{Response: &apiv1.ReadResponse{}, Batches: make([][][]byte, len(got.Partitions))}
	none, room := skips(&got), 0
	if r.Form != apiv1.Form_FORM_BATCHES && !none {
		room = reservePage(ctx, f.MaxBytes)
	}
	for i, p := range got.Partitions {
		res := &apiv1.ReadResult{Error: wire.ErrorOf(p.Err), Data: &apiv1.Batches{
			Topic: r.Partitions[i].GetTopic(), Partition: r.Partitions[i].GetPartition(),
			HighWatermark: int64(p.HighWatermark), LogStart: int64(p.LogStart), NextOffset: int64(f.Partitions[i].From),
		}}
		out.Response.Partitions = append(out.Response.Partitions, res)
		n := bytesOf(p.Batches)
		s.d.o.Observer.Fetched(int(n))
		if none && p.Err == nil {
			res.Data.NextOffset = int64(max(f.Partitions[i].From, unsent.Readable(&got.Partitions[i], f.ReadCommitted)))
			continue
		}
		if r.Form == apiv1.Form_FORM_BATCHES {
			out.Batches[i] = p.Batches
			res.Data.NextOffset = int64(max(f.Partitions[i].From, endOf(p.Batches)))
			continue
		}
		if room <= 0 { // records come to more than the batches that were read: the others wait for the next call
			continue
		}
		opened, err := openAll(ctx, res.Data, f.Partitions[i].From, p.Batches, room)
		room -= opened
		if err != nil {
			res.Error = wire.ErrorOf(err)
		}
	}
	out.Sent = got.Release
	return out
}

// openAll fills in the records of batches, about room bytes of them but at least one where there is any, and says what
// they come to.
func openAll(ctx context.Context, b *apiv1.Batches, from record.Offset, batches [][]byte, room int) (opened int, err error) {
	for _, raw := range batches {
		if opened > 0 && opened >= room {
			return opened, nil
		}
		o := newOpener(ctx, from)
		o.rest = raw
		list, n, err := o.records(room - opened)
		o.close()
		b.Records = append(b.Records, list...)
		opened += n
		from = o.from
		b.NextOffset = int64(from)
		if err != nil || len(o.rest) > 0 || o.open {
			return opened, err
		}
	}
	return opened, nil
}

func bytesOf(batches [][]byte) (n int64) {
	for _, b := range batches {
		n += int64(len(b))
	}
	return n
}

// endOf is the offset behind the last of some batches, which come from a log and so are whole; 0 for none.
func endOf(batches [][]byte) (end record.Offset) {
	for _, raw := range batches {
		for len(raw) > 0 {
			b, rest, err := record.Next(raw)
			if err != nil {
				return end
			}
			end, raw = b.LastOffset()+1, rest
		}
	}
	return end
}
