package main

import (
	"context"
	"flag"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/harness"
)

type settings struct {
	measure.Settings
	rounds    int           // for each client and failure; fewer for a slow failure
	idle      time.Duration // how long the idle nodes are measured
	rest      time.Duration // between two rounds
	megabytes int           // that a follower has to catch up with
	python    string        // a folder of Python packages with confluent-kafka; empty leaves librdkafka out
	only      string        // the name of a failure; empty for all

	binary string
}

func main() {
	var c settings
	c.Register(flag.CommandLine)
	flag.IntVar(&c.rounds, "rounds", 20, "how often each client loses its leader in each way; a fifth as often to a freeze")
	flag.DurationVar(&c.idle, "idle", 30*time.Second, "how long the idle nodes are measured")
	flag.DurationVar(&c.rest, "rest", 11*time.Second, "time before each round: franz-go asks for metadata at most every 5 s")
	flag.StringVar(&c.only, "only", "", "measure the pauses of one `failure` only, such as killed")
	flag.IntVar(&c.megabytes, "megabytes", 1000, "how far a follower is behind; half as much is moved")
	flag.StringVar(&c.python, "librdkafka", "", "`folder` with confluent-kafka and bin/python3, such as $FOREIGN_CLIENTS/python")
	measure.Main(func(out io.Writer) error { return run(c, out) })
}

func run(c settings, w io.Writer) error {
	restore, err := c.Prepare()
	if err != nil {
		return err
	}
	defer restore()
	if c.Quick {
		c.rounds, c.idle, c.rest, c.megabytes = 1, 100*time.Millisecond, 0, 10
	}
	dir, remove, err := harness.Scratch(c.Dir, &c.binary)
	if err != nil {
		return err
	}
	defer remove()
	out := measure.NewResults(w, "three nodes, one of which fails", c.Dir)
	t, err := startTrio(c.binary, dir)
	if err != nil {
		return err
	}
	defer t.close()
	if err := c.measure(context.Background(), out, t); err != nil {
		return err
	}
	out.Table()
	out.Bar("cpu_percent", idleName, "≤ 1.5")
	out.Bar("p50_ms", "killed/millstream", "≤ 700")
	out.Bar("p99_ms", "killed/millstream", "≤ 1500")
	out.Bar("p50_ms", "frozen/millstream", "≤ 2500")
	out.Bar("p50_ms", "handed on/millstream", "≤ 50")
	out.Bar("most_ms", "stopped/franz-go", "≤ 1000")
	out.Bar("p90_ms", "killed/franz-go", "≤ 1500")
	out.Bar("mb_per_s", catchUpName, "≥ 150")
	out.Ratio("p99_ms", movingName, restName, "≤ 1.5")
	return nil
}

// idleName has 17 partitions: the metadata, and a topic of 16.
const idleName = "idle, 17 partitions"

func (c settings) measure(ctx context.Context, out *measure.Results, t *trio) error {
	kafka := load.Kafka{Brokers: t.Kafka[:]}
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
	for _, b := range failures {
		if b.name == c.only {
			return c.pauses(ctx, out, t, b)
		}
	}
	for _, b := range failures {
		if err := c.pauses(ctx, out, t, b); err != nil {
			return err
		}
	}
	return c.copies(ctx, out, t)
}

// pauses measures how long each client stalls on one kind of failure.
func (c settings) pauses(ctx context.Context, out *measure.Results, t *trio, b failure) error {
	rounds, frozen := c.rounds, b.name == "frozen"
	if frozen {
		rounds = (rounds + 4) / 5
	}
	subjects := slices.DeleteFunc(c.subjects(t), func(s subject) bool { return !frozen && s.tuned || frozen && s.slow && c.Quick })
	clients, took := make([]writer, len(subjects)), make([][]time.Duration, len(subjects))
	for i, s := range subjects {
		to, err := s.connect(ctx) // reused across rounds: a new client stalls for longer
		if err != nil {
			return err
		}
		defer to.Close()
		clients[i] = to
		if to.Put(ctx, make([]byte, 100)) != nil {
			return fmt.Errorf("%s cannot write", s.name)
		}
	}
	for n := range rounds {
		<-time.After(c.rest)
		stood, err := t.round(ctx, b, clients)
		if err != nil {
			return fmt.Errorf("leader %s, round %d: %w", b.name, n, err)
		}
		for i := range stood {
			took[i] = append(took[i], stood[i])
		}
	}
	for i, s := range subjects {
		out.Add(b.name+"/"+s.name, 0, figures(took[i]))
	}
	return nil
}
