//go:build integration && linux

package overload

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"
)

// natsMessageBytes leaves room in 1 MiB for what a record has beside its value.
const natsMessageBytes = mib - 1024

var natsProtocol = protocol{
	name:  "nats",
	greet: overNATS(func(v *visitor, conn *nats.Conn) error { return echo(v, conn, filler[:10]) }),
	// Each message is delivered 16 times, which is cheaper for the test than 48 MiB of publishes.
	read: overNATS(func(v *visitor, conn *nats.Conn) error {
		for range 16 {
			if _, err := conn.Subscribe(v.name, func(*nats.Msg) {}); err != nil {
				return err
			}
		}
		if err := conn.FlushTimeout(patience); err != nil {
			return err
		}
		publish := overNATS(func(_ *visitor, publisher *nats.Conn) error {
			defer publisher.Close()
			for range 48 {
				if err := publisher.Publish(v.name, filler[:64<<10]); err != nil {
					return err
				}
				// The reset that cuts a subscriber off discards what it has not read, so the flood waits until it has stalled.
				for !v.hasStalled() && !conn.IsClosed() && pause(v.ctx, sampleEvery) {
				}
			}
			return publisher.FlushTimeout(patience)
		})
		if err := publish(v.companion()); err != nil {
			return fmt.Errorf("the publisher to a stalled subscriber: %s", err.Error()) // not wrapped: no limit excuses it
		}
		return awaitClosed(v, conn)
	}),
	largest:      overNATS(func(v *visitor, conn *nats.Conn) error { return echo(v, conn, filler[:natsMessageBytes]) }),
	largestBytes: natsMessageBytes,
	expensive:    map[string]request{"subscriptions": subscribeToEverything},
}

var jetStreamProtocol = protocol{
	name: "jetstream",
	greet: overJetStream(func(v *visitor, js jetstream.JetStream) error {
		_, err := js.Publish(v.ctx, sinkStream, filler[:10])
		return err
	}),
	read: overJetStream(func(v *visitor, js jetstream.JetStream) error {
		config := jetstream.ConsumerConfig{Name: v.name, AckPolicy: jetstream.AckNonePolicy, InactiveThreshold: clientTimeout}
		if _, err := js.CreateConsumer(v.ctx, journal.name, config); err != nil {
			return err
		}
		conn := js.Conn()
		inbox := conn.NewInbox()
		if _, err := conn.Subscribe(inbox, func(*nats.Msg) {}); err != nil {
			return err
		}
		pull := fmt.Appendf(nil, `{"batch":%d}`, journal.records)
		if err := conn.PublishRequest("$JS.API.CONSUMER.MSG.NEXT."+journal.name+"."+v.name, inbox, pull); err != nil {
			return err
		}
		return awaitClosed(v, conn)
	}),
	largest: overJetStream(func(v *visitor, js jetstream.JetStream) error {
		_, err := js.Publish(v.ctx, sinkStream, filler[:natsMessageBytes])
		return err
	}),
	largestBytes: natsMessageBytes,
	expensive: map[string]request{
		"all-subjects": overJetStream(func(v *visitor, js jetstream.JetStream) error {
			stream, err := js.Stream(v.ctx, journal.name)
			for i := 0; i < 4 && err == nil; i++ {
				var info *jetstream.StreamInfo
				if info, err = stream.Info(v.ctx, jetstream.WithSubjectFilter(">")); err == nil && len(info.State.Subjects) != journal.records {
					return fmt.Errorf("the stream lists %d subjects", len(info.State.Subjects))
				}
			}
			return err
		}),
		"last-per-subject": overJetStream(func(v *visitor, js jetstream.JetStream) error {
			for range 16 {
				_, err := js.CreateConsumer(v.ctx, journal.name, jetstream.ConsumerConfig{
					DeliverPolicy: jetstream.DeliverLastPerSubjectPolicy, FilterSubject: journal.name + ".*", InactiveThreshold: 5 * time.Second,
				})
				if err != nil {
					return err
				}
			}
			return nil
		}),
	},
}

type natsDialer func(address string) (net.Conn, error)

func (d natsDialer) Dial(_, address string) (net.Conn, error) { return d(address) }

// overNATS makes a request with nats.go, which neither reconnects nor gives up on the node.
func overNATS(use func(*visitor, *nats.Conn) error) request {
	return func(v *visitor) error {
		url := v.node.NATS()
		if v.webSocket {
			url = "ws://" + v.node.WebSocket()
		}
		conn, err := nats.Connect(url, nats.SetCustomDialer(natsDialer(v.dial)), nats.Name(v.name), nats.NoReconnect(),
			nats.Timeout(patience), nats.FlusherTimeout(time.Hour), nats.PingInterval(time.Hour),
			nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
		if err == nil {
			context.AfterFunc(v.ctx, conn.Close)
			err = use(v, conn)
		}
		var api *jetstream.APIError
		connectTimedOut := err != nil && strings.Contains(err.Error(), "Authentication Timeout") // a flood has delayed its own CONNECT
		// The status 503 without a body, as for a stream without a leader.
		unavailable := errors.Is(err, jetstream.ErrNoStreamResponse)
		full := err != nil && strings.Contains(err.Error(), "maximum connections exceeded") // Connect has no error value for it
		switch {
		case connectTimedOut, errors.Is(err, nats.ErrConnectionClosed), errors.Is(err, nats.ErrDisconnected):
			return fmt.Errorf("%w: %w", errDisconnected, err)
		case unavailable, full, errors.As(err, &api) && (api.Code == 429 || api.Code == 503):
			return fmt.Errorf("%w: %w", errRefused, err)
		}
		return err
	}
}

func overJetStream(use func(*visitor, jetstream.JetStream) error) request {
	return overNATS(func(v *visitor, conn *nats.Conn) error {
		js, err := jetstream.New(conn, jetstream.WithDefaultTimeout(time.Hour))
		if err != nil {
			return err
		}
		return use(v, js)
	})
}

// echo publishes a message, and receives it.
func echo(v *visitor, conn *nats.Conn, message []byte) error {
	subscription, err := conn.SubscribeSync(v.name)
	if err != nil {
		return err
	}
	if err := conn.Publish(v.name, message); err != nil {
		return err
	}
	_, err = subscription.NextMsgWithContext(v.ctx)
	return err
}

func awaitClosed(v *visitor, conn *nats.Conn) error {
	for !conn.IsClosed() && pause(v.ctx, 250*time.Millisecond) {
	}
	return nats.ErrConnectionClosed
}

// subscribeToEverything makes the 100,000 subscriptions that a connection may have. It speaks the protocol itself, because each would
// cost nats.go more than it costs the node.
func subscribeToEverything(v *visitor) error {
	commands := []byte("CONNECT {\"verbose\":false}\r\n")
	for i := range 100_000 {
		commands = fmt.Appendf(commands, "SUB %s.%d.*.> %d\r\n", v.name, i, i)
	}
	conn, err := v.dial(v.node.NATS())
	if err != nil {
		return err
	}
	go func() { _, _ = conn.Write(append(commands, "PING\r\n"...)) }() // it ends with the connection, and the reader sees any error
	var refusal error
	for lines := bufio.NewReader(conn); ; {
		line, err := lines.ReadString('\n')
		switch {
		case err != nil:
			return cmp.Or(refusal, err)
		case strings.HasPrefix(line, "PONG"):
			return refusal
		case strings.HasPrefix(line, "-ERR") && refusal == nil:
			if !strings.Contains(strings.ToLower(line), "subscriptions") {
				return errors.New(line)
			}
			refusal = fmt.Errorf("%w: %s", errRefused, strings.TrimSpace(line))
		}
	}
}
