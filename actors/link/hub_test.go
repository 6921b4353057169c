package link

import (
	"context"
	"runtime"
	"slices"
	"strings"
	"testing"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/proto/record"
)

// impostor is a Carrier that leads to whoever greets so.
type impostor struct {
	nowhere
	g *Greeting
}

func (i impostor) Dial(context.Context, record.MemberID, *Greeting) (Conn, *Greeting, error) {
	return silent{}, proto.Clone(i.g).(*Greeting), nil
}

// silent is a connection that takes everything.
type silent struct{}

func (silent) Send(Lane, mem.BufferSlice) error { return nil }
func (silent) Done() <-chan struct{}            { return nil }
func (silent) Err() error                       { return nil }
func (silent) Close()                           {}

// Goal: the side that dials rejects too: a response from the wrong place gets no message. Method: one mistake at a time in a
// greeting that is right otherwise.
func TestWrongAnswers(t *testing.T) {
	for why, spoil := range map[string]func(*Greeting){
		"":                    func(*Greeting) {},
		"belongs to cluster":  func(g *Greeting) { g.Cluster = "other" },
		"answers where node":  func(g *Greeting) { g.Member = 3 },
		"has the id":          func(g *Greeting) { g.Member = 1 },
		"of the link":         func(g *Greeting) { g.Protocol = 2 },
		"works with versions": func(g *Greeting) { g.Oldest, g.Newest = 1, 1 },
		"more than 256 bytes": func(g *Greeting) { g.Build = strings.Repeat("x", 300) },
		"looks for node 7":    func(g *Greeting) { g.To = 7 },
	} {
		g := &Greeting{Protocol: protocol, Cluster: "test", Member: 2, To: 1}
		spoil(g)
		heard := make(chan error, 100)
		l, err := Over(Options{
			Cluster: "test", Member: 1, Receive: func(Arrival) {},
			Observer: Observer{Dialled: func(_ record.MemberID, err error) { heard <- err }},
		}, impostor{g: g})
		if err != nil {
			t.Fatal(err)
		}
		l.Connect(2)
		if err := <-heard; (why == "") != (err == nil) || err != nil && !strings.Contains(err.Error(), why) {
			t.Errorf("%q: %v", why, err)
		}
		l.Close()
	}
}

// slow is a connection that takes a batch when it is told to.
type slow struct {
	silent
	began chan int // messages of raft in the batch that is being sent
	next  chan struct{}
}

func (s slow) Send(_ Lane, data mem.BufferSlice) error {
	b, err := new(decoder).decode(data)
	s.began <- len(b.raft)
	<-s.next
	return err
}

// toSlow is a Carrier that leads to one.
type toSlow struct {
	impostor
	c slow
}

func (t toSlow) Dial(context.Context, record.MemberID, *Greeting) (Conn, *Greeting, error) {
	return t.c, proto.Clone(t.g).(*Greeting), nil
}

// Goal: everything that waits for a lane leaves at once, up to BatchBytes. Method: a connection that takes its time for the
// first message, while a thousand small ones and some large ones come.
func TestTogether(t *testing.T) {
	c := slow{began: make(chan int), next: make(chan struct{})}
	reached := make(chan error, 1)
	l, err := Over(Options{
		Cluster: "test", Member: 1, Receive: func(Arrival) {}, Lost: func(l Lost) { t.Errorf("lost %+v", l) },
		Observer: Observer{Dialled: func(_ record.MemberID, err error) { reached <- err }},
	}, toSlow{impostor{g: &Greeting{Protocol: protocol, Cluster: "test", Member: 2, To: 1}}, c})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	l.Connect(2)
	if err := <-reached; err != nil {
		t.Fatal(err)
	}
	for !l.(*hub).peer(2).lanes[Control].isOpen() {
		runtime.Gosched()
	}
	heartbeat := &raftpb.Message{Type: raftpb.MsgHeartbeat, From: 1, To: 2}
	l.Send(2, heartbeat, false)
	if n := <-c.began; n != 1 {
		t.Errorf("%d messages in the first batch", n)
	}
	for range 1000 {
		l.Send(2, heartbeat, false)
	}
	large := &raftpb.Message{Type: raftpb.MsgAppResp, From: 1, To: 2, Context: make([]byte, DefaultBatchBytes*2/3)}
	l.Send(2, large, false)
	l.Send(2, large, false)
	for _, want := range []int{1001, 1} {
		c.next <- struct{}{}
		if n := <-c.began; n != want {
			t.Errorf("%d messages in a batch, want %d", n, want)
		}
	}
	c.next <- struct{}{}
}

// Goal: appends of the metadata log never queue behind those of partitions. Method: send to a node that is not connected; the drop
// names the lane.
func TestUrgentReplicaUsesControlLane(t *testing.T) {
	const metadata, other = 7, 8
	var got []Lane
	l, err := Over(Options{
		Cluster: "test", Member: 1, Urgent: metadata, Receive: func(Arrival) {},
		Observer: Observer{Dropped: func(_ record.MemberID, l Lane, _ Drop) { got = append(got, l) }},
	}, nowhere{})
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	for _, from := range []uint64{metadata, other} {
		for _, bulk := range []bool{false, true} {
			l.Send(2, &raftpb.Message{Type: raftpb.MsgApp, From: from, To: 9}, bulk)
		}
	}
	if want := []Lane{Control, Control, Log, Bulk}; !slices.Equal(got, want) {
		t.Errorf("lanes %v, want %v", got, want)
	}
}
