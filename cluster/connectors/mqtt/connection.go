package mqtt

import (
	"bufio"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net"
	"sync"
	"time"

	"github.com/eclipse/paho.golang/packets"
	"github.com/eclipse/paho.golang/paho"
	"github.com/eclipse/paho.golang/paho/session/state"

	"github.com/millstream-io/millstream/cluster/connectors/messages"
	"github.com/millstream-io/millstream/topology/connect"
)

// maxText bounds the bytes of a topic or a property.
const maxText = 65535

func keys(own ...connect.Key) []connect.Key {
	all := append([]connect.Key{
		{Name: "url", Required: true, Doc: "the broker: mqtt://host:1883, or mqtts://host:8883 with TLS"},
		{Name: "client.id", Doc: "the client ID, to which the task's number is added; millstream-NAME if not set"},
	}, own...)
	return append(all, messages.AuthKeys()...)
}

func server(c connect.Config) (messages.Server, []connect.Problem) {
	return messages.ParseServer(c, "url", c["url"],
		messages.Scheme{Name: "mqtt", Port: "1883"}, messages.Scheme{Name: "mqtts", Port: "8883", TLS: true},
		messages.Scheme{Name: "tcp", Port: "1883"}, messages.Scheme{Name: "ssl", Port: "8883", TLS: true})
}

func clientName(t connect.Task) string {
	if name := t.Config["client.id"]; name != "" {
		return name
	}
	return "millstream-" + t.Connector
}

func clientID(t connect.Task, n int) string { return fmt.Sprintf("%s-%d", clientName(t), n) }

// temporaryID returns a client ID for a check or preview, which must not take over a task's session.
func temporaryID(t connect.Task) string { return clientName(t) + "-" + rand.Text()[:8] }

// connection is a connection to a broker.
type connection struct {
	client  *paho.Client
	socket  *socket
	session *state.State
	connack *paho.Connack
}

// dial connects with the packet hello. Other goroutines call receive and lost. The error is a connect.Problem.
func dial(ctx context.Context, t connect.Task, hello paho.Connect, receive func(*paho.Publish), lost func(error)) (*connection, error) {
	s, problems := server(t.Config)
	if problems != nil {
		return nil, problems[0]
	}
	conn, err := s.Dial(ctx, t)
	if err != nil {
		return nil, connect.Problem{Key: "url", Message: err.Error()}
	}
	c := &connection{socket: &socket{Conn: conn, in: bufio.NewReader(conn), out: bufio.NewWriter(conn)}, session: state.NewInMemory()}
	c.client = paho.NewClient(paho.ClientConfig{
		Conn: c.socket, Session: unacknowledged{c.session}, AuthHandler: noExchange{}, PacketTimeout: messages.Timeout,
		OnPublishReceived: []func(paho.PublishReceived) (bool, error){func(p paho.PublishReceived) (bool, error) {
			receive(p.Packet)
			return true, nil
		}},
		OnClientError: func(err error) { lost(fmt.Errorf("the connection to %s is lost: %w", s.Address, err)) },
		OnServerDisconnect: func(d *paho.Disconnect) {
			lost(fmt.Errorf("the broker has ended the connection: %s", (&packets.Disconnect{ReasonCode: d.ReasonCode}).Reason()))
		},
	})
	hello.KeepAlive, hello.Username, hello.Password = 30, t.Config["username"], []byte(t.Config["password"])
	hello.UsernameFlag, hello.PasswordFlag = hello.Username != "", len(hello.Password) > 0
	if c.connack, err = c.client.Connect(ctx, &hello); err == nil {
		return c, nil
	}
	_ = c.session.Close()
	if c.connack == nil {
		return nil, connect.Problem{Key: "url", Message: fmt.Sprintf("%s does not answer as a broker of MQTT 5 does: %v", s.Address, err)}
	}
	key := "url"
	switch c.connack.ReasonCode {
	case packets.ConnackBadUsernameOrPassword, packets.ConnackNotAuthorized:
		key = "password"
	case packets.ConnackInvalidClientID:
		key = "client.id"
	}
	return nil, connect.Problem{Key: key, Message: "the broker refuses: " + (&packets.Connack{ReasonCode: c.connack.ReasonCode}).Reason()}
}

// connectOnce connects without reading, and leaves no session.
func connectOnce(ctx context.Context, t connect.Task, id string) (*connection, error) {
	return dial(ctx, t, paho.Connect{ClientID: id}, func(*paho.Publish) {}, func(error) {})
}

// close lets the broker close the connection, so that it has seen all acknowledgements. It waits for the client's goroutines. c
// may be nil.
func (c *connection) close() {
	if c == nil {
		return
	}
	late := time.AfterFunc(2*time.Second, func() { _ = c.socket.Close() })
	defer late.Stop()
	_, _ = (&packets.Disconnect{Properties: &packets.Properties{}}).WriteTo(c.socket) // the connection may be lost already
	<-c.client.Done()
	_ = c.session.Close()
}

func check(ctx context.Context, t connect.Task) []connect.Problem {
	c, err := connectOnce(ctx, t, temporaryID(t))
	if problem, ok := errors.AsType[connect.Problem](err); ok {
		return []connect.Problem{problem}
	}
	defer c.close()
	return c.lacksQoS()
}

func (c *connection) lacksQoS() []connect.Problem {
	if p := c.connack.Properties; p != nil && p.MaximumQoS != nil && *p.MaximumQoS == 0 {
		return connect.Problemf("url", "the broker has no QoS 1, without which messages get lost")
	}
	return nil
}

// unacknowledged is a session without automatic acknowledgements. Paho's manual mode is not used: it retains each payload,
// searches all open messages for each acknowledgement, and sends on a timer that a clean shutdown would miss.
type unacknowledged struct{ *state.State }

func (unacknowledged) Ack(*packets.Publish) error { return nil }

// noExchange is a stub for enhanced authentication, which Paho calls whenever a broker starts it.
type noExchange struct{}

func (noExchange) Authenticate(*paho.Auth) *paho.Auth {
	return &paho.Auth{Properties: &paho.AuthProperties{}}
}
func (noExchange) Authenticated() {}

// socket combines each packet into one write. Paho writes a packet in pieces between Lock and Unlock.
type socket struct {
	net.Conn
	in  *bufio.Reader
	mu  sync.Mutex
	out *bufio.Writer
}

func (s *socket) Read(p []byte) (int, error)  { return s.in.Read(p) }
func (s *socket) Write(p []byte) (int, error) { return s.out.Write(p) }

func (s *socket) Lock() {
	s.mu.Lock()
	_ = s.SetWriteDeadline(time.Now().Add(messages.Timeout)) // if it is closed, the write fails
}

func (s *socket) Unlock() {
	defer s.mu.Unlock()
	if s.out.Flush() != nil {
		_ = s.Close() // the reader reports it
	}
}
