package main

import (
	"context"
	"io"
	"math"
	"os"
	"syscall"

	"github.com/millstream-io/millstream/benchmarks/jobs/rounds"
	"github.com/millstream-io/millstream/benchmarks/jobs/words"
	"github.com/millstream-io/millstream/tests/kafkaserver"
	"github.com/millstream-io/millstream/topology"
)

// kafkaStreams counts words on Apache Kafka, for comparison with the topology and the loop on a node.
const kafkaStreams = "kafka-streams"

const wordsApp = "words"

func wordCount() (*topology.Topology, error) { return words.Count(wordsApp, false) }

// noStreams says why Kafka Streams cannot be started; it is empty where it can.
func noStreams() string {
	if _, err := kafkaserver.Jars("java", ""); err != nil {
		return err.Error()
	}
	return noApache()
}

// countWords runs one round of a subject. The first call starts the subject and warms it up; it keeps running until the run ends.
func (c settings) countWords(s peer) (map[string]float64, error) {
	if job := c.counting[s.name]; job != nil {
		return job.Round()
	}
	lines, different, warm := 200_000, 10_000, 1
	if s.name == kafkaStreams {
		warm = 2 // half a minute in which the JVM compiles
	}
	if c.Quick {
		lines, different, warm = 2000, 50, 0
	}
	subject, err := c.counter(s)
	if err != nil {
		return nil, err
	}
	var job *rounds.Job
	if _, err := c.children.begin(func() (_ func(), err error) {
		job, err = rounds.Begin(subject, lines, different)
		return func() { _ = job.Stop() }, err // its counts have been checked by then
	}); err != nil {
		return nil, err
	}
	c.counting[s.name] = job
	for range warm {
		if _, err := job.Round(); err != nil {
			return nil, err
		}
	}
	return job.Round()
}

// counter starts the server of a subject. Its CPU time and memory count with those of the job.
func (c settings) counter(s peer) (rounds.Subject, error) {
	if s.name == kafkaStreams {
		return c.streams()
	}
	p, _, err := c.launch(c.role("word-count"))
	if err != nil {
		return rounds.Subject{}, err
	}
	if s.name == loopOnMember {
		return rounds.Subject{Address: p.Kafka, App: wordsApp, Direct: true, Server: p.Pid(),
			Start: func(ctx context.Context, _ string) (int, func() error, error) {
				return rounds.Child(ctx, c.self, "word-loop", p.Kafka)
			},
		}, nil
	}
	return rounds.Subject{Address: p.Kafka, App: wordsApp, Start: func(ctx context.Context, _ string) (int, func() error, error) {
		return p.Pid(), func() error { <-ctx.Done(); return nil }, syscall.Kill(p.Pid(), syscall.SIGUSR1)
	}}, nil
}

func (c settings) streams() (rounds.Subject, error) {
	jars, err := kafkaserver.Jars("java", "")
	if err != nil {
		return rounds.Subject{}, err
	}
	var java rounds.Streams
	if _, err := c.children.begin(func() (_ func(), err error) { // javac writes into the directory of the run
		java, err = rounds.CompileStreams(jars, c.Dir)
		return func() {}, err
	}); err != nil {
		return rounds.Subject{}, err
	}
	k, err := c.apache.warm()
	if err != nil {
		return rounds.Subject{}, err
	}
	return rounds.Subject{Address: k.Address, Start: java.On(k.Address), Server: k.Pid()}, nil
}

// loopOverWords runs the hand-written loop until the standard input closes.
func loopOverWords(address string) error {
	go func() {
		_, _ = io.Copy(io.Discard, os.Stdin) // an error also ends the input
		os.Exit(0)
	}()
	return rounds.ByHand(context.Background(), address, wordsApp, wordsApp+"-lines", wordsApp+"-counts", math.MaxInt)
}
