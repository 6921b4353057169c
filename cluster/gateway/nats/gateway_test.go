package nats

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"log/slog"
	"maps"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"go.uber.org/goleak"

	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/nats/router"
	"github.com/millstream-io/millstream/proto/nats"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// pipes is a listener of net.Pipe ends. They hold nothing, so who does not read is slow at once.
type pipes struct {
	conns  chan net.Conn
	closed chan struct{}
	close  func()
}

func (p *pipes) Accept() (net.Conn, error) {
	select {
	case c := <-p.conns:
		return c, nil
	case <-p.closed:
		return nil, net.ErrClosed
	}
}

func (p *pipes) Close() error   { p.close(); return nil }
func (p *pipes) Addr() net.Addr { return &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1), Port: 1} }

// listener is one that is served until stop, or the end of the test, with what it has told its observer and its log.
type door struct {
	noopObserver
	t    testing.TB
	dial func() net.Conn
	stop func()

	requests, responses *budget.Pool

	mu     sync.Mutex
	causes map[Cause]int
	log    bytes.Buffer
}

func serveOn(t testing.TB, l net.Listener, o Options) *door {
	d := &door{t: t, causes: map[Cause]int{}}
	o = o.withDefaults()
	o.Observer, d.requests, d.responses = d, o.Requests, o.Responses
	o.Logger = slog.New(slog.NewTextHandler(&d.log, &slog.HandlerOptions{Level: slog.LevelDebug}))
	ctx, cancel := context.WithCancel(context.Background())
	var served sync.WaitGroup
	served.Go(func() { Serve(ctx, l, o) })
	d.stop = func() {
		cancel()
		if served.Wait(); d.used() != 0 {
			t.Errorf("%d bytes of the budget are not given back", d.used())
		}
	}
	t.Cleanup(d.stop)
	return d
}

func (d *door) used() int64 { return d.requests.Usage(0).Used + d.responses.Usage(0).Used }

// inBubble runs a test on a listener in fake time.
func inBubble(t *testing.T, o Options, test func(*testing.T, *door)) {
	synctest.Test(t, func(t *testing.T) { test(t, onPipes(t, o)) })
}

// onPipes serves a listener that needs no network.
func onPipes(t *testing.T, o Options) *door {
	p := &pipes{conns: make(chan net.Conn), closed: make(chan struct{})}
	p.close = sync.OnceFunc(func() { close(p.closed) })
	d := serveOn(t, p, o)
	d.dial = func() net.Conn {
		ours, theirs := net.Pipe()
		p.conns <- theirs
		return ours
	}
	return d
}

// onSockets serves a listener on loopback.
func onSockets(t testing.TB, o Options) (d *door, address string) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d = serveOn(t, l, o)
	d.dial = func() net.Conn {
		c, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		return c
	}
	return d, l.Addr().String()
}

func (d *door) Closed(c Cause) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.causes[c]++
}

// hasEnded checks, in a bubble, why connections have ended so far.
func (d *door) hasEnded(want map[Cause]int) {
	d.t.Helper()
	synctest.Wait()
	d.mu.Lock()
	defer d.mu.Unlock()
	if !maps.Equal(d.causes, want) {
		d.t.Errorf("ended: %v, want %v", d.causes, want)
	}
}

// raw is a client that speaks bytes. In what it says and expects, | stands for the end of a line.
type raw struct {
	t    testing.TB
	conn net.Conn
	in   *bufio.Reader
	info string
}

const terse = `CONNECT {"verbose":false,"pedantic":false,"headers":true,"no_responders":true,"name":"test"}|`

func (d *door) connect(first string) *raw {
	d.t.Helper()
	c := &raw{t: d.t, conn: d.dial()}
	d.t.Cleanup(func() { _ = c.conn.Close() })
	c.in = bufio.NewReaderSize(c.conn, 16)
	c.info, _ = c.in.ReadString('\n')
	if first != "" {
		c.say(first)
	}
	return c
}

// say may be cut off: what the client then reads tells why.
func (c *raw) say(text string) *raw {
	_, _ = io.WriteString(c.conn, strings.ReplaceAll(text, "|", "\r\n"))
	return c
}

func (c *raw) gets(want string) *raw {
	c.t.Helper()
	want = strings.ReplaceAll(want, "|", "\r\n")
	got := make([]byte, len(want))
	if n, err := io.ReadFull(c.in, got); string(got) != want {
		c.t.Fatalf("got %.200q, %v; want %.200q", got[:n], err, want)
	}
	return c
}

// works checks that nothing else has come, and that the connection goes on.
func (c *raw) works() *raw {
	c.t.Helper()
	return c.say("PING|").gets("PONG|")
}

func (c *raw) endsWith(want string) {
	c.t.Helper()
	if got, err := io.ReadAll(c.in); string(got) != strings.ReplaceAll(want, "|", "\r\n") || err != nil {
		c.t.Fatalf("got %.200q, %v; want %q and the end", got, err, want)
	}
}

func publish(subject string, size int) string {
	return fmt.Sprintf("PUB %s %d|%s|", subject, size, strings.Repeat("x", size))
}

func delivery(subject string, size int) string {
	return fmt.Sprintf("MSG %s 1 %d|%s|", subject, size, strings.Repeat("x", size))
}

// store is a service that takes what begins with "store" or "$JS", and answers requests at the next Flush.
type store struct {
	sender   router.Sender
	sessions atomic.Int64
}

type storeSession struct {
	*store
	client  router.Client
	answers []router.Outgoing
}

func (s *store) options() Options {
	return Options{APILevel: 3, Service: func(sender router.Sender) router.Service {
		s.sender = sender
		return s
	}}
}

func (s *store) Open(c router.Client) router.Session {
	s.sessions.Add(1)
	return &storeSession{store: s, client: c}
}

func (s *store) Close() {
	s.sender.Send([]router.Outgoing{{To: []byte("last"), Message: nats.Message{Payload: fmt.Append(nil, s.sessions.Load())}}})
}

func (s *storeSession) Publish(m *nats.Message) bool {
	switch string(m.Subject) {
	case "panic":
		panic("asked for")
	case "block":
		<-s.client.Gone()
	}
	taken := bytes.HasPrefix(m.Subject, []byte("store")) || bytes.HasPrefix(m.Subject, []byte("$JS"))
	if taken && m.Reply != nil {
		s.answers = append(s.answers, router.Outgoing{To: bytes.Clone(m.Reply), Message: nats.Message{Payload: []byte(s.client.Who().ClientID)}})
	}
	return taken
}

func (s *storeSession) Flush() {
	s.client.Send(s.answers)
	s.answers = s.answers[:0]
}

func (s *storeSession) Close() { s.sessions.Add(-1) }
