package main

import (
	"context"
	"errors"
	"time"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/topology"
	"github.com/millstream-io/millstream/topology/actor"
)

var notes = actor.NewType[string, string, string]("notes")

// leaveActors stops an application with a state, a request id and a distant timer; with an input, an Ask and a due timer whose handlers
// have not finished; and with an unread message.
func leaveActors(ctx context.Context, m *cluster.Member) error {
	b, waiting := topology.NewBuilder("memo"), make(chan struct{}, 3)
	defined := actor.Define(b, notes, func(c *actor.Context[string, string, string], message string) error {
		if !c.FromClient() {
			waiting <- struct{}{}
			<-c.Done()
			return c.Err()
		}
		c.State = message
		c.Reply("first reply")
		c.SetTimerAt("far", time.Date(2200, 1, 1, 0, 0, 0, 0, time.UTC), "far")
		c.SetTimer("near", 0, "timer")
		actor.Ask(c, notes, "bob", "ask", "tag")
		return nil
	}, actor.Concurrent(4), actor.Partitions(2)).Feed(topology.From(b, topology.Topic[string, string]{Name: "memos"}))
	actor.OnReply(defined, notes, func(*actor.Context[string, string, string], actor.Response[string]) error { return nil })
	topo, err := b.Build()
	if err != nil {
		return err
	}
	running, stop := context.WithCancel(ctx)
	ended := make(chan error, 1)
	go func() { ended <- m.Run(running, topo) }()
	if _, err = actor.Call(ctx, m, "memo", notes, "ada", "call", actor.RequestID("r1"), actor.WaitRunning()); err == nil {
		_, err = m.Client().Produce(ctx, client.Record{Topic: "memos", Key: []byte("cy"), Value: []byte("input")})
	}
	for i := 0; i < cap(waiting) && err == nil; i++ {
		select {
		case <-waiting:
		case <-ctx.Done():
			err = ctx.Err()
		}
	}
	stop()
	return errors.Join(err, <-ended, actor.Send(ctx, m, "memo", notes, "ada", "send"))
}
