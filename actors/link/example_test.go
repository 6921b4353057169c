package link_test

import (
	"context"
	"fmt"
	"net"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/actors"
	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/proto/fault"
	"github.com/millstream-io/millstream/proto/record"
)

// replica prints what other replicas send it.
type replica struct{}

// Receive implements actors.Actor.
func (replica) Receive(c actors.Context, m any) {
	if m, ok := m.(raftpb.Message); ok {
		fmt.Printf("%s: %s from %d, %s\n", c.Identity().Name, m.Type, m.From, m.Entries[0].Data)
		c.Reply(nil)
	}
}

// Two nodes, each with its actors and its link. Node 1 sends an append to a replica of node 2.
func ExampleOpen() {
	listeners := map[record.MemberID]net.Listener{}
	for _, id := range []record.MemberID{1, 2} {
		listeners[id], _ = net.Listen("tcp", "127.0.0.1:0")
	}
	taken, came := make(chan struct{}), make(chan struct{}, 2)
	open := func(id record.MemberID) (*actors.System, link.Link) {
		system := actors.New(actors.Options{})
		l, err := link.Open(link.Options{
			Cluster: "example", Member: id, Secret: []byte("made by a machine"), Listener: listeners[id],
			Addresses: func(_ context.Context, id record.MemberID) ([]string, error) {
				return []string{listeners[id].Addr().String()}, nil
			},
			Receive: func(a link.Arrival) {
				r, _ := system.Lookup("replica", fmt.Sprint(a.Message.To))
				// Asked, not told: the answer comes even if the actor crashes, and the lane goes on.
				r.Ask(time.Now().Add(time.Minute), a.Message, func(any, error) {
					a.Done()
					close(taken)
				})
			},
			Lost:   func(l link.Lost) { fmt.Println("tell replica", l.From, "that", l.To, "cannot be reached") },
			Came:   func(link.Peer) { came <- struct{}{} },
			Letter: system.Letter, Gone: system.Gone,
		})
		if err != nil {
			panic(err)
		}
		system.Attach(l)
		return system, l
	}
	one, toTwo := open(1)
	two, toOne := open(2)
	defer func() { toTwo.Close(); toOne.Close(); one.Close(); two.Close() }()
	two.Register(actors.Kind{Name: "replica", New: func(actors.Identity) actors.Actor { return replica{} }})
	if _, err := two.Activate("replica", "22", 1); err != nil {
		panic(err)
	}
	toTwo.Connect(2)
	toOne.Connect(1)
	<-came
	<-came

	toTwo.Send(2, &raftpb.Message{Type: raftpb.MsgApp, From: 11, To: 22, Entries: []raftpb.Entry{
		{Index: 1, Data: []byte("records")},
	}}, false)
	<-taken

	// An actor of node 2, asked from node 1: there is none of that name.
	answer := make(chan error)
	one.On(2, "replica", "33", actors.AnyEpoch).Ask(time.Now().Add(time.Minute), nil, func(_ any, err error) { answer <- err })
	fmt.Println(fault.CodeOf(<-answer))
	// Output:
	// 22: MsgApp from 11, records
	// not leader
}
