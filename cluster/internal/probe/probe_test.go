package probe

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/millstream-io/millstream/cluster/caller"
	"github.com/millstream-io/millstream/cluster/gateway/budget"
	"github.com/millstream-io/millstream/cluster/gateway/listener"
)

// The tests of package cluster probe the real gateways. Those here have the listeners that fail.

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func listen(t *testing.T, network, address string) net.Listener {
	l, err := net.Listen(network, address)
	check(t, err)
	t.Cleanup(func() { listener.Close(l) })
	return l
}

// accept runs handle for each connection of l, and then closes the connection.
func accept(t *testing.T, l net.Listener, handle func(net.Conn)) {
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		listener.Accept(t.Context(), l, func(c net.Conn) {
			running.Go(func() {
				defer listener.Abort(c)
				handle(c)
			})
		}, func(error, time.Duration) {})
	})
}

func answerHTTP(c net.Conn) {
	_, _ = io.WriteString(c, "HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n") // the probe notices a failure
	_, _ = io.Copy(io.Discard, c)
}

// once checks the only subject of a prober.
func once(ctx context.Context, p *Prober) (Problem, bool) { return p.subjects[0].check(ctx) }

func quiet() *Prober { return New(slog.New(slog.DiscardHandler)) }

// Goal: a status changes only after enough rounds in a row. Method: results as x for a failure, and the status after each.
func TestStreak(t *testing.T) {
	for results, want := range map[string]string{"x.xx.xx.": "........", "xxxx": "..XX", "xxx.x..x": "..XXXX.."} {
		var s streak
		got := ""
		for _, r := range results {
			s.step(r == 'x', listenerRounds)
			got += map[bool]string{true: "X", false: "."}[s.failing]
		}
		if got != want {
			t.Errorf("%s gives %s, want %s", results, got, want)
		}
	}
}

// Goal: every protocol's probe fails at a listener that hangs, hangs up, or speaks nonsense. Method: such servers on real sockets; the
// one that hangs ends the probe's time once it has a request.
func TestSickListeners(t *testing.T) {
	for _, protocol := range []Protocol{Kafka, GRPC, NATS, HTTP, Postgres} {
		for name, want := range map[string]string{"hangs": "does not answer within 5s", "hangs up": "does not answer", "nonsense": "the "} {
			ctx, timeUp := context.WithCancel(t.Context())
			p, l := quiet(), listen(t, "tcp", "127.0.0.1:0")
			p.AddListener(protocol, "", l, listener.Security{})
			accept(t, l, func(c net.Conn) {
				switch name {
				case "hangs":
					if protocol.name == NATS.name { // its server speaks first
						_, _ = io.WriteString(c, "INFO {}\r\n")
					}
					_, _ = c.Read(make([]byte, 1))
					timeUp()
					_, _ = io.Copy(io.Discard, c) // until the probe gives up
				case "nonsense":
					_, _ = c.Write(bytes.Repeat([]byte("nonsense\n"), 9))
				}
			})
			problem, answered := once(ctx, p)
			timeUp()
			if answered || !strings.Contains(problem.Cause, want) || !strings.Contains(problem.Cause, protocol.title) || problem.Remedy == "" {
				t.Errorf("%s %s: %+v, answered %v", protocol.name, name, problem, answered)
			}
		}
	}
}

// Goal: a wildcard address is reached over loopback, and a closed listener is sick. Method: a socket for both families, and one for IPv4.
func TestWildcardAndClosed(t *testing.T) {
	for _, network := range []string{"tcp", "tcp4"} {
		p, l := quiet(), listen(t, network, ":0")
		p.AddListener(HTTP, "", l, listener.Security{})
		accept(t, l, answerHTTP)
		if problem, answered := once(t.Context(), p); !answered {
			t.Errorf("%s: %+v", network, problem)
		}
		listener.Close(l)
		if problem, _ := once(t.Context(), p); !strings.Contains(problem.Cause, "is closed") {
			t.Errorf("%s, closed: %+v", network, problem)
		}
	}
}

// Goal: the address of a listener that is no plain socket is never dialled, and it is not sick. Method: a wrapper of a socket that would
// answer; the socket itself is the control.
func TestOnlySocketsAreDialled(t *testing.T) {
	socket := listen(t, "tcp", "127.0.0.1:0")
	accept(t, socket, answerHTTP)
	for l, want := range map[net.Listener]bool{socket: true, struct{ net.Listener }{socket}: false} {
		p := quiet()
		p.AddListener(HTTP, "", l, listener.Security{})
		if problem, answered := once(t.Context(), p); problem != (Problem{}) || answered != want {
			t.Errorf("%T: %+v, answered %v", l, problem, answered)
		}
	}
}

// Goal: a full listener is sick, unless one client elsewhere has filled it and gives way to all others. Method: a real limit of two
// slots, which this test takes; then other occupancies.
func TestSlots(t *testing.T) {
	p, l := quiet(), listen(t, "tcp", "127.0.0.1:0")
	limited := listener.Limit(l, listener.Limits{Security: p.AddListener(Kafka, "outside", l, listener.Security{}), Connections: 2})
	for range 2 {
		client, err := net.Dial("tcp", l.Addr().String())
		check(t, err)
		defer listener.Abort(client)
		admitted, err := limited.Accept()
		check(t, err)
		defer listener.Abort(admitted)
	}
	want := "the Kafka listener outside on " + l.Addr().String() + ` has no slot for a new client: all 2 are in use, 2 of them by "127.0.0.1"`
	if problem, _ := once(t.Context(), p); problem.Cause != want {
		t.Errorf("%+v", problem)
	}
	for o, sick := range map[listener.Occupancy]bool{
		{Limit: 100, Client: "192.0.2.1", Held: 90}: false, {Limit: 100, Client: "User:ada", Held: 100}: false,
		{Limit: 100, Client: "192.0.2.1", Held: 50}: false, {Limit: 100, Client: "127.0.0.1", Held: 50}: false,
		{Limit: 100, Client: "192.0.2.1", Held: 1}: true,
	} {
		if problem := p.subjects[0].subject.(*listenerSubject).fullProblem(o); (problem != Problem{}) != sick {
			t.Errorf("%+v: %+v", o, problem)
		}
	}
}

// everybodyOwes throttles every client.
type everybodyOwes struct{ listener.Quotas }

func (everybodyOwes) Charge(caller.Who, listener.Use) time.Duration { return time.Second }

// Goal: a probe is neither charged nor reported, also after it has given up; a client is. Method: a server that does both to everybody.
func TestProbesAreExempt(t *testing.T) {
	p, l := quiet(), listen(t, "tcp", "127.0.0.1:0")
	var reported []string
	security := p.AddListener(HTTP, "", l, listener.Security{
		Quotas: everybodyOwes{}, Rejected: func(remote string, _ listener.Reason, _ error) { reported = append(reported, remote) },
	})
	probes := make(chan string, 1)
	accept(t, l, func(c net.Conn) {
		remote := c.RemoteAddr().String()
		if _, err := c.Read(make([]byte, 1)); err != nil || security.Quotas.Charge(caller.Who{Remote: remote}, listener.Use{}) != 0 {
			t.Errorf("the probe is throttled, or has not asked: %v", err)
		}
		probes <- remote
	})
	if _, answered := once(t.Context(), p); answered {
		t.Fatal("the server has answered")
	}
	const client = "192.0.2.1:1000"
	security.Reject(<-probes, listener.Late, nil)
	security.Reject(client, listener.Late, nil)
	if len(reported) != 1 || reported[0] != client || security.Quotas.Charge(caller.Who{Remote: client}, listener.Use{}) == 0 {
		t.Errorf("reported: %v; or the client is not throttled", reported)
	}
}

// Goal: a pool fails after half a minute in which a client gets nothing, not for a greedy client or a slow queue, and the log says so
// once in each direction. Method: a pool of 64 MiB in fake time.
func TestStarvedPool(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mib = 1 << 20
		var log bytes.Buffer
		p, pool := New(slog.New(slog.NewTextHandler(&log, nil))), budget.NewPool(64*mib)
		p.AddPool("requests", pool)
		p.Start(0)
		expect := func(when string, after time.Duration, problems int) {
			t.Helper()
			if <-time.After(after + time.Millisecond); len(p.Problems()) != problems {
				t.Errorf("%s: %+v", when, p.Problems())
			}
		}
		greedy := pool.Account("greedy")
		greedy.Force(48 * mib)
		go pool.Account("greedy").Take(t.Context().Done(), 4*mib)
		expect("a greedy client", time.Hour, 0)

		greedy.Force(16 * mib)
		for _, client := range []string{"a", "b", "c", "d", "e"} {
			go pool.Account(client).Take(t.Context().Done(), mib)
		}
		for range 4 {
			expect("a slow queue", 25*time.Second, 0)
			greedy.Give(mib)
		}
		expect("starved", 40*time.Second, 1)
		expect("still starved", time.Hour, 1)
		if s := p.Statuses()[0]; s.Name != "memory/requests" || !strings.Contains(s.Problem.Cause, "greedy holds the most, 60 MiB") {
			t.Errorf("%+v", s)
		}
		greedy.Release()
		expect("served", 2*Interval, 0)
		p.Close()
		if text := log.String(); strings.Count(text, "\n") != 2 || !strings.Contains(text, "are not served") || !strings.Contains(text, "again") {
			t.Errorf("the log:\n%s", text)
		}
	})
}
