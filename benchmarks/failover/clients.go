package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cmd/millstream/load"
)

// writer is the client interface that a round uses.
type writer interface {
	Put(ctx context.Context, value []byte) error
	Close()
}

// subject is a client with its settings.
type subject struct {
	name    string
	slow    bool // the client waits many seconds for a frozen leader
	tuned   bool // the client has the settings that docs/operate/cluster.md gives for a frozen leader
	connect func(context.Context) (writer, error)
}

func (c settings) subjects(t *trio) []subject {
	through := func(door load.Door) func(context.Context) (writer, error) {
		return func(ctx context.Context) (writer, error) { return door.Writer(ctx, topic) }
	}
	all := []subject{
		{name: "millstream", connect: through(load.GRPC{Address: strings.Join(t.GRPC[:], ",")})},
		{name: "franz-go", slow: true, connect: through(load.Kafka{Brokers: t.Kafka[:]})},
		{name: "franz-go, short timeouts", tuned: true, connect: through(load.Kafka{Brokers: t.Kafka[:], Options: []kgo.Opt{
			kgo.ProduceRequestTimeout(2 * time.Second), kgo.RequestTimeoutOverhead(2 * time.Second), kgo.DialTimeout(2 * time.Second),
			kgo.RetryTimeout(4 * time.Second), kgo.MetadataMinAge(time.Second),
		}})},
	}
	if c.python == "" {
		return all
	}
	python := func(properties ...string) func(context.Context) (writer, error) {
		return func(ctx context.Context) (writer, error) {
			return startLibrdkafka(ctx, c.python, append(properties, "bootstrap.servers="+strings.Join(t.Kafka[:], ",")))
		}
	}
	return append(all, subject{name: "librdkafka", slow: true, connect: python()}, subject{
		name: "librdkafka, short timeouts", tuned: true,
		connect: python("request.timeout.ms=2000", "socket.timeout.ms=3000", "socket.connection.setup.timeout.ms=2000"),
	})
}

// librdkafkaScript writes a record for each line of its input, and prints the error of each, or an empty line.
const librdkafkaScript = `
import sys
from confluent_kafka import Producer
p = Producer({"enable.idempotence": True, **dict(a.split("=", 1) for a in sys.argv[2:])})
for line in sys.stdin:
    p.produce(sys.argv[1], line, on_delivery=lambda err, _: print(err or "", flush=True))
    p.flush()
`

// librdkafka is a Python process with confluent-kafka.
type librdkafka struct {
	cmd *exec.Cmd
	in  io.Writer
	out *bufio.Scanner
}

func startLibrdkafka(ctx context.Context, packages string, properties []string) (*librdkafka, error) {
	python := filepath.Join(packages, "bin", "python3")
	cmd := exec.CommandContext(ctx, python, append([]string{"-c", librdkafkaScript, topic}, properties...)...)
	cmd.Env = append(os.Environ(), "PYTHONPATH="+packages)
	in, err1 := cmd.StdinPipe()
	out, err2 := cmd.StdoutPipe()
	if err := errors.Join(err1, err2, cmd.Start()); err != nil {
		return nil, fmt.Errorf("start python3: %w", err)
	}
	return &librdkafka{cmd, in, bufio.NewScanner(out)}, nil
}

func (l *librdkafka) Put(_ context.Context, value []byte) error {
	if _, err := fmt.Fprintf(l.in, "%s\n", value); err != nil || !l.out.Scan() {
		return errors.New("python3 has ended: is confluent-kafka in the folder of -librdkafka?")
	}
	if l.out.Text() != "" {
		return errors.New(l.out.Text())
	}
	return nil
}

func (l *librdkafka) Close() {
	_ = l.cmd.Process.Kill() // it may have ended
	_ = l.cmd.Wait()
}
