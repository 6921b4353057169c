//go:build node || integration

package jetstream_test

import (
	"bufio"
	"fmt"
	"log/slog"
	"net"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	js "github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/cluster"
	"github.com/millstream-io/millstream/cluster/clustertest"
)

// Goal: consumers that do not read keep no other from its messages, and lose none. Method: on a node with 32 MiB for responses, 40 pull
// and push consumers freeze with 320 MB to read, beside a frozen subscriber to everything. A consumer then reads the stream, in order, and
// one of the frozen ones continues on a new connection.
func TestFrozenConsumers(t *testing.T) {
	const messages = 20
	config := cluster.Config{DataDir: t.TempDir(), NATS: "127.0.0.1:0", RequestBytes: 64 << 20, Logger: slog.New(slog.DiscardHandler)}
	m := clustertest.Start(t, config)
	defer func() { succeed(t, m.Close()) }() // before the cleanups close the frozen connections
	nc, err := nats.Connect(m.NATSAddr(), nats.Timeout(longWait))
	succeed(t, err)
	defer nc.Close()
	api, err := js.New(nc, js.WithDefaultTimeout(longWait))
	succeed(t, err)
	s, err := api.CreateStream(t.Context(), js.StreamConfig{Name: "S", Subjects: []string{"s"}})
	succeed(t, err)
	for i := range messages {
		_, err := api.Publish(t.Context(), "s", make([]byte, []int{800_000, 100}[i%2]))
		succeed(t, err)
	}
	freeze := func(operations string) net.Conn {
		c, err := net.Dial("tcp", m.NATSAddr())
		succeed(t, err)
		t.Cleanup(func() { _ = c.Close() })
		_, err = bufio.NewReader(c).ReadString('\n')
		succeed(t, err)
		_, err = fmt.Fprintf(c, "CONNECT {\"verbose\":false,\"headers\":true}\r\n%s", operations)
		succeed(t, err)
		return c
	}
	freeze("SUB > 1\r\n")
	for i := range 39 {
		c := js.ConsumerConfig{Durable: fmt.Sprint("c", i)}
		if i%2 == 0 {
			_, err = s.CreateConsumer(t.Context(), c)
			freeze(fmt.Sprintf("SUB to.%d 1\r\nPUB $JS.API.CONSUMER.MSG.NEXT.S.c%[1]d to.%[1]d 3\r\n100\r\n", i))
		} else {
			c.DeliverSubject = fmt.Sprint("to.", i)
			_, err = s.CreatePushConsumer(t.Context(), c)
			freeze(fmt.Sprintf("SUB to.%d 1\r\n", i))
		}
		succeed(t, err)
	}
	continues, err := s.CreateConsumer(t.Context(), js.ConsumerConfig{Durable: "continues", AckWait: time.Second})
	succeed(t, err)
	frozen := freeze("SUB own 1\r\nPUB $JS.API.CONSUMER.MSG.NEXT.S.continues own 3\r\n100\r\n")

	read := func(c js.Consumer, ordered bool) {
		all, err := c.Messages()
		succeed(t, err)
		defer all.Stop()
		for seen := map[uint64]bool{}; len(seen) < messages; {
			msg, err := all.Next(js.NextMaxWait(longWait))
			succeed(t, err)
			meta, err := msg.Metadata()
			succeed(t, err)
			if seen[meta.Sequence.Stream] = true; ordered && meta.Sequence.Stream != uint64(len(seen)) {
				t.Fatalf("message %d is number %d", meta.Sequence.Stream, len(seen))
			}
			succeed(t, msg.Ack())
		}
	}
	healthy, err := s.CreateConsumer(t.Context(), js.ConsumerConfig{Durable: "healthy", AckWait: time.Hour})
	succeed(t, err)
	read(healthy, true)
	succeed(t, frozen.Close())
	read(continues, false)
}
