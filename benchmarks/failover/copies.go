package main

import (
	"context"
	"errors"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// The names of the replication measurements.
const (
	catchUpName = "a follower catches up"
	restName    = "writer, no move"
	movingName  = "writer, during a move"
)

// copies measures how fast a follower catches up, and what a move at the default rate costs a writer.
func (c settings) copies(ctx context.Context, out *measure.Results, t *trio) error {
	cl, err := remote.Dial(ctx, strings.Join(t.GRPC[:], ","))
	if err != nil {
		return err
	}
	defer cl.Close()
	if _, err := cl.CreateTopic(ctx, client.NewTopic{Name: "behind", Partitions: 1}); err != nil {
		return err
	}
	leader, err := t.leader(ctx, "behind")
	if err != nil {
		return err
	}
	follower := (leader + 1) % len(t.Processes)
	if err := errors.Join(t.Processes[follower].Stop(), t.fill(ctx, "behind", c.megabytes)); err != nil {
		return err
	}
	began := time.Now()
	if err := t.Start(follower); err != nil {
		return err
	}
	if _, err := t.leader(ctx, "behind"); err != nil {
		return err
	}
	out.Add(catchUpName, 0, map[string]float64{"mb_per_s": float64(c.megabytes) / time.Since(began).Seconds()})
	return c.move(ctx, out, t, cl)
}

// move adds two replicas to a topic that has one, and measures a writer of another topic before and during the move.
func (c settings) move(ctx context.Context, out *measure.Results, t *trio, cl *client.Client) error {
	if _, err := cl.CreateTopic(ctx, client.NewTopic{Name: "moves", Partitions: 1, Replicas: 1}); err != nil {
		return err
	}
	if err := t.fill(ctx, "moves", c.megabytes/2); err != nil {
		return err
	}
	to, err := load.Kafka{Brokers: t.Kafka[:]}.Writer(ctx, topic)
	if err != nil {
		return err
	}
	defer to.Close()
	latencies := func(name string, while func() error) error {
		var took []time.Duration
		var writing sync.WaitGroup
		ctx, stop := context.WithCancel(ctx)
		writing.Go(func() {
			for ; ctx.Err() == nil; <-time.After(time.Millisecond) {
				if began := time.Now(); to.Put(ctx, make([]byte, 100)) == nil {
					took = append(took, time.Since(began))
				}
			}
		})
		err := while()
		stop()
		writing.Wait()
		out.Add(name, 0, figures(took))
		return err
	}
	<-time.After(c.idle / 3) // let the disk finish writing the filled topic
	if err := latencies(restName, func() error { <-time.After(c.idle); return nil }); err != nil {
		return err
	}
	return latencies(movingName, func() error {
		if err := cl.SetReplicas(ctx, "moves", 3); err != nil {
			return err
		}
		_, err := t.leader(ctx, "moves")
		return err
	})
}

// fill writes the given number of MB to a topic.
func (t *trio) fill(ctx context.Context, topic string, megabytes int) error {
	to, err := load.Kafka{Brokers: t.Kafka[:], Options: []kgo.Opt{kgo.MaxBufferedRecords(5000)}}.Writer(ctx, topic)
	if err != nil {
		return err
	}
	defer to.Close()
	failed := make(chan error, 1)
	value := make([]byte, 1000)
	for range megabytes * 1000 {
		to.Send(ctx, value, func(err error) {
			if err != nil && len(failed) == 0 { // the callbacks run on one goroutine
				failed <- err
			}
		})
	}
	if err := to.Put(ctx, value); err != nil || len(failed) == 0 {
		return err
	}
	return <-failed
}
