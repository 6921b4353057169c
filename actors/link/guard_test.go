package link_test

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"log/slog"
	"net"
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	rpc "google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"github.com/millstream-io/millstream/actors/link"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// door is the listener of a link, which clients other than links connect to.
type door struct {
	link.Link
	address string
	gone    chan error

	mu  sync.Mutex
	log strings.Builder
}

// Write implements io.Writer.
func (d *door) Write(b []byte) (int, error) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.log.Write(b)
}

func (d *door) text() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.log.String()
}

func openDoor(t *testing.T, secret string) *door {
	t.Helper()
	return openDoorWith(t, link.Open, secret)
}

func openDoorWith(t *testing.T, open opener, secret string) *door {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	d := &door{address: l.Addr().String(), gone: make(chan error, 10)}
	d.Link, err = open(link.Options{
		Cluster: "test", Member: 1, Listener: l, Secret: []byte(secret), Receive: func(link.Arrival) {},
		Addresses: func(context.Context, record.MemberID) ([]string, error) { return nil, nil },
		Logger:    slog.New(slog.NewTextHandler(d, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(d.Close)
	d.Connect(2)
	return d
}

// Goal: a batch that cannot be read ends its connection with the reason, and the next visitor is served. Method: a client of gRPC
// that greets as a node does, and then sends a message that only raft itself may make.
func TestBadBatch(t *testing.T) {
	d := openDoor(t, "")
	conn, err := rpc.NewClient(d.address, rpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for range 2 {
		stream, err := peerv1.NewLinkClient(conn).Carry(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		greeting := &peerv1.Greeting{Protocol: 1, Cluster: "test", Member: 2, To: 1, Session: 1}
		if err := stream.Send(&peerv1.Batch{Greeting: greeting}); err != nil {
			t.Fatal(err)
		}
		if g, err := stream.Recv(); err != nil || g.Member != 1 {
			t.Fatalf("greeted by %v, %v", g, err)
		}
		if err := stream.Send(&peerv1.Batch{Raft: [][]byte{{8, 0}}}); err != nil { // MsgHup
			t.Fatal(err)
		}
		if _, err := stream.Recv(); err == nil || !strings.Contains(err.Error(), "type 0") {
			t.Fatalf("ended with %v", err)
		}
	}
	if !strings.Contains(d.text(), "link ended by a bad message") {
		t.Errorf("log:\n%s", d.text())
	}
}

// frame is a frame of a lane as the design describes it.
func frame(kind byte, payload string) string {
	return string(binary.BigEndian.AppendUint32([]byte{kind}, uint32(len(payload)))) + payload
}

// say sends bytes to the listener, and returns all that comes back until the listener closes the connection.
func (d *door) say(t *testing.T, said string) string {
	t.Helper()
	conn, err := net.Dial("tcp", d.address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	_, err = io.WriteString(conn, said)
	if err := errors.Join(err, conn.SetReadDeadline(time.Now().Add(20*time.Second))); err != nil {
		t.Fatal(err)
	}
	answer, err := io.ReadAll(conn)
	if errors.Is(err, os.ErrDeadlineExceeded) {
		t.Errorf("the connection goes on after %q", said)
	}
	return string(answer)
}

// Goal: a frame that cannot be read ends its connection with the reason, and so does silence, before the greeting or after it; the next
// visitor is served. Method: plain TCP, one mistake at a time.
func TestBadFrames(t *testing.T) {
	t.Parallel()
	d := openDoorWith(t, func(o link.Options) (link.Link, error) {
		o.DialTimeout = time.Second
		o.Receive = func(a link.Arrival) { t.Errorf("%v was heard", a.Message) }
		return link.OpenHasty(o)
	}, "")
	var session uint64 // a connection that joined the session before it would get the reason for which that ends
	greeting := func(cluster string) string {
		session++
		b, err := proto.Marshal(&peerv1.Greeting{Protocol: 1, Cluster: cluster, Member: 2, To: 1, Session: session})
		if err != nil {
			t.Fatal(err)
		}
		return frame(0xf1, string(b))
	}
	hello, vote := func() string { return greeting("test") }, "\x12\x02\x08\x05"
	for _, test := range []struct{ said, why string }{
		{"\xf1\xff\xff\xff\xff", "has 4294967295 bytes, 0 to 65536 are read"},
		{frame(0xf1, "\xff"), "read a greeting"},
		{greeting("other") + frame(0xf2, vote), "belongs to cluster"},
		{hello() + "\xf2\x7f\xff\xff\xff", "has 2147483647 bytes"},
		{hello() + frame(0xf2, vote+"\x12\x02\x08\x00"), "type 0"},
		{hello() + frame(0xf2, "\x22\x7f"), "ends too early"},
		{hello() + frame(0x42, ""), "not known"},
		{hello() + frame(0xf3, "x"), "0 to 0 are read"},
		{hello() + hello(), "not expected"},
		{hello() + frame(0xf2, vote+vote)[:10], "has sent nothing"},
		{hello()[:7], ""},
	} {
		if answer := d.say(t, test.said); !strings.Contains(answer, test.why) {
			t.Errorf("%q gets %q, not %q", test.said, answer, test.why)
		}
	}
	if text := d.text(); strings.Count(text, "link ended by a bad message") != 6 || strings.Count(text, "link refused") != 3 {
		t.Errorf("log:\n%s", text)
	}
	if answer := openDoor(t, formerSecret).say(t, hello()); len(answer) > 7 {
		t.Errorf("a greeting without TLS gets %q", answer)
	}
}

// Goal: whoever speaks no TLS, or TLS without the secret, gets nothing from a node that has one. Method: plain bytes, and a
// handshake with a certificate of nobody.
func TestIntruders(t *testing.T) { overBoth(t, intruders) }

func intruders(t *testing.T, open opener) {
	d := openDoorWith(t, open, "0123456789abcdef")
	conn, err := net.Dial("tcp", d.address)
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	if _, err := conn.Write([]byte("GET / HTTP/1.1\r\n\r\n")); err != nil {
		t.Fatal(err)
	}
	if err := conn.SetReadDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	if answer, _ := io.ReadAll(conn); len(answer) > 7 {
		t.Errorf("plain bytes get %q", answer)
	}
	c, err := tls.Dial("tcp", d.address, &tls.Config{InsecureSkipVerify: true, NextProtos: []string{"millstream-lane/1", "h2"}})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Read(make([]byte, 1)); err == nil {
		t.Error("a client without a certificate is served")
	}
}

// Goal: connections that never begin do not hold up Close. Method: one that says nothing, one that says a little.
func TestCloseWithSilentVisitors(t *testing.T) { overBoth(t, closeWithSilentVisitors) }

func closeWithSilentVisitors(t *testing.T, open opener) {
	for _, secret := range []string{"", "0123456789abcdef"} {
		d := openDoorWith(t, open, secret)
		for _, said := range []string{"", "P", "\x16", "\xf1"} {
			conn, err := net.Dial("tcp", d.address)
			if err != nil {
				t.Fatal(err)
			}
			defer conn.Close()
			if _, err := conn.Write([]byte(said)); err != nil {
				t.Fatal(err)
			}
		}
		begun := time.Now()
		d.Close()
		if took := time.Since(begun); took > 2*time.Second {
			t.Errorf("took %s", took)
		}
	}
}

// Goal: a link that others could reach without a secret is not opened, nor one with a secret that can be guessed. Method:
// a listener that says to be on a network; short secrets.
func TestOpenRefuses(t *testing.T) {
	o := link.Options{
		Cluster: "test", Member: 1, Receive: func(link.Arrival) {},
		Addresses: func(context.Context, record.MemberID) ([]string, error) { return nil, nil },
	}
	for name, test := range map[string]struct {
		ip     net.IP
		secret string
		why    string
	}{
		"no secret":     {net.IPv4(192, 0, 2, 1), "", "needs a cluster secret"},
		"every address": {net.IPv4zero, "", "needs a cluster secret"},
		"short secret":  {net.IPv4(127, 0, 0, 1), "secret", "at least 16"},
	} {
		l := &elsewhere{ip: test.ip}
		o.Listener, o.Secret = l, []byte(test.secret)
		if _, err := link.Open(o); err == nil || !strings.Contains(err.Error(), test.why) {
			t.Errorf("%s: %v", name, err)
		}
		if !l.closed {
			t.Errorf("%s: the listener is left open", name)
		}
	}
}

// elsewhere is a listener that only has an address.
type elsewhere struct {
	net.Listener
	ip     net.IP
	closed bool
}

func (l *elsewhere) Addr() net.Addr { return &net.TCPAddr{IP: l.ip, Port: 7080} }
func (l *elsewhere) Close() error   { l.closed = true; return nil }
