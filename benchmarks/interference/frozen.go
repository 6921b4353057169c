package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/millstream-io/millstream/benchmarks/drive"
	"github.com/millstream-io/millstream/benchmarks/kafkaload"
	"github.com/millstream-io/millstream/benchmarks/measure"
	"github.com/millstream-io/millstream/cmd/millstream/load"
	"github.com/millstream-io/millstream/tests/harness"
)

const (
	frozenName      = "frozen consumers"
	undisturbedName = "undisturbed"

	backlogTopic      = "backlog"
	backlogPartitions = 32
)

// frozenSettings are those of the mode -frozen.
type frozenSettings struct {
	consumers  int
	baseline   string // a second binary, or empty
	goMemLimit string
}

// build is one of the binaries that are compared.
type build struct{ name, binary string }

// runFrozen measures each build in turns, on a new node for each figure.
func (c settings) runFrozen(w io.Writer) error {
	builds := []build{{"binary", c.binary}}
	if c.frozen.baseline != "" {
		builds = append(builds, build{"baseline", c.frozen.baseline})
	}
	out := measure.NewResults(w, fmt.Sprintf("produce latency at %d records of %d bytes a second beside %d frozen consumers, GOMEMLIMIT=%s",
		c.rate, c.value, c.frozen.consumers, c.frozen.goMemLimit), c.Dir)
	for n := range c.Repetitions {
		for _, part := range []func(*measure.Results, int, string, *harness.Process) error{c.undisturbed, c.besideFrozen} {
			for i := range builds {
				b := builds[(i+n)%len(builds)]
				if err := c.withNode(b.binary, func(p *harness.Process) error { return part(out, n, b.name+"/", p) }); err != nil {
					return fmt.Errorf("%s: %w", b.name, err)
				}
			}
		}
	}
	out.Table()
	out.Ratio("p99_ms", "binary/"+frozenName, "binary/"+quietName, "≤ 2")
	if c.frozen.baseline != "" {
		out.Ratio("p99_ms", "baseline/"+frozenName, "baseline/"+quietName, "")
		for _, rate := range []string{"rate_per_s", "consume_per_s"} {
			out.Ratio(rate, "binary/"+undisturbedName, "baseline/"+undisturbedName, "≥ 0.95")
		}
	}
	return nil
}

func (c settings) withNode(binary string, use func(*harness.Process) error) error {
	data, err := os.MkdirTemp(c.Dir, "interference-")
	if err != nil {
		return err
	}
	p, err := harness.Start(append([]string{"env", "GOMEMLIMIT=" + c.frozen.goMemLimit}, harness.NodeCommand(binary, data)...))
	if err == nil {
		err = use(p)
		p.Kill()
	}
	return errors.Join(err, os.RemoveAll(data))
}

// undisturbed writes at full speed, and reads all of it back.
func (c settings) undisturbed(out *measure.Results, n int, prefix string, p *harness.Process) error {
	node := drive.Server{Door: load.Kafka{Brokers: []string{p.Kafka}}, Pid: p.Pid(), Ordered: true}
	figures, err := drive.Produce(context.Background(), node,
		drive.Load{Producers: 1, Partitions: 1, ValueBytes: c.value, WarmUp: c.window / 10, For: c.window / 2})
	if err == nil {
		out.Add(prefix+undisturbedName, n, figures)
	}
	return err
}

// besideFrozen measures the steady load alone, and then from the moment at which the consumers send their fetches.
func (c settings) besideFrozen(out *measure.Results, n int, prefix string, p *harness.Process) error {
	if err := c.fillBacklog(p.Kafka); err != nil {
		return err
	}
	l, err := startLoad(c, p.Kafka)
	if err != nil {
		return err
	}
	<-time.After(c.window / 5) // warms up
	quiet := window{name: prefix + quietName, from: time.Now()}
	<-time.After(c.window)
	quiet.to = time.Now()

	frozen := window{name: prefix + frozenName, from: quiet.to}
	consumers, err := freeze(p.Kafka, c.frozen.consumers)
	<-time.After(c.window)
	frozen.to = time.Now()
	anonymous, memoryErr := measure.AnonymousMemory(p.Pid())
	responded, closeErr := closeFrozen(consumers) // first, because a node may acknowledge nothing until then
	frozen.figures = map[string]float64{"anon_mb": float64(anonymous) / 1e6, "consumers_with_response": float64(responded)}
	if failed := l.end(); failed != nil {
		frozen.figures["INVALID"] = 1
		out.Note("INVALID: %s: writes have failed: %.200s", frozen.name, failed)
	}
	l.report(out, n, quiet)
	l.report(out, n, frozen)
	return errors.Join(err, memoryErr, closeErr)
}

// fillBacklog creates the topics, and writes more to each partition of the backlog than a fetch takes from it.
func (c settings) fillBacklog(address string) error {
	ctx, bytes := context.Background(), 2*backlogPartitions<<20
	if c.Quick {
		bytes /= 16
	}
	err := errors.Join(kafkaload.Create(ctx, address, loadTopic, c.partitions, nil),
		kafkaload.Create(ctx, address, backlogTopic, backlogPartitions, nil))
	if err != nil {
		return err
	}
	w, err := kafkaload.NewWriter(address, backlogTopic, backlogPartitions, c.value)
	if err != nil {
		return err
	}
	defer w.Client.Close()
	return w.Write(ctx, int64(bytes/c.value))
}

// freeze connects consumers that each send one fetch with the default sizes of Kafka's clients, and read nothing.
func freeze(address string, count int) (consumers []net.Conn, err error) {
	fetch, topic := kmsg.NewPtrFetchRequest(), kmsg.FetchRequestTopic{Topic: backlogTopic}
	for i := range backlogPartitions {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = int32(i), 1<<20
		topic.Partitions = append(topic.Partitions, p)
	}
	fetch.Version, fetch.MaxWaitMillis, fetch.MinBytes, fetch.MaxBytes, fetch.Topics = 11, 500, 1, 50<<20, []kmsg.FetchRequestTopic{topic}
	request := kmsg.NewRequestFormatter(kmsg.FormatterClientID("frozen")).AppendRequest(nil, fetch, 1)
	for range count {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			return consumers, err
		}
		consumers = append(consumers, conn)
		if _, err := conn.Write(request); err != nil {
			return consumers, err
		}
	}
	return consumers, nil
}

// closeFrozen closes the consumers, and counts those to which the node has begun to respond, or which it has cut off.
func closeFrozen(consumers []net.Conn) (responded int, err error) {
	for _, conn := range consumers {
		err = errors.Join(err, conn.SetReadDeadline(time.Now().Add(10*time.Millisecond)))
		if _, readErr := conn.Read(make([]byte, 1)); !errors.Is(readErr, os.ErrDeadlineExceeded) {
			responded++
		}
	}
	for _, conn := range consumers { // only now, because each that closes makes room for the others' responses
		err = errors.Join(err, conn.Close())
	}
	return responded, err
}
