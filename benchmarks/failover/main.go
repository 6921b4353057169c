package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/server"
	"github.com/millstream-io/millstream/cmd/millstream/load"
)

type settings struct {
	measure.Settings
	rounds int           // of each client and blow; a part of them where a blow is slow
	idle   time.Duration // how long the members are left alone

	binary string
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.rounds, "rounds", 50, "how often each client loses its leader in each way; a fifth as often to a freeze")
	flag.DurationVar(&c.idle, "idle", 30*time.Second, "how long the members are left alone")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.rounds, c.idle = 1, 100*time.Millisecond
	}
	dir, remove, err := server.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	out := measure.NewResults(w, "three members, one of which goes", c.Dir)
	t, err := startTrio(c.binary, dir)
	if err != nil {
		return err
	}
	defer t.kill()
	if err := c.measure(context.Background(), out, t); err != nil {
		return err
	}
	out.Table()
	out.Bar("cpu_percent", idleName, "≤ 1.5")
	out.Bar("p50_ms", "killed/millstream", "≤ 700")
	out.Bar("p99_ms", "killed/millstream", "≤ 1500")
	out.Bar("p50_ms", "frozen/millstream", "≤ 2500")
	out.Bar("p50_ms", "handed on/millstream", "≤ 50")
	return nil
}

// idleName has 17 partitions: the metadata, and a topic of 16.
const idleName = "idle, 17 partitions"

func (c settings) measure(ctx context.Context, out *measure.Results, t *trio) error {
	kafka := load.Kafka{Brokers: t.kafka}
	if err := kafka.Create(ctx, 16, "idle"); err != nil {
		return err
	}
	idle, err := t.idle(c.idle)
	if err != nil {
		return err
	}
	out.Add(idleName, 0, idle)
	if err := kafka.Create(ctx, 1, topic); err != nil {
		return err
	}
	doors := []struct {
		name string
		load.Door
	}{{"millstream", load.GRPC{Address: strings.Join(t.grpc, ",")}}, {"franz-go", kafka}}
	for _, b := range blows {
		doors, rounds := doors, c.rounds
		if b.name == "frozen" { // franz-go waits for many seconds
			if rounds = (rounds + 4) / 5; c.Quick {
				doors = doors[:1]
			}
		}
		took := make([][]time.Duration, len(doors))
		clients := make([]load.Writer, len(doors)) // they stay: a new one pauses for longer
		for i, d := range doors {
			to, err := d.Writer(ctx, topic)
			if err != nil {
				return err
			}
			defer to.Close()
			clients[i] = to
		}
		for n := range rounds {
			for i, d := range doors {
				stood, err := t.round(ctx, b, clients[i])
				if err != nil {
					return fmt.Errorf("%s, leader %s, round %d: %w", d.name, b.name, n, err)
				}
				took[i] = append(took[i], stood)
			}
		}
		for i, d := range doors {
			out.Add(b.name+"/"+d.name, 0, figures(took[i]))
		}
	}
	return nil
}
