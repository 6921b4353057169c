//go:build node || integration

package cluster

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/cluster/broker"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// Goal: a node with stale state never makes a consumer rewind: it reports neither an earlier log end, nor that the group has no
// committed offset. Method: direct requests to a follower, and to a node that was cut off before the first commit.
func TestBehind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTrio(t)
		defer w.close()
		w.writeOne()
		ctx, behind := context.Background(), w.leaderOf("t")%3+1
		client := newWire(w.dial, fmt.Sprintf("m%d:9092", behind)).client(t)
		defer client.Close()
		q := kmsg.NewPtrOffsetForLeaderEpochRequest()
		q.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{
			Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{CurrentLeaderEpoch: -1, LeaderEpoch: 2}},
		}}
		a, err := client.SeedBrokers()[0].Request(ctx, q)
		if err != nil {
			t.Fatal(err)
		}
		if p := a.(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]; p.ErrorCode != kerr.NotLeaderForPartition.Code {
			t.Errorf("a follower says that the log ends at %d: %v", p.EndOffset, kerr.ErrorForCode(p.ErrorCode))
		}
		w.cut(record.MemberID(behind), true)
		f := kmsg.NewPtrOffsetFetchRequest()
		f.Groups = []kmsg.OffsetFetchRequestGroup{{Group: "g"}}
		if a, err = client.SeedBrokers()[0].Request(ctx, f); err != nil {
			t.Fatal(err)
		}
		if g := a.(*kmsg.OffsetFetchResponse).Groups[0]; g.ErrorCode == 0 {
			t.Error("a node that knows nothing of groups says that one has no position")
		}
	})
}

// Goal: a leader that may have been replaced does not call an offset beyond its end out of range: the reader may have it from the
// next leader, and would reset its offset. Method: it is asked with its followers in reach, and in the moment in which it has
// lost them.
func TestBeyondTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTrio(t)
		defer w.close()
		w.writeOne()
		leader := w.leaderOf("t")
		fetch := func() []broker.FetchedPartition {
			got := make(chan broker.Fetched, 1)
			from := func(o record.Offset) broker.FetchPartition {
				return broker.FetchPartition{Topic: "t", From: o, MaxBytes: 1000, Epoch: record.NoEpoch, LastEpoch: record.NoEpoch}
			}
			w.member(leader).broker.Fetch(broker.Fetch{MaxBytes: 1000, Partitions: []broker.FetchPartition{from(5), from(0), from(6)}},
				func(a broker.Fetched) { got <- a })
			return (<-got).Partitions
		}
		want := func(code fault.Code) {
			t.Helper()
			if p := fetch(); fault.CodeOf(p[0].Err) != code || fault.CodeOf(p[2].Err) != code || len(p[1].Batches) != 1 {
				t.Errorf("the answer is %+v; want %s, a batch, %[2]s", p, code)
			}
		}
		want(fault.OffsetOutOfRange)
		w.cut(record.MemberID(leader), true)
		want(fault.NotLeader)
	})
}

// writeOne makes the topic t with a replica on each node, and writes a record to it.
func (w *trio) writeOne() {
	w.until("the vote of all", func() bool { return w.voters() == 3 })
	cl := newWire(w.dial, w.addresses()...).client(w.t, kgo.DefaultProduceTopic("t"))
	defer cl.Close()
	ctx := context.Background()
	if r, err := kadm.NewClient(cl).CreateTopic(ctx, 1, 3, nil, "t"); err != nil || r.Err != nil {
		w.t.Fatal(r, err)
	}
	if err := cl.ProduceSync(ctx, kgo.StringRecord("x")).FirstErr(); err != nil {
		w.t.Fatal(err)
	}
}
