package link

import (
	"context"
	"reflect"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/proto/record"
)

func join(items []item) mem.BufferSlice { return new(joiner).join(items) }

// samples are messages as nodes send them.
func samples() []raftpb.Message {
	return []raftpb.Message{
		{Type: raftpb.MsgHeartbeat, From: 1, To: 2, Term: 3, Commit: 4, Context: []byte("read")},
		{Type: raftpb.MsgApp, From: 1, To: 2, Term: 3, LogTerm: 3, Index: 8, Commit: 4, Entries: []raftpb.Entry{
			{Term: 3, Index: 9, Data: []byte("first")}, {Term: 3, Index: 10}, {Term: 3, Index: 11, Data: []byte("second")},
			{Term: 3, Index: 12, Type: raftpb.EntryConfChangeV2, Data: []byte{}},
		}},
		{Type: raftpb.MsgSnap, From: 1, To: 2, Snapshot: &raftpb.Snapshot{Data: []byte("table")}},
	}
}

// Goal: whatever a node sends, reading it ends, and ends the same after another trip. Method: batches as they are made here,
// changed by the fuzzer and cut in two buffers.
func FuzzDecode(f *testing.F) {
	all := []item{remoteItemOf([]byte("letter")), remoteItemOf([]byte{})}
	for _, m := range samples() {
		all = append(all, itemOf(&m))
		f.Add(join(all[len(all)-1:]).Materialize(), 10)
	}
	f.Add(join(all).Materialize(), 70)
	f.Fuzz(func(t *testing.T, b []byte, cut int) {
		cut = min(max(cut, 0), len(b))
		first, err := new(decoder).decode(mem.BufferSlice{mem.SliceBuffer(b[:cut]), mem.SliceBuffer(b[cut:])})
		if err != nil {
			return
		}
		var items []item
		for i := range first.raft {
			items = append(items, itemOf(&first.raft[i]))
		}
		for _, l := range first.letters {
			items = append(items, remoteItemOf(l))
		}
		second, err := new(decoder).decode(join(items))
		if err != nil {
			t.Fatalf("read again: %v", err)
		}
		if !reflect.DeepEqual(first.raft, second.raft) || !reflect.DeepEqual(first.letters, second.letters) {
			t.Fatalf("%+v became %+v", first, second)
		}
	})
}

// nowhere is a Carrier that reaches nobody.
type nowhere struct{}

func (nowhere) Serve(Inbound) {}
func (nowhere) Close()        {}
func (nowhere) Dial(ctx context.Context, _ record.MemberID, _ *Greeting) (Conn, *Greeting, error) {
	<-ctx.Done()
	return nil, nil, ctx.Err()
}

// Goal: no greeting brings a node down, and only the right one gets in. Method: a node with one peer, and greetings that the
// fuzzer makes.
func FuzzGreeting(f *testing.F) {
	l, err := Over(Options{Cluster: "test", Member: 1, Receive: func(Arrival) {}}, nowhere{})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(l.Close)
	l.Connect(2)
	right := &Greeting{Protocol: protocol, Cluster: "test", Member: 2, To: 1, Session: 5, Lane: 1}
	seed, err := proto.Marshal(right)
	if err != nil {
		f.Fatal(err)
	}
	f.Add(seed)
	f.Fuzz(func(t *testing.T, b []byte) {
		var g Greeting
		if proto.Unmarshal(b, &g) != nil {
			return
		}
		v, mine, err := l.(*hub).admit(&g, "fuzzer")
		if err != nil {
			return
		}
		if g.Cluster != "test" || g.Member != 2 || g.To != 1 || mine.To != 2 || mine.Session != g.Session {
			t.Fatalf("%v was let in with %v", &g, mine)
		}
		v.End(nil)
	})
}
