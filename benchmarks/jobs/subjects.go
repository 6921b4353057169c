package main

import (
	"context"
	_ "embed" // the job in Java
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/millstream-io/millstream/benchmarks/jobs/words"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/benchmarks/server"
	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/tests/kafkaserver"
)

//go:embed Words.java
var javaSource []byte

// subject is one way to count words.
type subject struct {
	name    string
	address string

	// start runs the application until ctx ends. It returns its process, and what waits for its end.
	start func(ctx context.Context, app string) (pid int, wait func() error, err error)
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
	source := filepath.Join(c.dir, "Words.java")
	if err := os.WriteFile(source, javaSource, 0o600); err != nil {
		return err
	}
	if said, err := exec.Command("javac", "-cp", jars, source).CombinedOutput(); err != nil {
		return fmt.Errorf("javac: %w\n%s", err, said)
	}
	k, err := kafkaserver.Launch(kafkaserver.Options{Fast: !c.Quick, Dir: c.dir})
	if err != nil {
		return err
	}
	defer k.Stop()
	out.Note("Kafka Streams and Apache Kafka %s", filepath.Base(filepath.Dir(jars)))
	for _, s := range []subject{
		c.streams(streams, k.Address, jars), // the first also warms the broker up
		c.program(onKafka, k.Address),
		c.streams(streamsNoCache, k.Address, jars, "statestore.cache.max.bytes=0"),
		c.program(onKafkaExact, k.Address, "-exact"),
		c.streams(streamsExact, k.Address, jars, "processing.guarantee=exactly_once_v2"),
	} {
		if err := c.measure(s, out); err != nil {
			return err
		}
	}
	return nil
}

func (c settings) onServer(out *measure.Results) error {
	binary, err := server.Build(c.dir, module+"cmd/millstream")
	if err != nil {
		return err
	}
	p, err := server.Start(server.Member(binary, filepath.Join(c.dir, "server")))
	if err != nil {
		return err
	}
	return errors.Join(c.measure(c.program(onServer, p.Kafka), out), p.Stop())
}

// inMember has its member in this process, whose processor time and memory are then those of log, job and measuring together.
func (c settings) inMember(out *measure.Results) error {
	m, err := cluster.Start(context.Background(), cluster.Config{DataDir: filepath.Join(c.dir, "member"), Kafka: "127.0.0.1:0"})
	if err != nil {
		return err
	}
	s := subject{inMember, m.KafkaAddr(), func(ctx context.Context, app string) (int, func() error, error) {
		topo, err := words.Count(app, false)
		return os.Getpid(), func() error { return m.Run(ctx, topo) }, err
	}}
	return errors.Join(c.measure(s, out), m.Close())
}

func (c settings) program(name, address string, options ...string) subject {
	return subject{name, address, func(ctx context.Context, app string) (int, func() error, error) {
		return child(ctx, c.job, append(options, "-address", address, "-app", app, "-dir", filepath.Join(c.dir, app))...)
	}}
}

func (c settings) streams(name, address, jars string, properties ...string) subject {
	return subject{name, address, func(ctx context.Context, app string) (int, func() error, error) {
		return child(ctx, "java", append([]string{
			"-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", jars + string(os.PathListSeparator) + c.dir, "Words",
			"application.id=" + app, "bootstrap.servers=" + address, "state.dir=" + filepath.Join(c.dir, app), "commit.interval.ms=100",
			"consumer.isolation.level=read_committed", fmt.Sprint("num.stream.threads=", runtime.NumCPU()),
		}, properties...)...)
	}}
}

// child starts a program that ends when its standard input closes.
func child(ctx context.Context, program string, args ...string) (pid int, wait func() error, err error) {
	cmd := exec.CommandContext(ctx, program, args...)
	var log strings.Builder
	input, err := cmd.StdinPipe()
	if err != nil {
		return 0, nil, err
	}
	cmd.Stderr, cmd.Cancel, cmd.WaitDelay = &log, input.Close, time.Minute
	if err := cmd.Start(); err != nil {
		return 0, nil, err
	}
	return cmd.Process.Pid, func() error {
		if err := cmd.Wait(); cmd.ProcessState == nil || !cmd.ProcessState.Success() {
			return fmt.Errorf("%s: %w\n%s", program, err, &log)
		}
		return nil
	}, nil
}
