package link_test

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.etcd.io/raft/v3/raftpb"

	"github.com/millstream-io/millstream/actors/link"
	"github.com/millstream-io/millstream/proto/record"
)

// counted is a listener that counts its connections.
type counted struct {
	net.Listener
	accepted atomic.Int32
}

func (c *counted) Accept() (net.Conn, error) {
	conn, err := c.Listener.Accept()
	if err == nil {
		c.accepted.Add(1)
	}
	return conn, err
}

// end is one of two connected nodes, and what it has heard.
type end struct {
	door
	listener *counted
	arrivals chan link.Arrival
	came     chan struct{}
}

// connect opens nodes 1 and 2, and waits until they are connected. Each takes the other as its peer before it is dialled.
func connect(t testing.TB, open opener, with func(*link.Options)) (one, two *end) {
	t.Helper()
	ends, peers := map[record.MemberID]*end{}, make(chan struct{})
	for id := record.MemberID(1); id < 3; id++ {
		ends[id] = &end{listener: &counted{Listener: listen(t)}, arrivals: make(chan link.Arrival, 100), came: make(chan struct{}, 100)}
	}
	for id, e := range ends {
		e.gone = make(chan error, 100)
		o := link.Options{
			Cluster: "test", Member: id, Listener: e.listener,
			Addresses: func(ctx context.Context, id record.MemberID) ([]string, error) {
				select {
				case <-peers:
				case <-ctx.Done():
				}
				return []string{ends[id].listener.Addr().String()}, nil
			},
			Receive: func(a link.Arrival) { e.arrivals <- a },
			Came:    func(link.Peer) { e.came <- struct{}{} },
			Gone:    func(_ record.MemberID, why error) { e.gone <- why },
			Logger:  slog.New(slog.NewTextHandler(e, &slog.HandlerOptions{Level: slog.LevelDebug})),
		}
		with(&o)
		var err error
		if e.Link, err = open(o); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(e.Close)
		e.Connect(3 - id)
	}
	close(peers)
	for _, e := range ends {
		await(t, e.came)
	}
	return ends[1], ends[2]
}

func await[T any](t testing.TB, c <-chan T) (v T) {
	t.Helper()
	select {
	case v = <-c:
	case <-time.After(20 * time.Second):
		t.Fatalf("no %T has come", v)
	}
	return v
}

func appendOf(bytes int) *raftpb.Message {
	return &raftpb.Message{Type: raftpb.MsgApp, From: 1, To: 2, Term: 3, LogTerm: 3, Index: 1 << 20, Commit: 1 << 20,
		Entries: []raftpb.Entry{{Term: 3, Index: 1<<20 + 1, Data: make([]byte, bytes)}}}
}

// Goal: lanes are framed where both nodes can, and else gRPC in both directions, at the first dial and without a complaint.
// Method: count the connections of each pair, with a secret and without, and read the logs.
func TestNegotiation(t *testing.T) {
	for _, secret := range []string{"", formerSecret} {
		for old, connections := range []int32{1 + link.Lanes, 1} {
			one, two := connect(t, mixed(record.MemberID(old)), func(o *link.Options) { o.Secret = []byte(secret) })
			one.Send(2, appendOf(10), false)
			two.Send(1, &raftpb.Message{Type: raftpb.MsgVote}, false)
			if !await(t, two.arrivals).Holds() || await(t, one.arrivals).Holds() {
				t.Error("an append takes room in a window, and a vote does not")
			}
			for _, e := range []*end{one, two} {
				if n := e.listener.accepted.Load(); n != connections {
					t.Errorf("secret %q, old node %d: %d connections, want %d", secret, old, n, connections)
				}
				if text := e.text(); strings.Count(text, "\n") != 1 || !strings.Contains(text, "peer came") {
					t.Errorf("secret %q, old node %d: log:\n%s", secret, old, text)
				}
			}
		}
	}
}

// Goal: neither a lane that stands still nor an idle one is taken for dead. Method: a receiver that is not done for several times the
// limit of silence, while more waits than the way holds.
func TestStalledIsNotSilent(t *testing.T) {
	t.Parallel()
	const many = 12
	one, two := connect(t, link.OpenHasty, func(o *link.Options) { o.Secret, o.WindowBytes = []byte(formerSecret), 1 })
	for range many {
		one.Send(2, appendOf(1<<20), false)
	}
	first := await(t, two.arrivals)
	select {
	case why := <-one.gone:
		t.Fatalf("node 2 is gone: %v", why)
	case why := <-two.gone:
		t.Fatalf("node 1 is gone: %v", why)
	case <-two.arrivals:
		t.Fatal("the lane does not stand still")
	case <-time.After(3 * link.HastySilence):
	}
	first.Done()
	for range many - 1 {
		await(t, two.arrivals).Done()
	}
}

// Goal: the lanes of a link end with their secret, and leave nothing behind in Secrets. Method: one node swaps two secrets, and
// then loses the one that the other has proved.
func TestLanesEndWithTheirSecret(t *testing.T) {
	overBoth(t, func(t *testing.T, open opener) {
		var rings [3]*link.Secrets
		one, two := connect(t, open, func(o *link.Options) {
			var err error
			if o.Secrets, err = link.NewSecrets([]byte(formerSecret)); err != nil {
				t.Fatal(err)
			}
			rings[o.Member] = o.Secrets
		})
		if ended, err := rings[1].Replace([]byte(laterSecret), []byte(formerSecret)); ended != 0 || err != nil {
			t.Errorf("adding ends %d connections: %v", ended, err)
		}
		if ended, err := rings[1].Replace([]byte(laterSecret)); ended < 2 || err != nil {
			t.Errorf("removing ends %d connections: %v", ended, err)
		}
		t.Log(await(t, one.gone), await(t, two.gone))
		two.Close()
		// gRPC's Close does not wait for a connection that is already closing by itself.
		tick := time.Tick(time.Millisecond)
		for deadline := time.Now().Add(20 * time.Second); rings[2].Connections() > 0; <-tick {
			if time.Now().After(deadline) {
				t.Fatalf("%d connections are left after Close", rings[2].Connections())
			}
		}
	})
}

// Goal: a node hears that the process of another one is gone. Method: close one, so that its port rejects.
func TestNobodyListens(t *testing.T) {
	overBoth(t, func(t *testing.T, open opener) {
		down := make(chan error, 1000)
		_, two := connect(t, open, func(o *link.Options) {
			o.Observer.Dialled = func(_ record.MemberID, err error) {
				if errors.Is(err, link.ErrNobodyListens) {
					down <- err
				}
			}
		})
		two.Close()
		if err := await(t, down); !strings.Contains(err.Error(), "dial node 2") {
			t.Error(err)
		}
	})
}
