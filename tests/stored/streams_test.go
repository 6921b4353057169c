//go:build node || integration

package stored

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
)

// goesOn compares the stream and its message ids, has the queue deliver what it has not done, and leaves one more record for the
// next time. Without a stream it does nothing.
func (x *Streamed) goesOn(t *testing.T, ctx context.Context, m *cluster.Member) {
	t.Helper()
	if x == nil {
		return
	}
	nc, err := nats.Connect(m.NATSAddr())
	if err != nil {
		t.Fatal(err)
	}
	defer nc.Close()
	js, err := jetstream.New(nc)
	if err != nil {
		t.Fatal(err)
	}
	s, err := js.Stream(ctx, x.Stream)
	if err != nil || s.CachedInfo().State.Msgs != uint64(len(x.Values)) {
		t.Fatalf("%+v, %v", s, err)
	}
	last := uint64(len(x.Values) + len(x.Removed))
	for sequence := uint64(1); sequence <= last; sequence++ {
		value, has := x.Values[sequence]
		got, err := s.GetMsg(ctx, sequence)
		if has && (err != nil || string(got.Data) != value) || !has && !errors.Is(err, jetstream.ErrMsgNotFound) {
			t.Errorf("sequence %d is %+v, want %q (%v)", sequence, got, value, err)
		}
		ack, err := js.Publish(ctx, x.Subject, nil, jetstream.WithMsgID(value+x.Removed[sequence]))
		if err != nil || !ack.Duplicate || ack.Sequence != sequence {
			t.Errorf("the id of sequence %d once more: %+v, %v", sequence, ack, err)
		}
	}
	x.works(t, ctx, s)
	later := fmt.Sprint("later", last)
	if ack, err := js.Publish(ctx, x.Subject, []byte(later), jetstream.WithMsgID(later)); err != nil || ack.Sequence != last+1 {
		t.Fatalf("%+v, %v", ack, err)
	}
	x.Values[last+1], x.Floor, x.Open = later, last, map[uint64]uint64{last + 1: 0}
}

func (x *Streamed) works(t *testing.T, ctx context.Context, s jetstream.Stream) {
	t.Helper()
	q, err := s.Consumer(ctx, x.Queue)
	if err != nil {
		t.Fatal(err)
	}
	// The ack floor may be anywhere among the removed records before the first that is open.
	first := slices.Min(slices.Collect(maps.Keys(x.Open)))
	is := q.CachedInfo()
	if is.AckFloor.Stream < x.Floor || is.AckFloor.Stream >= first || is.NumAckPending+int(is.NumPending) != len(x.Open) {
		t.Errorf("the queue is %+v, want the floor %d and %d to do", is, x.Floor, len(x.Open))
	}
	got := map[uint64]uint64{}
	for range x.Open {
		msg, err := q.Next()
		if err != nil {
			t.Fatal(err)
		}
		of, err := msg.Metadata()
		if err := errors.Join(err, msg.DoubleAck(ctx)); err != nil {
			t.Fatal(err)
		}
		got[of.Sequence.Stream] = of.NumDelivered - 1
	}
	if !maps.Equal(got, x.Open) {
		t.Errorf("delivered, with how often before: %v, want %v", got, x.Open)
	}
}

// goesOn has one more marker written. Without such a stream it does nothing.
func (x *Marked) goesOn(t *testing.T, ctx context.Context, m *cluster.Member) {
	t.Helper()
	if x == nil {
		return
	}
	if err := x.Expire(ctx, m); err != nil {
		t.Error(err)
	}
}
