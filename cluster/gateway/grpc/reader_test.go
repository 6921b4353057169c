package grpc

import (
	"encoding/binary"
	"sync/atomic"
	"testing"

	"github.com/millstream-io/millstream/cluster/broker"
	apiv1 "github.com/millstream-io/millstream/proto/api/v1"
)

// fullPort is a port whose log has no end: every read is answered at once, with as much as it asks for.
type fullPort struct {
	*heldPort
	batch []byte
	asked atomic.Int64 // bytes, of the last question
	reads atomic.Int64
}

func newFullPort(t testing.TB, batchBytes int) *fullPort {
	return &fullPort{heldPort: newHeldPort(), batch: batchOf(t, make([]byte, batchBytes))}
}

func (p *fullPort) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	p.asked.Store(int64(f.MaxBytes))
	p.reads.Add(1)
	var out []byte
	for at := uint64(f.Partitions[0].From); len(out) == 0 || len(out)+len(p.batch) <= f.MaxBytes; at++ {
		n := len(out)
		out = append(out, p.batch...)
		binary.BigEndian.PutUint64(out[n:], at) // the base offset, which no checksum covers
	}
	parts := make([]broker.FetchedPartition, len(f.Partitions))
	parts[0].Batches = [][]byte{out}
	done(broker.Fetched{Partitions: parts, Release: func() {}})
	return func() {}
}

// Goal: a reader steps over offsets of which compaction has left nothing, and its client is told. Method: a log whose
// end is ahead of its last batch; a stream and a call.
func TestSkipsWhatCompactionLeft(t *testing.T) {
	port := &emptiedPort{heldPort: newHeldPort()}
	s := serve(t, port, Options{})
	c := apiv1.NewRecordsClient(s.conn)
	f, err := c.Fetch(s.ctx)
	if err == nil {
		err = f.Send(&apiv1.FetchRequest{Command: &apiv1.FetchRequest_Start{Start: &apiv1.FetchStart{
			CreditBytes: 1, Partitions: []*apiv1.FetchPartition{
				{Topic: "t", From: &apiv1.Position{At: &apiv1.Position_Offset{Offset: 3}}},
			},
		}}})
	}
	var m *apiv1.FetchResponse
	for err == nil && m.GetBatches() == nil {
		m, err = f.Recv()
	}
	if err != nil || m.GetBatches().Data.NextOffset != 42 || m.GetBatches().Size != 0 {
		t.Errorf("the stream goes on with %v, %v", m, err)
	}
	r, err := c.Read(s.ctx, &apiv1.ReadRequest{Partitions: []*apiv1.ReadPartition{{Topic: "t", Offset: 3}}})
	if err != nil || r.Partitions[0].Data.NextOffset != 42 {
		t.Errorf("the call goes on with %v, %v", r, err)
	}
	port.answer()
}

// emptiedPort is a log with nothing in front of offset 42.
type emptiedPort struct{ *heldPort }

func (p *emptiedPort) Fetch(f broker.Fetch, done func(broker.Fetched)) (cancel func()) {
	if f.Partitions[0].From >= 42 {
		return p.heldPort.Fetch(f, done)
	}
	done(broker.Fetched{Partitions: []broker.FetchedPartition{{HighWatermark: 42, LastStable: 42}}, Release: func() {}})
	return func() {}
}
