//go:build integration && linux

package overload

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/signal"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/millstream-io/millstream/cluster/client"
	"github.com/millstream-io/millstream/cluster/client/remote"
	"github.com/millstream-io/millstream/tests/harness"
)

var consumeFlag = flag.String("consume", "", "be the consumer `PROTOCOL,PACE,ADDRESS`; the tests start themselves with this")

const (
	slowPace   = "slow"
	frozenPace = "frozen"

	slowBytesPerSecond = 4 * mib
	freezeAfterBytes   = mib
	frozenLine         = "freezing"

	// The node cuts a frozen consumer off only if the sockets cannot hold the rest of a response.
	frozenSocketBytes = 128 << 10
	unreadFetchBytes  = 768 << 10
)

// slowAndFrozenConsumers checks that a consumer loses nothing when it is slow, or is frozen until the node has cut it off. Each is a
// process with its protocol's usual client. A frozen one stops itself with SIGSTOP in the middle of a response, as a debugger would.
// Each checks its own records, and exits with 0 when it has all.
func slowAndFrozenConsumers(s *scene) {
	self, err := os.Executable()
	s.ok(err)
	slow, frozen := map[string]*harness.Server{}, map[string]*harness.Server{}
	for name, address := range map[string]string{"kafka": s.target.Kafka(), "jetstream": s.target.NATS(), "grpc": s.target.GRPC()} {
		for pace, consumers := range map[string]map[string]*harness.Server{slowPace: slow, frozenPace: frozen} {
			cmd := exec.Command(self, "-consume", name+","+pace+","+address)
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			consumers[name] = harness.LaunchProgram(s.TB, cmd)
		}
	}
	wasCutOff := func(consumer *harness.Server) bool {
		warned := s.warnedOf()
		return slices.ContainsFunc(loopbackAddress.FindAllString(consumer.Log(), -1), func(address string) bool { return warned[address] })
	}
	pending := func(consumers map[string]*harness.Server, fact func(*harness.Server) bool) func() []string {
		return func() (names []string) {
			for name, consumer := range consumers {
				if !consumer.Running() && consumer.End() != 0 {
					s.Fatalf("the %s consumer has failed:\n%s", name, consumer.Log())
				}
				if !fact(consumer) {
					names = append(names, name)
				}
			}
			return names
		}
	}
	hasEnded := func(consumer *harness.Server) bool { return !consumer.Running() && consumer.End() == 0 }

	s.until("consumers to freeze", pending(frozen, func(c *harness.Server) bool { return strings.Contains(c.Log(), frozenLine) }))
	s.until("the log to name the frozen consumers", pending(frozen, wasCutOff))
	for _, consumer := range frozen {
		consumer.Resume()
	}
	s.until("the consumers that were frozen to read every record", pending(frozen, hasEnded))
	s.until("the slow consumers to read every record", pending(slow, hasEnded))
	for name, consumer := range slow {
		if wasCutOff(consumer) {
			s.Errorf("the %s consumer was cut off, although it was only slow", name)
		}
	}
}

// consumer is the state of a process that slowAndFrozenConsumers has started.
type consumer struct {
	pace, address string
	unread        int // it freezes in a read that leaves so many bytes of its buffer empty
	received      atomic.Int64
	freeze        sync.Once
}

func consumeInChild(arguments string) error {
	words := strings.Split(arguments, ",")
	c := &consumer{pace: words[1], address: words[2]}
	// A frozen member loses its partitions, and continues at its committed offsets.
	read := &ledger{stride: backlog.partitions, repeats: c.pace == frozenPace}
	switch words[0] {
	case "kafka":
		c.unread = unreadFetchBytes // its buffer is the rest of the response
		return errors.Join(c.overKafka(read), read.holdsExactly(backlog.records))
	case "grpc":
		return errors.Join(c.overGRPC(read), read.holdsExactly(backlog.records))
	}
	read = &ledger{repeats: true} // JetStream delivers what was not acknowledged in time again, after newer messages
	return errors.Join(c.overJetStream(read), read.holdsExactly(journal.records))
}

// dial also prints the connection's local address, by which the node's log would name it.
func (c *consumer) dial(ctx context.Context, address string) (net.Conn, error) {
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	fmt.Fprintln(os.Stderr, "connected from", conn.LocalAddr())
	if c.pace == frozenPace {
		err = conn.(*net.TCPConn).SetReadBuffer(frozenSocketBytes)
	}
	return &pacedConn{conn, c}, err
}

// tolerate returns the errors of a slow consumer. One that was frozen may be told what it has missed.
func (c *consumer) tolerate(err error) error {
	if err != nil && c.pace == frozenPace && c.received.Load() >= freezeAfterBytes {
		fmt.Fprintln(os.Stderr, "continuing after:", loopbackAddress.ReplaceAllString(err.Error(), "ADDRESS"))
		return nil
	}
	return err
}

type pacedConn struct {
	net.Conn
	consumer *consumer
}

func (p *pacedConn) Read(b []byte) (int, error) {
	c := p.consumer
	n, err := p.Conn.Read(b[:min(len(b), 128<<10)])
	if received := c.received.Add(int64(n)); c.pace == slowPace {
		pause(context.Background(), time.Duration(n)*time.Second/slowBytesPerSecond)
	} else if received >= freezeAfterBytes && len(b)-n >= c.unread {
		c.freeze.Do(func() {
			fmt.Fprintln(os.Stderr, frozenLine)
			continued := make(chan os.Signal, 1)
			signal.Notify(continued, syscall.SIGCONT)
			err = errors.Join(err, syscall.Kill(os.Getpid(), syscall.SIGSTOP))
			<-continued // this thread may run on for a moment
		})
	}
	return n, err
}

func (c *consumer) overKafka(read *ledger) error {
	options := []kgo.Opt{
		kgo.SeedBrokers(c.address), kgo.ConsumerGroup("kafka-" + c.pace), kgo.ConsumeTopics(backlog.name),
		kgo.Dialer(func(ctx context.Context, _, address string) (net.Conn, error) { return c.dial(ctx, address) }),
	}
	if c.pace == slowPace {
		options = append(options, kgo.FetchMaxBytes(12*mib)) // a response must arrive within the client's own time-out
	}
	member, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer member.Close()
	for len(read.seen) < backlog.records {
		fetches := member.PollFetches(context.Background())
		if err := c.tolerate(fetches.Err()); err != nil {
			return err
		}
		for r := range fetches.RecordsAll() {
			if err := read.add(r.Value); err != nil {
				return err
			}
		}
	}
	return nil
}

func (c *consumer) overGRPC(read *ledger) error {
	ctx := context.Background()
	connection, err := remote.Dial(ctx, c.address, remote.WithDialer(c.dial))
	if err != nil {
		return err
	}
	defer func() { _ = connection.Close() }() // the ledger decides
	// The sockets would hold all of the default prefetch, and the node would have no reason to cut the consumer off.
	member, err := connection.Group(ctx, "grpc-"+c.pace, []string{backlog.name},
		client.WithStart(client.FromEarliest()), client.WithPrefetchBytes(32*mib))
	if err != nil {
		return err
	}
	for len(read.seen) < backlog.records {
		records, err := member.Poll(ctx)
		if err := c.tolerate(err); err != nil {
			return err
		}
		for _, r := range records {
			if err := read.add(r.Value); err != nil {
				return err
			}
		}
	}
	return c.tolerate(member.Close())
}

func (c *consumer) overJetStream(read *ledger) error {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	dial := func(address string) (net.Conn, error) { return c.dial(context.Background(), address) }
	conn, err := nats.Connect(c.address, nats.SetCustomDialer(natsDialer(dial)), nats.Timeout(patience))
	if err != nil {
		return err
	}
	defer conn.Close()
	js, err := jetstream.New(conn)
	if err != nil {
		return err
	}
	const ahead = 20_000 // messages; more than the sockets hold
	durable, err := js.CreateConsumer(ctx, journal.name, jetstream.ConsumerConfig{Durable: "jetstream-" + c.pace, MaxAckPending: ahead})
	if err != nil {
		return err
	}
	messages, err := durable.Messages(jetstream.PullMaxMessages(ahead))
	if err != nil {
		return err
	}
	defer messages.Stop()
	for len(read.seen) < journal.records {
		message, err := messages.Next()
		if err == nil {
			if err := read.add(message.Data()); err != nil {
				return err
			}
			err = message.Ack()
		}
		if conn.IsClosed() || c.tolerate(err) != nil {
			return err
		}
	}
	return nil
}
