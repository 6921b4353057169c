package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/millstream-io/millstream/benchmarks/jobs/rounds"
	"github.com/millstream-io/millstream/benchmarks/jobs/words"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/harness"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

// subject is one way to count words.
type subject struct {
	name    string
	address string
	start   rounds.Start
}

// measure runs all rounds of a subject.
func (c settings) measure(s subject, out *measure.Results) error {
	job, err := rounds.Begin(rounds.Subject{Address: s.address, Start: s.start}, c.lines, c.words)
	for n := -c.warm; n < c.Repetitions && err == nil; n++ {
		var figures map[string]float64
		if figures, err = job.Round(); err == nil && n >= 0 {
			out.Add(s.name, n, figures)
		}
	}
	if err == nil { // a round that fails stops its job
		err = job.Stop()
	}
	if err != nil {
		return fmt.Errorf("%s: %w", s.name, err)
	}
	return nil
}

func (c settings) onKafka(out *measure.Results) error {
	err := c.besideStreams(out)
	if errors.Is(err, kafkaserver.ErrMissing) {
		out.Note("left out: %v", err)
		return nil
	}
	return err
}

func (c settings) besideStreams(out *measure.Results) error {
	jars, err := kafkaserver.Jars("java", "")
	if err != nil {
		return err
	}
	java, err := rounds.CompileStreams(jars, c.dir)
	if err != nil {
		return err
	}
	k, err := kafkaserver.Launch(kafkaserver.Options{Fast: !c.Quick, Dir: c.dir})
	if err != nil {
		return err
	}
	defer k.Stop()
	out.Note("Kafka Streams and Apache Kafka %s", filepath.Base(filepath.Dir(jars)))
	for _, s := range []subject{
		{streams, k.Address, java.On(k.Address)}, // the first also warms the broker up
		c.program(onKafka, k.Address),
		{streamsNoCache, k.Address, java.On(k.Address, "statestore.cache.max.bytes=0")},
		c.program(onKafkaExact, k.Address, "-exact"),
		{streamsExact, k.Address, java.On(k.Address, "processing.guarantee=exactly_once_v2")},
	} {
		if err := c.measure(s, out); err != nil {
			return err
		}
	}
	return nil
}

func (c settings) onServer(out *measure.Results) error {
	binary, err := harness.Build(c.dir, module+"cmd/millstream")
	if err != nil {
		return err
	}
	p, err := harness.Start(harness.NodeCommand(binary, filepath.Join(c.dir, "server")))
	if err != nil {
		return err
	}
	return errors.Join(c.measure(c.program(onServer, p.Kafka), out), p.Stop())
}

// inNode runs the node in this process, so CPU time and memory cover the log, the job and the benchmark together.
func (c settings) inNode(out *measure.Results) error {
	m, err := cluster.Start(context.Background(), cluster.Config{DataDir: filepath.Join(c.dir, "member"), Kafka: "127.0.0.1:0"})
	if err != nil {
		return err
	}
	s := subject{inNode, m.KafkaAddr(), func(ctx context.Context, app string) (int, func() error, error) {
		topo, err := words.Count(app, false)
		return os.Getpid(), func() error { return m.Run(ctx, topo) }, err
	}}
	return errors.Join(c.measure(s, out), m.Close())
}

func (c settings) program(name, address string, options ...string) subject {
	return subject{name, address, func(ctx context.Context, app string) (int, func() error, error) {
		return rounds.Child(ctx, c.job, append(options, "-address", address, "-app", app, "-dir", filepath.Join(c.dir, app))...)
	}}
}
