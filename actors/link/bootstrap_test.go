package link_test

import (
	"context"
	"errors"
	"io"
	"log/slog"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/millstream-io/millstream/actors/link"
	peerv1 "github.com/millstream-io/millstream/proto/peer/v1"
	"github.com/millstream-io/millstream/proto/record"
)

// host answers with its build.
type host struct {
	peerv1.UnimplementedContactServer
	build string
}

func (h host) Meet(ctx context.Context, in *peerv1.Introduction) (*peerv1.Introduction, error) {
	switch in.Build {
	case "stranger":
		return nil, errors.New("nobody knows you")
	case "slow":
		<-ctx.Done()
		return nil, ctx.Err()
	case "crash":
		panic("a bug")
	}
	return &peerv1.Introduction{Build: h.build}, nil
}

// endpoint is a Bootstrap with its log.
type endpoint struct {
	*link.Bootstrap
	log log
	l   net.Listener
}

// log has a line in each value.
type log chan string

// Write implements io.Writer.
func (l log) Write(b []byte) (int, error) {
	l <- string(b)
	return len(b), nil
}

// says waits for a line.
func (l log) says(t *testing.T, text string) {
	t.Helper()
	for late := time.After(10 * time.Second); ; {
		select {
		case line := <-l:
			if strings.Contains(line, text) {
				return
			}
		case <-late:
			t.Errorf("the log does not say %q", text)
			return
		}
	}
}

func openEndpoint(t *testing.T, secret, build string) *endpoint {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	p := &endpoint{l: l, log: make(log, 100)}
	p.Bootstrap, err = link.OpenBootstrap(link.BootstrapOptions{
		Listener: l, Secret: []byte(secret), Contact: host{build: build}, Logger: slog.New(slog.NewTextHandler(p.log, nil)),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = p.Close() })
	return p
}

func (p *endpoint) meet(ctx context.Context, address string, mine *peerv1.Introduction) (build string, err error) {
	err = p.Ask(ctx, address, func(ctx context.Context, c peerv1.ContactClient) error {
		theirs, err := c.Meet(ctx, mine)
		build = theirs.GetBuild()
		return err
	})
	return build, err
}

// Goal: a port serves bootstrap requests before it has a link, and with the link too. Method: a Bootstrap whose listener a link takes
// over, with a secret and without.
func TestBootstrapEndpoint(t *testing.T) {
	for _, secret := range []string{"", "0123456789abcdef"} {
		one, two := openEndpoint(t, secret, "one"), openEndpoint(t, secret, "two")
		ask := func() {
			t.Helper()
			if got, err := one.meet(t.Context(), two.l.Addr().String(), &peerv1.Introduction{}); got != "two" || err != nil {
				t.Fatalf("met %q, %v", got, err)
			}
		}
		ask()
		if err := two.Close(); err != nil {
			t.Fatal(err)
		}
		l, err := link.Open(link.Options{
			Cluster: "test", Member: 1, Listener: two.l, Secret: []byte(secret), Receive: func(link.Arrival) {},
			Addresses: func(context.Context, record.MemberID) ([]string, error) { return nil, nil },
			Contact:   host{build: "two"},
		})
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		ask()
		long := &peerv1.Introduction{Build: strings.Repeat("x", 100_000)}
		if _, err := one.meet(t.Context(), two.l.Addr().String(), long); err == nil || !strings.Contains(err.Error(), "at most 65536") {
			t.Errorf("a long introduction: %v", err)
		}
	}
}

// Goal: a connection that cannot work is explained in plain words, on both sides where there are two. Method: one mistake at a
// time.
func TestBootstrapEndpointRefuses(t *testing.T) {
	const right, wrong = "0123456789abcdef", "fedcba9876543210"
	locked, open := openEndpoint(t, right, "locked"), openEndpoint(t, "", "open")
	other, clients := openEndpoint(t, wrong, "other"), closing(t)
	gone, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	_ = gone.Close()
	for _, test := range []struct {
		from, to *endpoint
		address  string
		build    string
		says     string // at the client
		logs     string // at the server
	}{
		{other, locked, "", "", "cannot be spoken to: the other side", "secret"},
		{open, locked, "", "", "secret", "this node has a cluster secret"},
		{locked, open, "", "", "secret", "the other side has a cluster secret"},
		{open, open, "", "stranger", "refuses: nobody knows you", "nobody knows you"},
		{open, open, "", "crash", "refuses: the request could not be handled", "a bug"},
		{open, open, "", strings.Repeat("x", 100_000), "refuses", ""},
		{open, nil, gone.Addr().String(), "", "does not answer", ""},
		{open, nil, clients, "", "does not speak as nodes do", ""},
		{locked, nil, clients, "", "does not speak as nodes do", ""},
	} {
		address := test.address
		if test.to != nil {
			address = test.to.l.Addr().String()
		}
		_, err := test.from.meet(t.Context(), address, &peerv1.Introduction{Build: test.build})
		if err == nil || !strings.Contains(err.Error(), test.says) {
			t.Errorf("%.20s at %s: %v, not %q", test.build, address, err, test.says)
		}
		if test.logs != "" {
			test.to.log.says(t, test.logs)
		}
	}
	ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
	defer cancel()
	if _, err := open.meet(ctx, open.l.Addr().String(), &peerv1.Introduction{Build: "slow"}); !errors.Is(err, link.ErrSilent) {
		t.Errorf("nobody answered: %v", err)
	}
}

// closing is the address of a server that closes connections as soon as they say something, as the gateway for Kafka does.
func closing(t *testing.T) string {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	done := make(chan struct{})
	go func() {
		defer close(done)
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			_, _ = io.ReadFull(conn, make([]byte, 4))
			_ = conn.Close()
		}
	}()
	t.Cleanup(func() { _ = l.Close(); <-done })
	return l.Addr().String()
}

// Goal: a client of Kafka that has found the wrong port is named in the log. Method: the first bytes of a request.
func TestKafkaClient(t *testing.T) {
	for _, secret := range []string{"", "0123456789abcdef"} {
		p := openEndpoint(t, secret, "")
		conn, err := net.Dial("tcp", p.l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		if _, err := conn.Write([]byte{0, 0, 0, 20, 0, 18, 0, 3}); err != nil {
			t.Fatal(err)
		}
		_, _ = io.ReadAll(conn)
		p.log.says(t, "protocol of Kafka")
	}
}
