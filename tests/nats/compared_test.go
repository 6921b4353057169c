//go:build integration

package nats

import (
	"context"
	"errors"
	"net/netip"
	"os"
	"os/exec"
	"strconv"
	"strings"
	"testing"
	"time"

	natsd "github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
	"github.com/nats-io/nats.go/jetstream"

	"github.com/millstream-io/millstream/tests/harness"
)

// clients are readers of one stream, each at another server if there are three.
type clients struct {
	*reader
	at        [3]*reader
	clustered bool
}

// compareConsumers runs each scenario on nats-server and on Millstream, alone and as a cluster. A scenario has the stream of its name.
func compareConsumers(t *testing.T, scenarios map[string]func(clients)) {
	for system, start := range map[string]func(*testing.T, int) []string{"nats-server": startNATSServers, "millstream": startNodes} {
		for _, n := range []int{1, 3} {
			t.Run(system+"-"+strconv.Itoa(n), func(t *testing.T) {
				addresses := start(t, n)
				for name, scenario := range scenarios {
					t.Run(name, func(t *testing.T) { scenario(newClients(t, addresses, name)) })
				}
			})
		}
	}
}

func newClients(t *testing.T, addresses []string, stream string) clients {
	c := clients{clustered: len(addresses) > 1}
	for i := range c.at {
		r := &reader{T: t, stream: stream}
		var err error
		r.conn, err = nats.Connect(addresses[i%len(addresses)], nats.NoReconnect())
		r.ok(err)
		t.Cleanup(r.conn.Close)
		r.js, err = jetstream.New(r.conn)
		r.ok(err)
		c.at[i] = r
	}
	c.reader = c.at[0]
	c.createStream(jetstream.StreamConfig{Name: stream, Subjects: []string{stream + ".>"}})
	return c
}

// createStream returns when every server knows the stream.
func (c clients) createStream(config jetstream.StreamConfig) (s jetstream.Stream) {
	c.Helper()
	if c.clustered {
		config.Replicas = 3
	}
	for _, r := range c.at {
		r.until("the stream is there", func() bool {
			var err error
			if s, err = r.js.Stream(r.Context(), config.Name); err != nil && r == c.reader {
				_, _ = r.js.CreateStream(r.Context(), config) // a new cluster may not be ready
			}
			return err == nil
		})
	}
	return s
}

// startNATSServers runs n of them in this process, and returns their addresses.
func startNATSServers(t *testing.T, n int) (addresses []string) {
	var routes []string
	for range n {
		routes = append(routes, harness.FreeAddress(t))
	}
	for i, route := range routes {
		o := natsd.Options{
			ServerName: "n" + strconv.Itoa(i), Host: "127.0.0.1", Port: natsd.RANDOM_PORT, NoSigs: true, NoLog: true,
			JetStream: true, StoreDir: t.TempDir(),
		}
		if n > 1 {
			o.Cluster = natsd.ClusterOpts{Name: "c", Host: o.Host, Port: int(netip.MustParseAddrPort(route).Port())}
			o.Routes = natsd.RoutesFromStr("nats://" + strings.Join(routes, ",nats://"))
		}
		s, err := natsd.NewServer(&o)
		if err != nil {
			t.Fatal(err)
		}
		s.Start()
		t.Cleanup(func() { s.Shutdown(); s.WaitForShutdown() })
		if !s.ReadyForConnections(limit) {
			t.Fatal("nats-server is not ready")
		}
		addresses = append(addresses, s.Addr().String())
	}
	return addresses
}

// awaitInfo waits until every server describes the consumer with a fact. While its leader changes, nats-server may not respond.
func (c clients) awaitInfo(what string, fact func(*jetstream.ConsumerInfo) bool) {
	c.Helper()
	for _, r := range c.at {
		r.until(what, func() bool {
			ctx, cancel := context.WithTimeout(c.Context(), time.Second)
			defer cancel()
			consumer, err := r.js.Consumer(ctx, c.stream, "c")
			return err == nil && fact(consumer.CachedInfo())
		})
	}
}

// rejected checks that err is JetStream's error with a code.
func (r *reader) rejected(err error, code jetstream.ErrorCode) {
	r.Helper()
	if e, ok := errors.AsType[*jetstream.APIError](err); !ok || e.ErrorCode != code {
		r.Fatalf("got %v, want error %d", err, code)
	}
}

// api checks that the response to a request has a text.
func (r *reader) api(subject, body, want string) {
	r.Helper()
	m, err := r.conn.Request("$JS.API."+subject, []byte(body), limit)
	if r.ok(err); !strings.Contains(string(m.Data), want) {
		r.Fatalf("%s %s: got %s, want %s", subject, body, m.Data, want)
	}
}

// command prepares the nats command for the reader's server, without the user's contexts.
func (r *reader) command(args ...string) *exec.Cmd {
	if _, err := exec.LookPath("nats"); err != nil {
		r.Skip("the nats command is not installed: .ci/install nats")
	}
	cmd := exec.CommandContext(r.Context(), "nats", append([]string{"--no-context", "--server", r.conn.ConnectedUrl()}, args...)...)
	cmd.Env = []string{"HOME=" + r.TempDir(), "PATH=" + os.Getenv("PATH")}
	return cmd
}

// run runs the nats command, and returns what it has printed.
func (r *reader) run(args ...string) string {
	r.Helper()
	out, err := r.command(args...).CombinedOutput()
	if err != nil {
		r.Fatalf("nats %s: %v\n%s", strings.Join(args, " "), err, out)
	}
	return string(out)
}

func startNodes(t *testing.T, n int) []string {
	m := newNodes(t, n)
	if err := m.found(); err != nil {
		t.Fatal(err)
	}
	return m.addresses
}
